#include "agent/ctl/policy/settling_days.h"

#include "planner/core/model/shipped.h"
#include "planner/worker/worker.h"
#include "proto/canon.h"
#include "proto/json_read.h"

#define HOUR_MS ((msec)3600000)
#define DAY_MS (24 * HOUR_MS)

/* The names are those of the worker's "effects". A request stands in the source without the c. */
static const struct part {
    const char *name, *omission;
} parts[] = {
    {"allow", "allow never refused a host"},
    {"prefer", "prefer never gave a point"},
    {"trigger", "trigger never returned true"},
    {"c:move", "plan never called c:move"},
    {"c:standby", "plan never called c:standby for a host"},
    {"c:wake", "plan never called c:wake for a host"},
    {"c:stop", "plan never called c:stop for a VM"},
    {"c:start", "plan never called c:start for a VM"},
    {"c:run", "plan never called c:run for a VM"},
};

static bool mentions(const struct backtest_policy *p, const char *word)
{
    return memmem(p->source, p->len, word, strlen(word)) != NULL;
}

static bool is_idle(const struct backtest *b, const struct backtest_policy *p,
                    const struct part *part)
{
    const json_t *hooks = json_at(p->manifest, "hooks");
    if (json_object_get(json_object_get(b->effects, p->name), part->name) != NULL)
        return false;
    if (starts_with(part->name, "c:"))
        return json_list_contains(hooks, "plan") && mentions(p, part->name + 1);
    return json_list_contains(hooks, part->name);
}

/* A shipped policy that has nothing to do on this cluster is no news. */
static bool is_shipped(const struct backtest_policy *p)
{
    return shipped_is_unchanged(p->name, p->source, p->len);
}

static bool reads_time(const struct backtest_policy *p)
{
    static const char *const words[] = {"schedule", ":date", ":during", ".utc", ".now"};
    for (size_t i = 0; i < ARRAY_SIZE(words); i++)
        if (mentions(p, words[i]))
            return true;
    return false;
}

/* `effects` is what the policy has done in one evaluation, or NULL for anything. */
static bool has_idle_part(const struct backtest *b, const struct backtest_policy *p,
                          const json_t *effects)
{
    for (const struct part *part = parts; part < parts + ARRAY_SIZE(parts); part++)
        if (is_idle(b, p, part) &&
            (effects == NULL || json_object_get(effects, part->name) != NULL))
            return true;
    return false;
}

static bool does_something_new(const struct backtest *b, const struct backtest_policy *p,
                               const char *snapshot, size_t len, msec at)
{
    _cleanup_(worker_result_done) struct worker_result result = {0};
    struct worker_request req = backtest_make_request(b, p, WORKER_PLAN);
    req.snapshot = snapshot;
    req.snapshot_len = len;
    req.has_at = true;
    req.at = at;
    req.effort = 1; /* the plan does not matter */
    /* The simulation of that day then reports the error. */
    if (worker_run(&req, &result, &(struct err){0}) < 0)
        return p->errors == 0;
    const json_t *effects = json_object_get(json_at(result.health, "effects"), p->name);
    return effects != NULL && has_idle_part(b, p, effects);
}

/* Covers each hour of a week, each day of a month at all times of day, and each month. */
static msec get_next_step(msec elapsed)
{
    if (elapsed < 7 * DAY_MS)
        return HOUR_MS;
    return elapsed < 32 * DAY_MS ? 5 * HOUR_MS : 13 * DAY_MS + 7 * HOUR_MS;
}

msec settling_find_active_time(const struct backtest *b, const struct backtest_policy *p,
                               const char *snapshot, size_t len, msec from)
{
    if (!reads_time(p) || !has_idle_part(b, p, NULL))
        return 0;
    if (is_shipped(p) && json_list_contains(json_at(p->manifest, "hooks"), "trigger"))
        return 0; /* such a policy waits for a load or a temperature, not for a day */
    from = (from + HOUR_MS - 1) / HOUR_MS * HOUR_MS;
    for (msec elapsed = 0; elapsed < 366 * DAY_MS; elapsed += get_next_step(elapsed))
        if (does_something_new(b, p, snapshot, len, from + elapsed))
            return from + elapsed;
    return 0;
}

void settling_warn_of_idle_parts(const struct backtest *b, const struct backtest_policy *p,
                                 json_t *warnings)
{
    if (is_shipped(p))
        return;
    for (const struct part *part = parts; part < parts + ARRAY_SIZE(parts); part++)
        if (is_idle(b, p, part))
            json_array_append_new(warnings,
                                  json_sprintf("policy %s: in the simulation, %s, so that was not "
                                               "tried",
                                               p->name, part->omission));
}
