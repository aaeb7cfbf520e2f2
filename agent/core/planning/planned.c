/* planning/planned.c - the capacity that open plans reserve for their migrations.
 *
 * These reservations are derived from the replicated plans, so they are not stored. A migration
 * that has begun needs none, because every snapshot lists it as in flight. */
#include "agent/core/arbiter/claims.h"
#include "agent/core/fleet/reports.h"
#include "agent/core/planning/placement.h"
#include "agent/core/planning/placement_model.h"
#include "agent/core/planning/planning.h"
#include "planner/core/plan_request.h"

#define CPU_TOLERANCE_MILLICORES 100

static bool reserves(const struct plan *p, const struct plan_item *item)
{
    return !plan_state_ended(p->state) && p->state != SKEIN__PLAN_STATE__PLAN_RECOMMENDED &&
           item->move->type == PLAN_MIGRATE && item->move->how.mode != MIGRATE_OFFLINE &&
           !plan_item_live(item) && !plan_action_ended(plan_item_state(item));
}

/* Describes the VM of the migration in *ret, which borrows from the view. The inventory has the
 * size of a VM that its source has not listed. Returns false if the VM has left, or has no known
 * size. */
static bool find_vm(const struct view *view, const struct state *state,
                    const struct plan_move *move, Skein__VmDetail *ret)
{
    const Skein__VmDetail *listed;
    enum tri is_listed = reports_recall_vm(view_find(view, move->from), move->uuid, &listed);
    if (is_listed == TRI_YES) {
        *ret = *listed;
        return listed->has_vcpus && listed->has_memory_mib;
    }
    const Skein__VmRecord *record = ha_vm(state_ha(state), move->uuid);
    if (is_listed == TRI_NO || record == NULL || !text_is(record->host, move->from))
        return false;
    skein__vm_detail__init(ret);
    CODEC_SET(ret, vcpus, record->vcpus);
    CODEC_SET(ret, memory_mib, record->memory_mib);
    return record->memory_mib > 0;
}

/* ---- for placements ---- */

static json_t *vm_json(const Skein__VmDetail *vm, const struct plan_move *move)
{
    json_t *tags = json_object();
    for (size_t i = 0; i < vm->n_tags; i++)
        json_object_set_new(tags, vm->tags[i]->key, json_string(vm->tags[i]->value));
    return json_pack("{s:s, s:s, s:s, s:I, s:I, s:o, s:o}", "uuid", move->uuid, "name", move->vm,
                     "host", move->from, "vcpus", (json_int_t)vm->vcpus, "memory_mib",
                     (json_int_t)vm->memory_mib, "cpu_used_cores",
                     canon_milli(vm->cpu_used_millicores), "tags", tags);
}

static bool describes_vm(const json_t *known, const Skein__VmDetail *vm)
{
    const json_t *tags = json_object_get(known, "tags");
    for (size_t i = 0; i < vm->n_tags; i++)
        if (!texts_equal(json_string_value(json_object_get(tags, vm->tags[i]->key)),
                         vm->tags[i]->value))
            return false;
    int64_t millicores =
        (int64_t)(json_number_value(json_object_get(known, "cpu_used_cores")) * 1000);
    return json_object_size(tags) == vm->n_tags &&
           llabs(millicores - vm->cpu_used_millicores) <= CPU_TOLERANCE_MILLICORES &&
           json_integer_value(json_object_get(known, "vcpus")) == (json_int_t)vm->vcpus &&
           json_integer_value(json_object_get(known, "memory_mib")) == (json_int_t)vm->memory_mib;
}

/* Returns a new reference. Each migration changes the list, so the entries of the others are reused
 * unless their VMs have changed. */
static json_t *describe_move(const struct planning *planning, const struct plan *p,
                             const struct plan_move *move, const Skein__VmDetail *vm)
{
    json_t *known = reservations_get_planned_move(planning->reservations, move->uuid);
    if (strcmp(text_of(known, "plan"), p->body->id) == 0 &&
        strcmp(text_of(known, "host"), move->to) == 0 &&
        describes_vm(json_object_get(known, "vm"), vm))
        return json_incref(known);
    return json_pack("{s:s, s:s, s:o}", "host", move->to, "plan", p->body->id, "vm",
                     vm_json(vm, move));
}

/* Returns a hash that changes whenever the set of migrations that reserve capacity changes. */
static uint64_t fingerprint(const struct state *state)
{
    uint64_t hash = 1;
    FOR_EACH_PLAN_NEWEST_FIRST (p, state) {
        for (size_t k = 0; !plan_state_ended(p->state) && k < p->body->n_moves; k++)
            if (reserves(p, &p->items[k])) {
                placement_hash(&hash, p->body->id, strlen(p->body->id));
                placement_hash(&hash, &k, sizeof k);
            }
    }
    return hash;
}

/* If several plans migrate the same VM, the newest plan gets the reservation. */
void planning_reserve_capacity_for_plans(const struct planning *planning, const struct view *view,
                                         const struct state *state)
{
    uint64_t current = fingerprint(state);
    if (current == reservations_get_planned_moves_version(planning->reservations))
        return;
    json_t *by_uuid = json_object();
    FOR_EACH_PLAN (p, state)
        for (size_t k = 0; k < p->body->n_moves; k++) {
            const struct plan_move *move = p->items[k].move;
            if (!reserves(p, &p->items[k]))
                continue;
            Skein__VmDetail vm;
            const struct view_host *source = view_find(view, move->from);
            if (view_reachable(source) && !reports_has_valid_list(source))
                current = 0; /* repeat this update until the source has reported its VMs */
            if (find_vm(view, state, move, &vm))
                json_object_set_new(by_uuid, move->uuid, describe_move(planning, p, move, &vm));
        }
    reservations_set_planned_moves(planning->reservations, by_uuid, current);
}

/* ---- reservations that apply to other plans ---- */

/* Returns true if the snapshot has to include the capacity that p reserves. */
static bool binds(const struct arbiter *a, const struct purpose *purpose, const struct plan *p)
{
    bool is_own = text_is(purpose->policy, p->body->policy);
    /* A new plan replaces its policy's waiting plan, and runs beside the approved ones. */
    if (purpose->terms.priority != 0)
        return !(is_own && plan_state_waits(p->state)) &&
               claims_bind_capacity(a, p, purpose->terms.priority);
    unsigned priority = purpose->drains ? work_get(WORK_DRAIN)->priority : WORK_PRIORITY_LAST;
    return !is_own && claims_bind_capacity(a, p, priority);
}

/* Returns true if the new plan concerns this VM, whose old reservation must then be ignored. */
static bool is_subject(const struct state *state, const struct purpose *purpose,
                       const struct plan *p, const struct plan_move *move)
{
    const struct plan_request *request = purpose->request;
    if (text_is(purpose->policy, p->body->policy))
        return false; /* that plan has another scope */
    if (purpose->drains && admin_drains(state_admin(state), move->from))
        return true;
    if (request == NULL)
        return false;
    if (json_find_object_by_string(request->moves, "vm", move->uuid) != NULL)
        return true;
    return json_list_contains(request->hosts, move->from) ||
           json_list_contains(json_object_get(request->order, "hosts"), move->from);
}

void planning_add_reservations_to_snapshot(const struct arbiter *a, const struct purpose *purpose,
                                           json_t *snapshot)
{
    const struct view *view = a->view;
    const struct state *state = a->state;
    _cleanup_json_ json_t *list = json_array();
    if (purpose->request != NULL && purpose->request->kind == PLAN_KIND_RESTART)
        return; /* an HA restart ignores the reservations of all plans */
    json_array_extend(list, json_object_get(snapshot, "reservations"));
    FOR_EACH_PLAN_NEWEST_FIRST (p, state) {
        if (!binds(a, purpose, p))
            continue;
        for (size_t k = 0; k < p->body->n_moves; k++) {
            const struct plan_move *move = p->items[k].move;
            if (!reserves(p, &p->items[k]) || is_subject(state, purpose, p, move) ||
                view_find(view, move->to) == NULL)
                continue;
            Skein__VmDetail vm;
            if (find_vm(view, state, move, &vm))
                json_array_append_new(list,
                                      json_pack("{s:s, s:s, s:I, s:I}", "host", move->to, "vm",
                                                move->uuid, "vcpus", (json_int_t)vm.vcpus,
                                                "memory_mib", (json_int_t)vm.memory_mib));
        }
    }
    if (json_array_size(list) > 0)
        json_object_set(snapshot, "reservations", list);
}
