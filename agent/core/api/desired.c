#include "agent/core/api/desired.h"

#include "agent/core/api/ha.h"
#include "agent/core/planning/schedules.h"
#include "agent/core/state/desired.h"
#include "proto/canon.h"
#include "proto/json_read.h"

struct api_schedules api_get_schedules(const struct api_context *c)
{
    if (!api_leads(c))
        return (struct api_schedules){0};
    const struct planning *planning = leader_get_planning(c->duty);
    return (struct api_schedules){schedules_list(planning, false), schedules_list(planning, true)};
}

void api_schedules_done(struct api_schedules *schedules)
{
    json_decref(schedules->stops);
    json_decref(schedules->starts);
}

static void put_time(json_t *o, const char *key, msec at)
{
    if (at > 0)
        json_object_set_new(o, key, canon_time((uint64_t)at));
}

static void put_precedence(const struct api_context *c, const Skein__DesiredState *desired,
                           json_t *o)
{
    if ((msec)desired->until_ms > c->step->now.wall)
        put_time(o, "runs_until", hv_clock_at(&c->step->now.clock, (msec)desired->until_ms));
    if (desired->n_overrides == 0)
        return;
    json_t *policies = json_array();
    for (size_t i = 0; i < desired->n_overrides; i++)
        json_array_append_new(policies, api_text(desired->overrides[i]));
    json_object_set_new(o, "overrides", policies);
}

/* `start` is what the policies have announced for the VM, or NULL. */
static void put_start(const struct api_context *c, const Skein__DesiredState *desired,
                      const json_t *start, json_t *o)
{
    bool is_announced = start != NULL && desired_get_policy(desired) != NULL;
    msec at = json_integer_at_path(start, "at");
    if (state_stop_has_ended(c->state, desired) || (is_announced && at == 0))
        json_object_set_new(o, "is_due", json_true());
    else if (is_announced)
        put_time(o, "starts_at", at);
}

/* ---- what happens next, in a few words for a list ---- */

static json_t *make_next(const char *code, json_t *message)
{
    return json_pack("{s:s, s:o}", "code", code, "message", message);
}

static json_t *describe_start(const json_t *shown)
{
    const char *by = text_of(shown, "by");
    if (json_path_is_true(shown, "is_due"))
        return make_next("start-due", json_string("is due to start"));
    if (json_path_equals(shown, "source", "cluster"))
        return make_next("starts-later", json_string("starts with the cluster"));
    if (json_path_equals(shown, "source", "drain"))
        return make_next("starts-later", json_sprintf("starts when %s is restored", by));
    if (text_at(shown, "starts_at") != NULL)
        return make_next("starts-later",
                         json_sprintf("starts at %.19sZ", text_at(shown, "starts_at")));
    return make_next("starts-later", json_sprintf("starts when policy %s asks for it", by));
}

static json_t *describe_restart(const struct api_context *c, const Skein__VmRecord *vm)
{
    if (desired_awaits_own_host(vm))
        return make_next("start-due", json_sprintf("is due to start when %s can run it", vm->host));
    if (!vm->protect)
        return make_next("stays-down", json_string("should run, but Skein does not restart it"));
    if (api_ha_restart_is_blocked(c, vm, &(struct err){0}))
        return make_next("stays-down", json_string("should run, but its restart is blocked"));
    return make_next("start-due", json_string("is due to restart"));
}

static json_t *describe_stop(const json_t *shown, bool is_stop_announced)
{
    if (text_at(shown, "runs_until") != NULL)
        return make_next("keeps-running",
                         json_sprintf("runs at least until %.19sZ", text_at(shown, "runs_until")));
    if (text_at(shown, "stops_at") != NULL)
        return make_next("stops-later",
                         json_sprintf("runs until %.19sZ", text_at(shown, "stops_at")));
    if (json_at(shown, "overrides") != NULL) {
        _cleanup_(freep) char *policies = json_join(json_at(shown, "overrides"), " or ");
        return make_next("keeps-running",
                         json_sprintf("runs until the next stop by policy %s", policies));
    }
    return is_stop_announced ? make_next("stop-due", json_string("is due to stop")) : NULL;
}

/* Returns NULL if the VM stays as it is, and should. */
static json_t *describe_next(const struct api_context *c, const Skein__VmRecord *vm,
                             const json_t *shown, bool is_stop_announced)
{
    if (json_path_equals(shown, "state", "off"))
        return NULL;
    if (json_path_equals(shown, "state", "off-until"))
        return describe_start(shown);
    return ha_vm_is_down(vm) ? describe_restart(c, vm) : describe_stop(shown, is_stop_announced);
}

/* ---- the whole ---- */

void api_put_desired(const struct api_context *c, const struct api_schedules *schedules,
                     const Skein__VmRecord *vm, json_t *o)
{
    const Skein__DesiredState desired = state_get_desired(c->state, vm);
    const json_t *stop = json_object_get(schedules->stops, vm->uuid);
    bool should_run = desired.target == DESIRED(RUNNING);
    if (should_run && !ha_vm_is_down(vm) && !desired_is_governed(&desired) && stop == NULL)
        return;
    json_t *shown = json_pack("{s:s, s:s}", "state", desired_target_name(desired.target), "source",
                              desired_source_name(desired.source));
    if (desired.by != NULL)
        json_object_set_new(shown, "by", api_text(desired.by));
    put_time(shown, "since", (msec)desired.changed_ms);
    if (should_run) {
        put_precedence(c, &desired, shown);
        if (desired_awaits_own_host(vm))
            json_object_set_new(shown, "awaits_host", json_true());
        put_time(shown, "stops_at", json_integer_at_path(stop, "at"));
    } else {
        put_start(c, &desired, json_object_get(schedules->starts, vm->uuid), shown);
    }
    json_t *next = describe_next(c, vm, shown, stop != NULL);
    if (next != NULL)
        json_object_set_new(shown, "next", next);
    json_object_set_new(o, "desired", shown);
}

void api_add_desired(const struct api_context *c, json_t *vms)
{
    if (json_array_size(vms) == 0)
        return;
    _cleanup_(api_schedules_done) struct api_schedules schedules = api_get_schedules(c);
    JSON_EACH (o, vms) {
        const Skein__VmRecord *vm = ha_vm(state_ha(c->state), text_of(o, "uuid"));
        if (vm != NULL)
            api_put_desired(c, &schedules, vm, o);
    }
}
