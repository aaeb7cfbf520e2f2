/* estimate.c - the assumptions and the policies of an estimate. */
#include <limits.h>
#include <math.h>
#include <unistd.h>

#include "agent/ctl/common/stored_policies.h"
#include "agent/ctl/policy/estimate_parts.h"
#include "planner/core/model/power_policies.h"
#include "planner/core/model/tag_key.h"
#include "planner/worker/api/tzdata.h"
#include "planner/worker/api/zone.h"
#include "proto/canon.h"
#include "proto/json_read.h"
#include "proto/json_write.h"

#define BALANCER "balance"
#define OFFICE_HOURS "office_hours"
#define STOP_STEP_MS 60000

/* ---- the fleet ---- */

void estimate_assume(json_t *snapshot, const json_t *assumed)
{
    json_put_text(snapshot, "storage_local", text_at(assumed, "storage_local"));
    json_object_del(json_at(snapshot, "limits"), "reserve");
    if (text_at(assumed, "reserve") != NULL)
        json_put_string(json_put_object(snapshot, "limits"), "reserve",
                        text_at(assumed, "reserve"));
    JSON_EACH (host, json_at(snapshot, "hosts")) {
        _cleanup_json_ json_t *update =
            json_deep_copy(json_object_get(json_at(assumed, "hosts"), text_of(host, "name")));
        if (update == NULL)
            continue;
        json_object_del(json_at(host, "power"), "reserve_obstacle");
        json_object_update_recursive(host, update);
    }
}

void estimate_assume_installed(json_t *snapshot, const struct model *m,
                               const struct installation *how)
{
    if (m->n_hosts == 0)
        return;
    _cleanup_json_ json_t *assumed = installed_describe(m, how);
    estimate_assume(snapshot, assumed);
}

static bool controls_any_vm(const json_t *snapshot, const char *policy)
{
    JSON_EACH (vm, json_at(snapshot, "vms"))
        if (power_policies_allow(text_at(vm, "tags." TAG_POWER_POLICY), policy))
            return true;
    return false;
}

static double find_mean_load_per_vcpu(const json_t *snapshot)
{
    double cores = 0, vcpus = 0;
    JSON_EACH (vm, json_at(snapshot, "vms")) {
        if (!trace_vm_is_active(vm))
            continue;
        cores += json_number_value(json_at(vm, "cpu_used_cores"));
        vcpus += json_number_value(json_at(vm, "vcpus"));
    }
    return vcpus > 0 ? cores / vcpus : 0;
}

json_t *estimate_resume_vms(json_t *snapshot)
{
    _cleanup_json_ json_t *stored = NULL;
    json_t *policies = json_array();
    stored_policies_list(snapshot, &stored, &(struct err){0});
    JSON_EACH (policy, stored)
        if (json_path_is_true(policy, "is_active") &&
            controls_any_vm(snapshot, text_of(policy, "name")))
            json_array_append(policies, policy);

    double load = find_mean_load_per_vcpu(snapshot); /* a stopped VM's own load is unknown */
    JSON_EACH (vm, json_at(snapshot, "vms")) {
        if (trace_vm_is_active(vm) ||
            json_find_object_by_string(policies, "name", text_of(vm, "stopped_by")) == NULL)
            continue;
        double cores = load * json_number_value(json_at(vm, "vcpus"));
        json_put_string(vm, "state", "running");
        json_object_del(vm, "stopped_by");
        json_object_set_new(vm, "cpu_used_cores", canon_milli(llround(cores * 1000)));
    }
    return policies;
}

void estimate_make_baseline(json_t *snapshot)
{
    import_forget_recent_events(snapshot);
    json_object_del(snapshot, "in_flight");
    JSON_EACH (host, json_at(snapshot, "hosts")) {
        if (json_path_equals(host, "state", "standby"))
            json_put_string(host, "state", "up");
        json_object_del(host, "temperature");
        json_object_del(host, "pressure");
        json_object_del(json_at(host, "power"), "needed_for");
    }
}

json_t *estimate_count_power_sources(const json_t *snapshot)
{
    int counts[ENERGY_SOURCES] = {0};
    JSON_EACH (host, json_at(snapshot, "hosts"))
        counts[energy_model_from_host(host).source]++;
    return json_pack("{s:i, s:i, s:i}", "measured", counts[ENERGY_FROM_CURVE], "estimated",
                     counts[ENERGY_FROM_READING], "assumed", counts[ENERGY_ASSUMED]);
}

/* ---- the night ---- */

char *estimate_find_local_zone(void)
{
    char path[PATH_MAX] = "";
    const char *variable = or_empty(getenv("TZ"));
    if (consists_of(variable, LETTERS "/_-", PATH_MAX))
        return xstrdup(variable);
    const char *name =
        readlink("/etc/localtime", path, sizeof path - 1) > 0 ? strstr(path, "zoneinfo/") : NULL;
    return name != NULL && !ends_with(name, "UTC") ? xstrdup(name + strlen("zoneinfo/")) : NULL;
}

bool estimate_is_known_zone(const char *zone)
{
    return zone != NULL && zone_offset(zone, 0, &(int64_t){0});
}

msec estimator_to_local_time(const struct estimator *e, msec at)
{
    int64_t offset = 0;
    zone_offset(e->zone, at / 1000, &offset);
    return at + offset * 1000;
}

bool estimator_is_night(const struct estimator *e, msec at)
{
    return window_open(&e->night, 1, e->night.has_zone ? at : estimator_to_local_time(e, at));
}

json_t *estimator_describe_night(const struct estimator *e)
{
    return json_sprintf("%02d:%02d to %02d:%02d (%s)", e->night.from / 60, e->night.from % 60,
                        e->night.to / 60, e->night.to % 60, e->zone);
}

/* ---- the policies ---- */

/* Steals the value. */
static void set_default(json_t *params, const char *policy, const char *name, json_t *value)
{
    _cleanup_(freep) char *qualified = xasprintf("%s.%s", policy, name);
    if (json_object_get(params, name) == NULL && json_object_get(params, qualified) == NULL)
        json_object_set(params, qualified, value);
    json_decref(value);
}

int estimator_load(struct estimator *e, int max_moves, struct err *err)
{
    static const char *const usual[] = {ESTIMATE_POLICY, BALANCER, NULL};
    const char *const *paths = e->request->policies != NULL ? e->request->policies : usual;
    struct backtest_options *o = &e->options;
    struct backtest *b = &e->backtest;
    e->zone = e->request->zone != NULL ? e->request->zone : "UTC";
    o->stem = e->request->stem;
    o->stored = e->request->stored;
    o->runs_active = o->stored != NULL;
    o->params = json_object();
    json_object_update(o->params, json_unconst(e->request->params));
    for (size_t i = 0; e->request->typed_params != NULL && e->request->typed_params[i] != NULL; i++)
        o->typed_params[i] = e->request->typed_params[i];
    for (const char *const *path = paths; *path != NULL; path++)
        ARRAY_PUSH(o->paths, o->n_paths, xstrdup(*path));
    if (texts_contain(paths, OFFICE_HOURS))
        set_default(o->params, OFFICE_HOURS, "zone", json_string(e->zone));
    if (texts_contain(paths, ESTIMATE_POLICY)) {
        set_default(o->params, ESTIMATE_POLICY, "zone", json_string(e->zone));
        if (max_moves > 0)
            set_default(o->params, ESTIMATE_POLICY, "max_moves",
                        json_integer(MIN(max_moves, ESTIMATE_MOVES_MAX)));
    }
    b->o = o;
    if (backtest_load(b, err) < 0)
        return -(int)err->code;
    if (paths == usual)
        e->balancer = FIND_BY_TEXT(b->policies, b->n_policies, name, BALANCER);
    const struct backtest_policy *p =
        FIND_BY_TEXT(b->policies, b->n_policies, name, ESTIMATE_POLICY);
    const json_t *params = p != NULL ? json_at(p->manifest, "params") : NULL;
    e->night = energy_find_night(params);
    e->packs_only_at_night = paths == usual && !is_nonempty(text_at(params, "windows")) &&
                             !texts_equal(text_at(params, "from"), text_at(params, "to"));
    e->zone = text_or(params, "zone", e->zone);
    tzdata_refresh();
    if (!zone_offset(e->zone, 0, &(int64_t){0}))
        return err_set(err, ERR_INVALID,
                       "the time zone \"%.64s\" is not known; use a name such as Europe/Berlin",
                       e->zone);
    return 0;
}

/* A replay begins at night with all VMs running. Those that would have stopped in the evening must
 * neither be migrated nor count as a saving. */
static int stop_vms(struct estimator *e, struct err *err)
{
    for (int i = 0; i < e->backtest.n_policies; i++) {
        struct backtest_policy *p = &e->backtest.policies[i];
        if (json_find_object_by_string(e->request->stored, "name", p->name) == NULL)
            continue;
        if (estimator_ask(e, p, err) < 0)
            return -(int)err->code;
        while (replay_busy(e->replay) && replay_wait(e->replay, STOP_STEP_MS))
            continue;
    }
    return 0;
}

int estimator_start(struct estimator *e, const struct trace *t, struct err *err)
{
    if (replay_new(t, &e->replay, err) < 0)
        return -(int)err->code;
    replay_set_standby_watts(e->replay, e->request->standby_watts);
    backtest_add_guards(&e->backtest, e->replay);
    return stop_vms(e, err);
}

void estimator_done(struct estimator *e)
{
    replay_free(e->replay);
    backtest_done(&e->backtest);
    texts_free(e->options.paths, (size_t)e->options.n_paths);
    json_decref(e->options.params);
}

int estimator_ask(struct estimator *e, struct backtest_policy *p, struct err *err)
{
    _cleanup_(freep) char *snapshot = NULL;
    size_t len;
    if (replay_runs_plan_of(e->replay, p->name))
        return 0;
    if (replay_snapshot(e->replay, &snapshot, &len, err) < 0)
        return -(int)err->code;
    return backtest_decide(&e->backtest, p, e->replay, snapshot, len, err);
}

int estimator_ask_all(struct estimator *e, struct err *err)
{
    bool has_begun = false;
    for (int i = 0; i < e->backtest.n_policies; i++) {
        struct backtest_policy *p = &e->backtest.policies[i];
        int rc = p != e->balancer ? estimator_ask(e, p, err) : 0;
        if (rc < 0)
            return rc;
        has_begun |= rc > 0;
    }
    return has_begun;
}
