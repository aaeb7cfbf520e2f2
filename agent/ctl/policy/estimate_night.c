/* estimate_night.c - the saving of one night, from a replay at a constant load. */
#include <math.h>

#include "agent/ctl/policy/estimate_parts.h"
#include "planner/core/constraints/lower.h"
#include "planner/core/model/profile.h"
#include "proto/json_read.h"
#include "proto/json_write.h"

#define MINUTE_MS ((msec)60000)
#define WEEK_MS (7 * ESTIMATE_DAY_MS)
#define PLANS_MAX 6
#define PLANNED_VMS_MAX 30000 /* plans times VMs, so that a large fleet gets its answer soon */

static msec find_start_of_night(const struct estimator *e, msec now)
{
    msec at = now / MINUTE_MS * MINUTE_MS;
    for (; at < now + WEEK_MS; at += MINUTE_MS)
        if (estimator_is_night(e, at) && !estimator_is_night(e, at - MINUTE_MS))
            break;
    return at;
}

enum night_load { LOAD_USUAL, LOAD_PRESENT, LOAD_IDLE };

/* Sets *ret_cores to the highest load that has been measured in the hours of this night. */
static enum night_load choose_load(const struct estimator *e, const json_t *snapshot, msec start,
                                   milli *ret_cores)
{
    struct profile profile;
    bool has_gap = false, has_measurement = false;
    profile_init(&profile);
    profile_take(&profile, json_at(snapshot, "history.week"));
    *ret_cores = 0;
    msec end = start + energy_night_minutes(&e->night) * MINUTE_MS;
    for (msec at = start; at < end; at += PROFILE_EVERY) {
        milli cores = profile_at(&profile, at);
        if (cores == QUANTITY_UNKNOWN) {
            has_gap = true;
            continue;
        }
        has_measurement = true;
        *ret_cores = MAX(*ret_cores, cores);
    }
    if (!has_gap)
        return LOAD_USUAL;
    /* The present load says something about a night only during one. */
    if (!e->request->assumes_idle || estimator_is_night(e, time_at(snapshot, "taken_at")))
        return LOAD_PRESENT;
    return has_measurement ? LOAD_USUAL : LOAD_IDLE;
}

static void scale_load(struct trace *t, milli cores)
{
    milli present = 0;
    for (int v = 0; v < t->n_vms; v++)
        present = sat_add(present, known_or_zero(t->used[v]));
    for (int v = 0; v < t->n_vms && present > 0; v++)
        if (t->used[v] != QUANTITY_UNKNOWN)
            t->used[v] = sat_mul(t->used[v], cores) / present;
}

/* The only sample is long enough for any plan to end. */
static struct trace *make_trace(json_t *snapshot, msec start)
{
    struct trace *t = xcalloc(1, sizeof *t);
    t->base = json_incref(snapshot);
    t->n_hosts = (int)json_array_size(json_at(snapshot, "hosts"));
    t->n_vms = (int)json_array_size(json_at(snapshot, "vms"));
    estimate_make_baseline(t->base);
    /* The hourly limit delays the packing, but does not change its result. */
    json_put_integer(json_put_object(t->base, "limits"), "moves_per_hour",
                     (json_int_t)PLANS_MAX * ESTIMATE_MOVES_MAX);
    trace_allocate_samples(t, start, WEEK_MS, 1);
    for (int v = 0; v < t->n_vms; v++)
        trace_hold_load(t, v);
    return t;
}

static int pack(struct estimator *e, int n_vms, struct err *err)
{
    int n_plans = MIN(1 + PLANNED_VMS_MAX / MAX(n_vms, 1), PLANS_MAX), rc = 1;
    for (int i = 0; i < n_plans && rc > 0; i++) {
        rc = estimator_ask_all(e, err);
        while (replay_busy(e->replay) && replay_wait(e->replay, 5 * MINUTE_MS))
            continue;
    }
    for (int i = 0; i < e->backtest.n_policies && rc >= 0; i++)
        if (e->backtest.policies[i].errors > 0)
            rc = err_set(err, ERR_POLICY, "%s", e->backtest.policies[i].last_error);
    return rc;
}

static double sum_watts(struct replay *r, int n_hosts)
{
    double sum = 0;
    replay_update_hosts(r);
    for (int h = 0; h < n_hosts; h++) {
        struct replay_host host;
        replay_host(r, h, &host);
        sum += host.watts;
    }
    return sum;
}

static json_t *describe(const struct estimator *e, const struct trace *t, double baseline_watts)
{
    json_t *names = json_array();
    bool is_assumed = false;
    JSON_EACH_AT (h, doc, json_at(t->base, "hosts")) {
        struct replay_host host;
        replay_host(e->replay, (int)h, &host);
        if (host.awake)
            continue;
        json_array_append_new(names, json_string(host.name));
        is_assumed |= energy_model_from_host(doc).source == ENERGY_ASSUMED;
    }
    double hours = energy_night_minutes(&e->night) / 60.0, watts = 0;
    if (json_array_size(names) > 0)
        watts = round(baseline_watts - sum_watts(e->replay, t->n_hosts));
    return json_pack("{s:o, s:I, s:f, s:o, s:b, s:o, s:O}", "hosts", names, "watts",
                     (json_int_t)watts, "hours", hours, "kwh", canon_milli(llround(watts * hours)),
                     "assumed", is_assumed, "window", estimator_describe_night(e), "plans",
                     e->backtest.plans);
}

static bool is_too_short(const struct estimator *e)
{
    const struct backtest_policy *p =
        FIND_BY_TEXT(e->backtest.policies, e->backtest.n_policies, name, ESTIMATE_POLICY);
    return p != NULL &&
           energy_night_minutes(&e->night) <= number_at(p->manifest, "params.last_start") / 60;
}

int estimate_night(json_t *snapshot, const struct estimate_request *request, json_t **ret,
                   struct err *err)
{
    _cleanup_json_ json_t *plans = json_array();
    _cleanup_(trace_freep) struct trace *t = NULL;
    _cleanup_(estimator_done) struct estimator e = {.request = request, .backtest.plans = plans};
    if (estimator_load(&e, ESTIMATE_MOVES_MAX, err) < 0)
        return -(int)err->code;
    msec start = find_start_of_night(&e, MAX(time_at(snapshot, "taken_at"), WEEK_MS));
    milli cores;
    enum night_load load = choose_load(&e, snapshot, start, &cores);
    t = make_trace(snapshot, start);
    if (load != LOAD_PRESENT)
        scale_load(t, cores);
    if (estimator_start(&e, t, err) < 0)
        return -(int)err->code;
    double baseline_watts = sum_watts(e.replay, t->n_hosts);
    if (pack(&e, t->n_vms, err) < 0)
        return -(int)err->code;
    *ret = describe(&e, t, baseline_watts);
    json_put_flag(*ret, "usual_load", load == LOAD_USUAL);
    if (load == LOAD_IDLE)
        json_put_flag(*ret, "idle_load", true);
    json_put_flag(*ret, "too_short", is_too_short(&e));
    return 0;
}
