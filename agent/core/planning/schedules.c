#include "agent/core/planning/schedules.h"

#include "proto/json_read.h"
#include "proto/json_write.h"

/* A copy takes minutes, and a shut-off VM does not keep its host from entering standby. */
#define SOON_MS (30 * (msec)60000)

static void add_event(json_t *events, const char *uuid, const char *policy, json_int_t at)
{
    const json_t *known = json_object_get(events, uuid);
    if (known == NULL || at < json_integer_at_path(known, "at"))
        json_object_set_new(events, uuid, json_pack("{s:s, s:I}", "policy", policy, "at", at));
}

json_t *schedules_list(const struct planning *planning, bool starts)
{
    json_t *events = json_object();
    const char *key = starts ? "next_starts" : "next_stops";
    for (size_t i = 0; i < planning->n_evaluators; i++) {
        const struct evaluator *e = &planning->evaluators[i];
        if (e->in_shadow || e->resting || e->q.health == NULL)
            continue;
        JSON_EACH_MEMBER (uuid, at, json_object_get(e->q.health, key))
            add_event(events, uuid, e->policy, json_integer_value(at));
        if (starts)
            continue;
        JSON_EACH (uuid, json_object_get(e->q.health, "stops"))
            add_event(events, or_empty(json_string_value(uuid)), e->policy, 0);
    }
    return events;
}

void schedules_add_stopping_vms(const struct planning *planning, const struct step *s,
                                struct fleet_model *fleet)
{
    _cleanup_json_ json_t *stops = schedules_list(planning, false);
    JSON_EACH_MEMBER (uuid, stop, stops) {
        const struct model_vm *vm = fleet_find_vm(fleet, uuid);
        if (vm == NULL || vm->state != VM_RUNNING || vm->local_disk_mib <= 0)
            continue;
        if (json_integer_at_path(stop, "at") > moment_world(&s->now) + SOON_MS)
            continue;
        json_t *stopping = json_put_object(json_at(fleet->terms, "decision_state"), "stopping");
        json_put_string(stopping, uuid, text_of(stop, "policy"));
    }
}
