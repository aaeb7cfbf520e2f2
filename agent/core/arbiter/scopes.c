#include "agent/core/arbiter/scopes.h"

#include "agent/core/arbiter/claims.h"
#include "agent/core/arbiter/shutdowns.h"
#include "planner/core/model/power_policies.h"
#include "planner/core/model/tag_key.h"
#include "proto/base/texts.h"
#include "proto/canon.h"
#include "proto/json_read.h"

#define SLOW_PLAN_MS 30000 /* most starts have ended by then, and most shutdowns have begun */

static bool is_approved_plan_of(const struct plan *p, const char *policy)
{
    return !plan_state_ended(p->state) && !plan_state_waits(p->state) &&
           strcmp(p->body->policy, policy) == 0;
}

/* A plan that stops or starts VMs can wait for hours: for a time window, a canary, a user who has
 * paused it, an unreachable host, a guest or the copy of a VM's disks. */
static bool is_slow_power_plan(const struct plan *p, msec wall)
{
    if (!p->body->vm_power || is_within(wall, p->changed_at, SLOW_PLAN_MS))
        return false;
    bool has_open_action = false;
    for (const struct plan_item *item = p->items; item < p->items + p->body->n_moves; item++) {
        if (plan_action_ended(plan_item_state(item)) || item->move->type == PLAN_MIGRATE)
            continue;
        if (plan_move_is_power(item->move))
            return false;
        has_open_action = true;
    }
    return has_open_action;
}

/* Returns true if a guest of the plan has not been asked to shut down yet, or has only just. */
static bool has_coming_shutdown(const struct plan *p, msec wall)
{
    for (const struct plan_item *item = p->items; item < p->items + p->body->n_moves; item++) {
        if (item->move->type != PLAN_SHUTDOWN || plan_action_ended(plan_item_state(item)))
            continue;
        if (!plan_item_live(item) ||
            is_within(wall, (msec)item->permit->issued_at_ms, SLOW_PLAN_MS))
            return true;
    }
    return false;
}

/* A plan that only waits for slow guests or slow starts occupies nothing but their VMs. */
static bool lingers(const struct arbiter *a, const struct plan *p)
{
    msec wall = a->s->now.wall;
    if (shutdown_plan_lingers(p, wall))
        return true;
    return is_slow_power_plan(p, wall) && !has_coming_shutdown(p, wall);
}

static bool occupies_scope_of(const struct arbiter *a, const struct plan *p, const char *policy)
{
    return is_approved_plan_of(p, policy) && !lingers(a, p);
}

const struct plan *scopes_find_approved_plan(const struct state *state, const char *policy)
{
    FOR_EACH_PLAN_NEWEST_FIRST (p, state)
        if (is_approved_plan_of(p, policy))
            return p;
    return NULL;
}

const struct plan *scopes_find_waiting_plan(const struct state *state, const char *policy)
{
    FOR_EACH_PLAN_NEWEST_FIRST (p, state)
        if (plan_state_waits(p->state) && strcmp(p->body->policy, policy) == 0)
            return p;
    return NULL;
}

static bool has_action(const struct plan_body *body, enum plan_action_type type)
{
    for (size_t i = 0; i < body->n_moves; i++)
        if (body->moves[i].type == type)
            return true;
    return false;
}

static enum work_scope get_scope(const struct arbiter *a, const struct plan_body *body)
{
    enum work_scope scope = work_of(body)->scope;
    if (scope != SCOPE_DRAIN)
        return scope;
    /* Only the drain policy answers drain commands. */
    if (!text_is(a->drain_policy, body->policy))
        return SCOPE_POLICY;
    return scope;
}

/* A host that is woken ahead of any migrations may serve every drain. It therefore makes further
 * wake-ups unnecessary, and other wake-ups may make it unnecessary. */
static bool may_duplicate_wake(const struct plan_body *a, const struct plan_body *b)
{
    if (!has_action(a, PLAN_WAKE) || !has_action(b, PLAN_WAKE))
        return false;
    return !has_action(a, PLAN_MIGRATE) || !has_action(b, PLAN_MIGRATE);
}

/* Returns the ID of the command that drains the host, or NULL if the host is not being drained. */
static const char *find_drain(const struct arbiter *a, const char *host)
{
    const struct admin *admin = state_admin(a->state);
    if (!admin_drains(admin, host))
        return NULL;
    return or_empty(admin_host(admin, host)->drain);
}

/* Returns true if the action's source is being drained by a command that is newer than the plan. */
static bool has_newer_drain(const struct arbiter *a, const struct plan *p,
                            const struct plan_move *move)
{
    const struct admin *admin = state_admin(a->state);
    return admin_drains(admin, move->from) &&
           (msec)admin_host(admin, move->from)->since_ms > p->made_at;
}

/* A VM that must leave its host never waits for a plan that has no action for it. */
static bool occupies_only_its_vms(const struct arbiter *a, const struct plan *p)
{
    return p->body->emergency || get_scope(a, p->body) == SCOPE_DRAIN;
}

/* Other work or a user has moved the VM while its action was waiting, so that can never run. */
static bool has_left_source(const struct arbiter *a, const struct plan_item *item)
{
    const struct view_host *host = NULL;
    bool needs_source = item->move->type == PLAN_MIGRATE || plan_move_stops(item->move);
    if (!needs_source || plan_item_live(item))
        return false;
    return view_vm(a->view, item->move->uuid, &host) != NULL &&
           !text_is(host->name, item->move->from);
}

static bool is_remaining(const struct arbiter *a, const struct plan_item *item)
{
    if (plan_move_is_power(item->move))
        return false;
    if (plan_action_ended(plan_item_state(item)))
        return claims_awaits_source_report(a, item);
    return !has_left_source(a, item);
}

static void keep_remaining_vms(const struct arbiter *a, const struct plan *p,
                               struct fleet_model *fleet)
{
    json_t *uuids = json_array();
    for (const struct plan_item *item = p->items; item < p->items + p->body->n_moves; item++)
        if (is_remaining(a, item) && !json_list_contains(uuids, item->move->uuid))
            json_array_append_new(uuids, json_string(item->move->uuid));
    claims_keep_vms(fleet, p, uuids);
}

/* ---- drains ---- */

/* Returns the drain that the action serves, or NULL. A host that the plan woke, or on which it has
 * made room, may have been drained since. */
static const char *find_served_drain(const struct arbiter *a, const struct plan *p,
                                     const struct plan_item *item)
{
    const char *drain = find_drain(a, item->move->from);
    if (drain == NULL || plan_move_is_power(item->move))
        return NULL;
    bool is_newer = has_newer_drain(a, p, item->move);
    return is_newer && plan_action_ended(plan_item_state(item)) ? NULL : drain;
}

/* Returns true if the plan serves the drain with this ID, or any other drain if `other` is set. */
static bool serves_drain(const struct arbiter *a, const struct plan *p, const char *id, bool other)
{
    for (size_t i = 0; i < p->body->n_moves; i++) {
        const char *drain = find_served_drain(a, p, &p->items[i]);
        if (drain == NULL || text_is(drain, id) == other)
            continue;
        if (!has_newer_drain(a, p, p->items[i].move)) /* otherwise it served an earlier drain */
            return true;
    }
    return false;
}

/* A drain that is too large for one plan runs in parts. These run in turn, so that the first
 * approval covers them all, and none overtakes a canary. drain may be NULL. */
static bool awaits_earlier_part(const struct arbiter *a, const char *drain)
{
    if (drain == NULL)
        return false;
    FOR_EACH_PLAN_NEWEST_FIRST (p, a->state)
        if (p->body->is_cut_to_size && occupies_scope_of(a, p, a->drain_policy) &&
            serves_drain(a, p, drain, false))
            return true;
    return false;
}

static bool has_drain_action(const struct arbiter *a, const Skein__VmDetail *vm)
{
    const struct plan_move subject = {.type = PLAN_MIGRATE, .uuid = vm->uuid};
    FOR_EACH_PLAN_NEWEST_FIRST (p, a->state) {
        if (!is_approved_plan_of(p, a->drain_policy))
            continue;
        FOR_EACH_ITEM_OF_SUBJECT (item, p, &subject)
            if (is_remaining(a, item))
                return true;
    }
    return false;
}

/* Returns true if a draining host has an active VM without an open action. */
static bool has_unplanned_vm(const struct arbiter *a)
{
    FOR_EACH_VIEW_HOST (host, a->view) {
        const char *drain = find_drain(a, host->name);
        if (drain == NULL || awaits_earlier_part(a, drain))
            continue;
        for (size_t i = 0; i < host->n_vms; i++) {
            const Skein__VmDetail *vm = host->vms[i];
            if (vm->state != SKEIN__VM_STATE__VM_STOPPED && !has_drain_action(a, vm))
                return true;
        }
    }
    return false;
}

/* A rolling update approves only a plan that serves no other drain. If a shared plan waits for
 * approval, this returns the ID of the update's drain, which then gets a plan of its own.
 * If the previous plan was not approved either, for example because of an approval rule, the drains
 * keep their shared plan, so that they do not replace each other's plans in turn. */
static const char *find_drain_to_plan_alone(const struct arbiter *a)
{
    const Skein__Roll *roll = state_roll(a->state);
    const struct plan *shared = NULL;
    if (roll_is_over(roll) || !text_is(a->drain_policy, ADMIN_DRAIN_POLICY))
        return NULL;
    FOR_EACH_PLAN_NEWEST_FIRST (p, a->state) {
        if (!text_is(a->drain_policy, p->body->policy) || !serves_drain(a, p, roll->id, false))
            continue;
        if (shared != NULL)
            return p->state == SKEIN__PLAN_STATE__PLAN_SUPERSEDED ? NULL : roll->id;
        if (!plan_state_waits(p->state) || !serves_drain(a, p, roll->id, true))
            return NULL;
        shared = p;
    }
    return shared != NULL ? roll->id : NULL;
}

/* A cordoned host still accepts no VM, but the drain policy does not empty it. */
static void hide_drains_that_give_way(const struct arbiter *a, struct fleet_model *fleet)
{
    const char *alone = find_drain_to_plan_alone(a);
    FOR_EACH_FLEET_HOST (host, fleet) {
        bool is_source = host->state == HOST_DRAINING || host->state == HOST_MAINTENANCE;
        const char *drain = find_drain(a, host->name);
        bool gives_way = alone != NULL && !text_is(drain, alone);
        if (is_source && (gives_way || awaits_earlier_part(a, drain)))
            host->state = HOST_CORDONED;
    }
}

/* ---- relieved hosts ---- */

/* Returns a new set of the hosts that the plan relieves or puts into standby. */
static json_t *list_relieved_hosts(const struct arbiter *a, const struct plan *p)
{
    const struct plan_body *body = p->body;
    json_t *hosts = json_object();
    if (claims_plan_awaits_hosts(a, p))
        return hosts; /* a new plan can use other destinations */
    if (occupies_only_its_vms(a, p))
        return hosts;
    for (const struct plan_move *m = body->moves; m < body->moves + body->n_moves; m++)
        if (m->type != PLAN_WAKE)
            json_object_set_new(hosts, m->from, json_true());
    return hosts;
}

static bool uses_relieved_host(const struct arbiter *a, const struct plan *p,
                               const struct plan_body *body)
{
    _cleanup_json_ json_t *hosts = list_relieved_hosts(a, p);
    for (const struct plan_move *m = body->moves; m < body->moves + body->n_moves; m++)
        if (json_object_get(hosts, m->from) != NULL || json_object_get(hosts, m->to) != NULL)
            return true;
    return false;
}

static void hide_relieved_hosts(const struct arbiter *a, const struct plan *p,
                                struct fleet_model *fleet)
{
    _cleanup_json_ json_t *hosts = list_relieved_hosts(a, p);
    json_t *uuids = json_array();
    FOR_EACH_FLEET_VM (vm, fleet)
        if (json_object_get(hosts, vm->home_name) != NULL)
            json_array_append_new(uuids, json_string(vm->uuid));
    claims_keep_vms(fleet, p, uuids);
    FOR_EACH_FLEET_HOST (host, fleet) {
        if (host->state == HOST_UP && json_object_get(hosts, host->name) != NULL)
            host->state = HOST_CORDONED;
        /* Which hosts can be spared depends on the outcome of the open plan. */
        host->standby_allowed = TRI_NO;
        host->stays_awake = "an earlier plan of this policy is still running";
    }
}

/* ---- all scopes ---- */

static bool is_any_host_saturated(const struct arbiter *a)
{
    for (size_t i = 0; i < a->saturation->n_hosts; i++)
        if (saturation_is_confirmed(&a->saturation->hosts[i], a->s))
            return true;
    return false;
}

bool scopes_plan_awaits_shutdown(const struct arbiter *a, const struct plan *p)
{
    /* The admission itself checks whether an emergency is over. */
    return p->body->vm_power && !p->body->emergency && has_coming_shutdown(p, a->s->now.wall);
}

/* While a shutdown is delayed, the policy stops no further VM, because it may want to see the
 * effect first. It may start others. */
static bool is_delayed_shutdown(const struct arbiter *a, const struct plan *p)
{
    return scopes_plan_awaits_shutdown(a, p) && is_slow_power_plan(p, a->s->now.wall);
}

/* The policy's next plan then has only the starts, which need not wait for the open plan. */
static void keep_vms_running(const struct plan *p, struct fleet_model *fleet)
{
    json_t *uuids = json_array();
    FOR_EACH_FLEET_VM (vm, fleet)
        if (vm->state == VM_RUNNING &&
            power_policies_allow(model_tag(&vm->tags, TAG_POWER_POLICY), p->body->policy))
            json_array_append_new(uuids, json_string(vm->uuid));
    claims_keep_vms(fleet, p, uuids);
}

static bool leaves_other_work(const struct arbiter *a, const struct plan *p)
{
    enum work_scope scope = get_scope(a, p->body);
    if (scope == SCOPE_HOSTS)
        return true;
    if (scope == SCOPE_DRAIN)
        return has_unplanned_vm(a);
    /* The policy may have a relief to propose, which is more urgent. */
    return arbiter_get_kind(a, p->body) == WORK_OPTIMISE && is_any_host_saturated(a);
}

const struct plan *scopes_find_plan_occupying_policy(const struct arbiter *a, const char *policy)
{
    FOR_EACH_PLAN_NEWEST_FIRST (p, a->state)
        if (occupies_scope_of(a, p, policy) && !leaves_other_work(a, p) &&
            !scopes_plan_awaits_shutdown(a, p))
            return p;
    return NULL;
}

static bool shares_scope(const struct arbiter *a, const struct plan *p,
                         const struct plan_body *body)
{
    enum work_scope scope = get_scope(a, p->body);
    if (is_delayed_shutdown(a, p) && body->vm_power && !has_action(body, PLAN_SHUTDOWN))
        return false;
    if (scope != get_scope(a, body))
        return true;
    if (scope == SCOPE_DRAIN)
        return may_duplicate_wake(p->body, body);
    /* A plan that only stops or starts hosts or VMs depends on the outcome of the open plan. */
    if (scope == SCOPE_HOSTS && has_action(body, PLAN_MIGRATE))
        return uses_relieved_host(a, p, body);
    return true;
}

const struct plan *scopes_find_occupant(const struct arbiter *a, const struct plan_body *body)
{
    unsigned priority = arbiter_get_priority(a, body);
    FOR_EACH_PLAN_NEWEST_FIRST (p, a->state) {
        if (!occupies_scope_of(a, p, body->policy) || arbiter_get_priority(a, p->body) > priority)
            continue;
        if (shares_scope(a, p, body))
            return p;
    }
    return NULL;
}

void scopes_mark_fleet(const struct arbiter *a, const char *policy, unsigned priority,
                       struct fleet_model *fleet)
{
    if (text_is(a->drain_policy, policy))
        hide_drains_that_give_way(a, fleet);
    shutdown_mark_fleet(a, policy, fleet);
    FOR_EACH_PLAN (p, a->state) {
        if (!is_approved_plan_of(p, policy))
            continue;
        bool goes_first = arbiter_get_priority(a, p->body) <= priority;
        if (goes_first && is_delayed_shutdown(a, p))
            keep_vms_running(p, fleet);
        /* Whatever its priority, the next plan must not ask the same guests again. */
        if (lingers(a, p) || is_delayed_shutdown(a, p)) {
            keep_remaining_vms(a, p, fleet);
            continue;
        }
        if (!goes_first)
            continue;
        /* An evacuation that waits for an unreachable host is planned again with other hosts. */
        bool is_replaceable = p->body->emergency && claims_plan_awaits_hosts(a, p);
        if (occupies_only_its_vms(a, p) && !is_replaceable)
            keep_remaining_vms(a, p, fleet);
        if (get_scope(a, p->body) == SCOPE_HOSTS)
            hide_relieved_hosts(a, p, fleet);
    }
}
