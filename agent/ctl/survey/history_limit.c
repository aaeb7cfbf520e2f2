/* history_limit.c - finds what limits the saving most, by trying the fleet without each limit.
 * It also tries the other setting of the reserve.
 *
 * Replaying the whole history for each would take too long. One night at the mean load ranks them,
 * and a replay of the first week measures the gain of the best. */
#include <math.h>

#include "agent/ctl/survey/history.h"
#include "planner/core/constraints/lower.h"
#include "planner/core/constraints/sleeping_reserve.h"
#include "proto/json_write.h"

#define TRIAL_NIGHTS 7
#define TRIALS_MAX 2
#define GAIN_MIN 0.005        /* share of the fleet's energy; less is noise */
#define GAIN_CLEAR 0.03       /* with less, the next limit is also tried */
#define AWAKE_RESERVE "awake" /* the default of the parameter reserve */
#define MORE_MEMORY 1.25
#define MORE_VCPUS 1.5
#define HIGH_CPU_TARGET 80

struct search {
    const struct trace *trace;
    const struct estimate_request *request;
    const json_t *stuck, *history;
    json_t *fleet; /* the snapshot at the mean load */
};

/* The fleet and the parameters without one limit. */
struct variant {
    json_t *fleet, *params;
    json_t *names; /* of the VMs or hosts concerned */
};

static void variant_done(struct variant *v)
{
    json_decref(v->fleet);
    json_decref(v->params);
    json_decref(v->names);
}

/* ---- the limits: each function lifts one, and returns false if it does not apply ---- */

/* A VM on a voter keeps no further host awake. */
static bool is_on_voter(const json_t *fleet, const json_t *vm)
{
    return json_path_is_true(
        json_find_object_by_string(json_at(fleet, "hosts"), "name", text_at(vm, "host")), "voter");
}

/* Leaves only the VM's size and load. Rules select VMs by name, so it gets a new one. */
static void make_movable(struct variant *v, json_t *vm)
{
    static const char *const kept[] = {"host",       "state",           "vcpus",
                                       "memory_mib", "memory_used_mib", "cpu_used_cores"};
    json_array_append(v->names, json_at(vm, "name"));
    json_t *plain =
        json_pack("{s:o}", "name", json_sprintf("skein-movable-%zu", json_array_size(v->names)));
    JSON_COPY_MEMBERS(plain, vm, kept);
    json_object_clear(vm);
    json_object_update_new(vm, plain);
}

static bool lift_pinned(const struct search *s, struct variant *v)
{
    JSON_EACH (vm, json_at(v->fleet, "vms"))
        if (json_find_object_by_string(s->stuck, "vm", text_at(vm, "name")) != NULL &&
            !is_on_voter(v->fleet, vm))
            make_movable(v, vm);
    return json_array_size(v->names) > 0;
}

static bool lift_local_disks(const struct search *s _unused_, struct variant *v)
{
    JSON_EACH (vm, json_at(v->fleet, "vms"))
        if (number_at(vm, "local_disk_mib") > 0 && !is_on_voter(v->fleet, vm))
            make_movable(v, vm);
    return json_array_size(v->names) > 0;
}

static bool lift_host_bans(const struct search *s _unused_, struct variant *v)
{
    JSON_EACH (host, json_at(v->fleet, "hosts")) {
        bool may_sleep = json_path_is_true(host, "power.can_wake") &&
                         json_path_is_true(host, "power.standby_allowed") &&
                         !json_path_equals(host, "tags.standby", "never");
        if (may_sleep || json_path_is_true(host, "voter") || !json_path_equals(host, "state", "up"))
            continue;
        json_object_del(json_at(host, "tags"), "standby");
        json_put_flag(json_at(host, "power"), "can_wake", true);
        json_put_flag(json_at(host, "power"), "standby_allowed", true);
        json_array_append(v->names, json_at(host, "name"));
    }
    return json_array_size(v->names) > 0;
}

static bool lift_vote(const struct search *s _unused_, struct variant *v)
{
    json_t *last = NULL;
    JSON_EACH (host, json_at(v->fleet, "hosts"))
        if (json_path_is_true(host, "voter") && json_path_is_true(host, "power.can_wake"))
            last = host;
    json_put_flag(last, "voter", false);
    return last != NULL;
}

static bool lift_rules(const struct search *s _unused_, struct variant *v)
{
    bool has_rules = json_array_size(json_at(v->fleet, "rules")) > 0;
    json_object_del(v->fleet, "rules");
    return has_rules;
}

static bool lift_reserve(const struct search *s, struct variant *v)
{
    json_object_del(json_at(v->fleet, "limits"), "n_plus");
    json_put_integer(v->params, "n_plus", 0);
    return number_at(s->history, "params.n_plus") > 0;
}

static bool lift_cpu_target(const struct search *s, struct variant *v)
{
    int64_t target = number_at(s->history, "params.cpu_target");
    json_put_integer(v->params, "cpu_target", HIGH_CPU_TARGET);
    return target > 0 && target < HIGH_CPU_TARGET;
}

static bool scale_hosts(json_t *fleet, const char *group, const char *key, double factor)
{
    bool has_changed = false;
    JSON_EACH (host, json_at(fleet, "hosts")) {
        double value = history_number(json_at(host, group), key);
        if (value > 0)
            json_object_set_new(json_at(host, group), key, json_real(value * factor));
        has_changed |= value > 0;
    }
    return has_changed;
}

static bool lift_vcpus(const struct search *s _unused_, struct variant *v)
{
    return scale_hosts(v->fleet, "cpu", "overcommit", MORE_VCPUS);
}

static bool lift_memory(const struct search *s _unused_, struct variant *v)
{
    return scale_hosts(v->fleet, "memory", "total_mib", MORE_MEMORY);
}

/* Of two limits with the same gain, the earlier one is reported. */
static const struct limit {
    const char *kind, *cause, *remedy;
    bool (*lift)(const struct search *s, struct variant *v);
} limits[] = {
    {"pinned_vms", "VMs that cannot move", "Making them movable", lift_pinned},
    {"local_disks", "VMs with local disks", "Moving the disks to shared storage", lift_local_disks},
    {"hosts", "hosts that may not enter standby", "Allowing it", lift_host_bans},
    {"voters", "the voters, which stay on to keep the cluster's state",
     "Giving one vote to a small witness machine", lift_vote},
    {"rules", "the placement rules", "Dropping them", lift_rules},
    {"vcpus", "the number of vCPUs", "Allowing 50 % more vCPUs for each core", lift_vcpus},
    {"cpu", "the CPU load", "Packing the hosts to 80 % CPU (cpu_target)", lift_cpu_target},
    {"memory", "the VMs' memory", "25 % more memory in each host", lift_memory},
    {"reserve", "the spare capacity for a host failure", "Running without it (n_plus=0)",
     lift_reserve},
};

/* ---- trials ---- */

static struct variant copy_fleet(const struct search *s, const json_t *fleet)
{
    struct variant v = {json_deep_copy(fleet), json_object(), json_array()};
    json_object_update(v.params, json_unconst(s->request->params));
    return v;
}

static json_t *make_mean_fleet(const struct trace *t, const json_t *base)
{
    json_t *fleet = json_deep_copy(base);
    JSON_EACH_AT (v, vm, json_at(fleet, "vms")) {
        milli sum = 0, n_active = 0;
        for (int s = 0; s < t->n_samples; s++) {
            milli used = t->used[trace_cell(t, s, (int)v)];
            sum += known_or_zero(used);
            n_active += used != QUANTITY_UNKNOWN;
        }
        json_object_set_new(vm, "cpu_used_cores", canon_milli(sum / MAX(n_active, 1)));
        if (text_at(vm, "host") != NULL)
            json_put_string(vm, "state", 2 * n_active >= t->n_samples ? "running" : "stopped");
    }
    return fleet;
}

/* Returns the watts that a night saves, or -INFINITY after an error. Modifies the variant. */
static double measure_night(const struct search *s, const struct variant *v)
{
    _cleanup_json_ json_t *night = NULL;
    struct estimate_request request = *s->request;
    request.params = v->params;
    if (estimate_night(v->fleet, &request, &night, &(struct err){0}) < 0)
        return -INFINITY;
    return history_number(night, "watts");
}

/* Returns the watts that a night saves without the limit, or -INFINITY if it does not apply. */
static double try_night(const struct search *s, const struct limit *limit)
{
    _cleanup_(variant_done) struct variant v = copy_fleet(s, s->fleet);
    return limit->lift(s, &v) ? measure_night(s, &v) : -INFINITY;
}

/* Cuts the trace to its first nights, and returns the kWh that they saved. */
static double shorten(struct trace *t, const json_t *history)
{
    double kwh = 0;
    JSON_EACH_AT (i, night, json_at(history, "nights")) {
        if (i > TRIAL_NIGHTS) /* the first is usually incomplete */
            break;
        kwh += history_number(night, "kwh") + history_number(night, "day_kwh");
        t->n_samples = (int)((time_at(night, "until") - t->at[0]) / t->last);
    }
    return kwh;
}

/* Replays the first week of the variant. Sets *ret_gain to its additional saving, as a share of the
 * fleet's energy, and *ret_is_extrapolated if the history is longer. */
static int measure_week(const struct search *s, const struct variant *v, const char *stage,
                        double *ret_gain, bool *ret_is_extrapolated, struct err *err)
{
    _cleanup_json_ json_t *trial = NULL;
    struct estimate_request request = *s->request;
    struct trace week = *s->trace;
    double saved = shorten(&week, s->history);
    week.base = v->fleet;
    request.params = v->params;
    request.stage = stage;
    if (estimate_history(&week, &request, &trial, err) < 0)
        return -(int)err->code;
    *ret_gain =
        (history_number(trial, "kwh") - saved) / fmax(history_number(trial, "without.kwh"), 0.001);
    *ret_is_extrapolated = week.n_samples < s->trace->n_samples;
    return 0;
}

/* Leaves *ret unchanged if the gain is too small. */
static int try_week(const struct search *s, const struct limit *limit, json_t **ret,
                    struct err *err)
{
    _cleanup_(variant_done) struct variant v = copy_fleet(s, s->trace->base);
    double gain = 0;
    bool is_extrapolated = false;
    limit->lift(s, &v);
    if (measure_week(s, &v, "Finding what limits the saving", &gain, &is_extrapolated, err) < 0)
        return -(int)err->code;
    if (gain >= GAIN_MIN)
        *ret =
            json_pack("{s:s, s:s, s:s, s:O, s:o, s:b}", "kind", limit->kind, "cause", limit->cause,
                      "remedy", limit->remedy, "names", v.names, "kwh",
                      canon_milli(llround(1000 * gain * history_number(s->history, "without.kwh"))),
                      "extrapolated", is_extrapolated);
    return 0;
}

/* Adds "other_reserve" to the history. Returns the number of replays that this took, which is 0 if
 * the setting makes no difference in a night at the mean load. */
static int try_other_reserve(const struct search *s, const json_t *other_base, json_t *history,
                             struct err *err)
{
    const char *reserve =
        sleeping_reserve_is_requested(s->request->params) ? AWAKE_RESERVE : SLEEPING_RESERVE_VALUE;
    _cleanup_json_ json_t *mean = make_mean_fleet(s->trace, other_base);
    _cleanup_(variant_done) struct variant as_asked = copy_fleet(s, s->fleet);
    _cleanup_(variant_done) struct variant night = copy_fleet(s, mean);
    _cleanup_(variant_done) struct variant week = copy_fleet(s, other_base);
    json_put_string(night.params, "reserve", reserve);
    json_put_string(week.params, "reserve", reserve);
    double gain = 0;
    bool is_extrapolated = false;
    bool differs = measure_night(s, &night) != measure_night(s, &as_asked);
    if (differs &&
        measure_week(s, &week, "Trying the other reserve", &gain, &is_extrapolated, err) < 0)
        return -(int)err->code;
    double kwh = history_number(history, "kwh") + gain * history_number(history, "without.kwh");
    json_object_set_new(history, "other_reserve",
                        json_pack("{s:s, s:o, s:b}", "reserve", reserve, "kwh",
                                  canon_milli(llround(1000 * fmax(kwh, 0))), "extrapolated",
                                  is_extrapolated));
    return differs ? 1 : 0;
}

int history_try_alternatives(const struct trace *t, const struct estimate_request *request,
                             const json_t *stuck, const json_t *other_base, json_t *history,
                             struct err *err)
{
    _cleanup_json_ json_t *fleet = make_mean_fleet(t, t->base);
    const struct search s = {t, request, stuck, history, fleet};
    double watts[ARRAY_SIZE(limits)];
    double clear_kwh = GAIN_CLEAR * history_number(history, "without.kwh");
    _cleanup_json_ json_t *found = json_null();
    int trial = 0;
    if (text_at(history, "params.reserve") != NULL) /* else no replayed policy has the parameter */
        trial = try_other_reserve(&s, other_base, history, err);
    if (trial < 0)
        return trial;
    for (size_t i = 0; i < ARRAY_SIZE(limits); i++)
        watts[i] = try_night(&s, &limits[i]);
    for (; trial < TRIALS_MAX && history_number(found, "kwh") < clear_kwh; trial++) {
        _cleanup_json_ json_t *tried = NULL;
        size_t best = 0;
        for (size_t i = 1; i < ARRAY_SIZE(limits); i++)
            best = watts[i] > watts[best] ? i : best;
        if (watts[best] > 0 && try_week(&s, &limits[best], &tried, err) < 0)
            return -(int)err->code;
        if (history_number(tried, "kwh") > history_number(found, "kwh")) {
            json_decref(found);
            found = TAKE_PTR(tried);
        }
        watts[best] = -INFINITY;
    }
    json_object_set(history, "limit", found);
    return 0;
}
