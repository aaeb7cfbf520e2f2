#include "agent/ctl/tune/verdict.h"

#include "planner/core/model/way.h"
#include "proto/base/shell.h"
#include "proto/base/sorted.h"
#include "proto/canon.h"
#include "proto/json_read.h"
#include "proto/json_write.h"

#define VIRSH "virsh metadata %s https://skein.dev/domain/1 --key skein --live --config"

static const struct goal goals[] = {
    {"time", "duration_ms", "the shortest migration"},
    {"pause", "downtime_ms", "the shortest downtime"},
    {"bytes", "transferred_mib", "the fewest bytes"},
    {"guest", "lost_ms", "the least impact on the guest"},
};

const struct goal *goal_find(const char *word)
{
    return FIND_BY_TEXT(goals, ARRAY_SIZE(goals), word, word);
}

static int64_t figure_of(const json_t *trial, const char *key)
{
    int64_t throttled = number_at(trial, "throttled_ms"), took = number_at(trial, "duration_ms"),
            pause = number_at(trial, "downtime_ms");
    if (strcmp(key, "slowdown_pct") == 0)
        return throttled < 0 || took <= 0 ? QUANTITY_UNKNOWN
                                          : MIN(sat_mul(throttled, 100) / took, 100);
    if (strcmp(key, "lost_ms") == 0)
        return throttled < 0 || pause < 0 ? QUANTITY_UNKNOWN : sat_add(throttled, pause);
    return number_at(trial, key);
}

static json_t *median(const json_t *trials, const char *key)
{
    _cleanup_(freep) int64_t *values = xcalloc(json_array_size(trials) + 1, sizeof *values);
    size_t n = 0;
    JSON_EACH (trial, trials)
        if (json_path_equals(trial, "state", "SUCCEEDED") && figure_of(trial, key) >= 0)
            values[n++] = figure_of(trial, key);
    qsort(values, n, sizeof *values, compare_int64);
    return n == 0 ? json_null() : json_integer(sat_add(values[(n - 1) / 2], values[n / 2]) / 2);
}

static json_t *way_json(const char *way, const json_t *trials)
{
    static const char *const keys[] = {"duration_ms", "downtime_ms", "transferred_mib",
                                       "slowdown_pct", "lost_ms"};
    const char *message = NULL;
    int succeeded = 0;
    JSON_EACH (trial, trials) {
        if (json_path_equals(trial, "state", "SUCCEEDED"))
            succeeded++;
        else
            message = text_or(trial, "message", text_at(trial, "state"));
    }
    json_t *o = json_pack("{s:s, s:i, s:i, s:s?}", "way", way, "moves",
                          (int)json_array_size(trials), "succeeded", succeeded, "message", message);
    for (size_t i = 0; i < ARRAY_SIZE(keys); i++)
        json_object_set_new(o, keys[i], median(trials, keys[i]));
    return o;
}

static json_t *ways_of(const json_t *trials)
{
    _cleanup_json_ json_t *by_way = json_object(); /* keeps the order */
    json_t *ways = json_array();
    JSON_EACH (item, trials) {
        if (json_path_equals(item, "state", "CANCELLED"))
            continue;
        json_array_append(json_put_array(by_way, text_or(item, "way", "?")), item);
    }
    JSON_EACH_MEMBER (way, item, by_way) {
        json_array_append_new(ways, way_json(way, item));
    }
    return ways;
}

static const char *best_of(const json_t *ways, const char *key)
{
    const json_t *best = NULL, *ordinary = NULL;
    JSON_EACH (way, ways) {
        if (number_at(way, "succeeded") < number_at(way, "moves") || number_at(way, key) < 0)
            continue;
        if (json_path_equals(way, "way", VERDICT_ORDINARY))
            ordinary = way;
        if (best == NULL || number_at(way, key) < number_at(best, key))
            best = way;
    }
    if (ordinary != NULL && sat_mul(number_at(best, key), 100) >=
                                sat_mul(number_at(ordinary, key), 100 - VERDICT_MARGIN_PCT))
        best = ordinary;
    return text_at(best, "way");
}

/* Neither a way nor a UUID has anything that XML or a shell would read. */
static json_t *metadata_of(const char *uuid, const char *way)
{
    _cleanup_(freep) char *element = xasprintf("<tag name=\"" WAY_TAG "\" value=\"%s\"/>", way);
    _cleanup_(freep) char *metadata = xasprintf("<vm>%s</vm>", element);
    return json_pack("{s:s, s:o, s:o}", "element", element, "edit",
                     json_string(SHELL(VIRSH " --edit", uuid)), "set",
                     json_string(SHELL(VIRSH " --set %s", uuid, metadata)));
}

void verdict_add(json_t *doc, const struct goal *goal)
{
    json_t *ways = ways_of(json_object_get(doc, "trials"));
    const char *best = best_of(ways, goal->key);
    json_put_string(doc, "goal", goal->word);
    json_object_set_new(doc, "ways", ways);
    json_object_set_new(doc, "best", best != NULL ? json_string(best) : json_null());
    json_object_set_new(doc, "metadata",
                        best != NULL ? metadata_of(text_or(doc, "uuid", "VM"), best) : json_null());
}
