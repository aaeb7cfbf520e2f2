#include "agent/core/fleet/stopped_by.h"

#include "proto/canon.h"

/* last: {UUID: {"at", "policy"}}, without "policy" unless a policy shut the VM down. */
static void note_attempt(json_t *last, const struct plan_body *body, const struct plan_item *item)
{
    const struct plan_move *move = item->move;
    Skein__ActionState result = plan_item_state(item);
    if ((!plan_move_stops(move) && move->type != PLAN_START) ||
        (result != SKEIN__ACTION_STATE__ACTION_SUCCEEDED &&
         result != SKEIN__ACTION_STATE__ACTION_FAILED))
        return;
    json_int_t at = (json_int_t)item->report->ended_at_ms;
    if (at < json_integer_value(json_object_get(json_object_get(last, move->uuid), "at")))
        return;
    bool by_policy = plan_move_stops(move) && plan_move_is_policy_power(body, move);
    json_object_set_new(
        last, move->uuid,
        json_pack("{s:I, s:s*}", "at", at, "policy", by_policy ? body->policy : NULL));
}

void stopped_by_add_to_list(const struct state *state, json_t *vms)
{
    _cleanup_json_ json_t *last = json_object();
    FOR_EACH_PLAN (p, state)
        for (size_t k = 0; k < p->body->n_moves; k++)
            note_attempt(last, p->body, &p->items[k]);
    for (size_t i = 0; json_object_size(last) > 0 && i < json_array_size(vms); i++) {
        json_t *vm = json_array_get(vms, i);
        const char *uuid = json_string_value(json_object_get(vm, "uuid"));
        if (uuid == NULL || !json_path_equals(vm, "state", "stopped"))
            continue;
        json_t *policy = json_object_get(json_object_get(last, uuid), "policy");
        if (policy != NULL)
            json_object_set(vm, "stopped_by", policy);
    }
}
