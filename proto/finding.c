#include "proto/finding.h"

#include "proto/base/tidy.h"
#include "proto/base/util.h"
#include "proto/codec.h"
#include "proto/json_read.h"
#include "proto/json_write.h"

enum level { LEVEL_ERROR, LEVEL_WARNING, LEVEL_ACKNOWLEDGED, LEVEL_INFO };

/* These codes lead their level: data at risk, then a cluster that cannot act, then VMs at risk. */
static const char *const foremost[] = {
    "SKEIN_RUNS_TWICE", "SKEIN_TWO_WRITERS", "SKEIN_NO_PLANNER", "SKEIN_COOLING_FAILURE",
    "SKEIN_STATE_LOST", "SKEIN_HOST_LOST",   "SKEIN_VMS_DOWN",   "SKEIN_HOST_SILENT",
};

/* Compared member by member; the lowest goes first. */
struct rank {
    enum level level;
    bool repeats_code;
    size_t urgency, position;
};

struct ranked_finding {
    json_t *finding;
    size_t cause; /* its position, or the finding's own */
    struct rank own, incident;
};

enum finding_severity finding_get_severity(const json_t *finding)
{
    if (json_path_equals(finding, "severity", "error"))
        return FINDING_ERROR;
    return json_path_equals(finding, "severity", "info") ? FINDING_INFO : FINDING_WARNING;
}

bool finding_is_acknowledged(const json_t *finding)
{
    return json_is_object(json_at(finding, "acknowledged"));
}

bool finding_is_consequence(const json_t *finding)
{
    return json_is_object(json_at(finding, "cause"));
}

char *finding_make_key(const json_t *finding)
{
    char *key = xasprintf("%s %s", text_of(finding, "code"), text_of(finding, "about"));
    text_tidy(key);
    text_cut(key, CODEC_NAME_MAX);
    return key;
}

static enum level get_level(const json_t *finding)
{
    enum finding_severity severity = finding_get_severity(finding);
    if (severity == FINDING_INFO)
        return LEVEL_INFO;
    if (finding_is_acknowledged(finding))
        return LEVEL_ACKNOWLEDGED;
    return severity == FINDING_ERROR ? LEVEL_ERROR : LEVEL_WARNING;
}

static struct rank make_rank(const json_t *finding, size_t position, json_t *seen_codes)
{
    const char *code = text_of(finding, "code");
    struct rank rank = {.level = get_level(finding), .position = position};
    while (rank.urgency < ARRAY_SIZE(foremost) && strcmp(foremost[rank.urgency], code) != 0)
        rank.urgency++;
    if (rank.level != LEVEL_ACKNOWLEDGED) {
        rank.repeats_code = json_object_get(seen_codes, code) != NULL;
        json_put_flag(seen_codes, code, true);
    }
    return rank;
}

static int compare_ranks(const struct rank *a, const struct rank *b)
{
    if (a->level != b->level)
        return a->level < b->level ? -1 : 1;
    if (a->repeats_code != b->repeats_code)
        return a->repeats_code ? 1 : -1;
    if (a->urgency != b->urgency)
        return a->urgency < b->urgency ? -1 : 1;
    return (a->position > b->position) - (a->position < b->position);
}

static int compare_findings(const void *first, const void *second)
{
    const struct ranked_finding *a = first, *b = second;
    bool a_is_cause = a->cause == a->own.position, b_is_cause = b->cause == b->own.position;
    int order = compare_ranks(&a->incident, &b->incident);
    if (order == 0)
        order = b_is_cause - a_is_cause;
    return order != 0 ? order : compare_ranks(&a->own, &b->own);
}

static void rank_incidents(struct ranked_finding *items, size_t n)
{
    _cleanup_json_ json_t *positions = json_object();
    for (size_t i = 0; i < n; i++) {
        _cleanup_(freep) char *key = finding_make_key(items[i].finding);
        json_put_integer(positions, key, i);
    }
    for (size_t i = 0; i < n; i++) {
        _cleanup_(freep) char *key = finding_make_key(json_at(items[i].finding, "cause"));
        const json_t *position = json_object_get(positions, key);
        if (position == NULL)
            continue;
        items[i].cause = (size_t)json_integer_value(position);
        struct ranked_finding *cause = &items[items[i].cause];
        if (compare_ranks(&items[i].own, &cause->incident) < 0)
            cause->incident = items[i].own;
    }
    for (size_t i = 0; i < n; i++)
        items[i].incident = items[items[i].cause].incident;
}

void finding_rank_all(json_t *findings)
{
    size_t n = json_array_size(findings);
    _cleanup_(freep) struct ranked_finding *items = xcalloc(n + 1, sizeof *items);
    _cleanup_json_ json_t *seen_codes = json_object();
    JSON_EACH_AT (i, finding, findings) {
        struct rank rank = make_rank(finding, i, seen_codes);
        items[i] = (struct ranked_finding){json_incref(finding), i, rank, rank};
    }
    rank_incidents(items, n);
    qsort(items, n, sizeof *items, compare_findings);
    for (size_t i = 0; i < n; i++)
        json_array_set_new(findings, i, items[i].finding);
}
