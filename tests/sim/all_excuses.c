/* all_excuses.c - decides whether work for one VM is feasible, and whether anything may delay it.
 *
 * The machines and the users' commands decide, not the leader. An action that only waits for a dead
 * host is therefore no excuse. Each excuse names the page that documents it, and applies only to
 * the VMs that it concerns. In doubt, work counts as infeasible. */
#include "agent/core/sites/sites.h"
#include "tests/sim/all.h"

#define ROOMY_VMS 8 /* a host with at most this many VMs has memory and vCPUs for another */
#define ROOMY_MILLICORES (DAYS_HOST_MILLICORES * 60 / 100)
#define BREAKER_AFTER 5
#define BREAKER_WINDOW_MS (15 * ALL_MINUTE_MS)
#define BACKOFF_DOUBLINGS 6u /* from a minute to an hour */

/* ---- plans ---- */

enum all_priority all_get_priority(const struct plan_body *body)
{
    if (body->emergency || list_has_word("recovery make-room wake", ' ', body->class))
        return PRIORITY_EMERGENCY;
    if (list_has_word("safety drain thermal", ' ', body->class))
        return PRIORITY_PROTECT;
    return text_is(body->class, "optimise") ? PRIORITY_OPTIMISE : PRIORITY_REQUEST;
}

bool all_plan_is_open(const struct plan *p)
{
    return !plan_state_ended(p->state) && p->state != ALL_PLAN(RECOMMENDED);
}

const struct plan_item *all_find_open_action(const struct sim *s, const struct plan *p, int vm)
{
    for (const struct plan_item *i = p->items; i < p->items + p->body->n_moves; i++)
        if (text_is(i->move->uuid, s->uuids[vm]) && !plan_action_ended(plan_item_state(i)))
            return i;
    return NULL;
}

/* Another plan is already waking the host that this action would wake. */
static bool follows_wake(const struct sim *s, const struct plan_item *i)
{
    if (i->move->type != PLAN_WAKE || plan_item_state(i) != ALL_ACTION(PENDING))
        return false;
    for (struct running_cursor at = {0}; state_next_running_item(s->witness, &at);)
        if (plan_item_live(at.item) && plan_move_same_subject(at.item->move, i->move))
            return true;
    return false;
}

static bool is_at_work(const struct sim *s, const struct plan_item *i)
{
    if (!plan_item_live(i))
        return follows_wake(s, i);
    if (plan_move_is_power(i->move)) /* only a timeout can tell a slow boot from a failed one */
        return true;
    return all_is_well(s, sim_host_index(s, i->move->from)) &&
           all_is_well(s, sim_host_index(s, i->move->to));
}

static bool has_action_at_work(const struct sim *s, const struct plan *p)
{
    for (const struct plan_item *i = p->items; i < p->items + p->body->n_moves; i++)
        if (is_at_work(s, i))
            return true;
    return false;
}

/* ---- other work (docs/concepts/plans.md, "Competing plans") ---- */

/* The hosts of one drain command share their plans. */
static bool share_drain(const struct sim *s, const char *host, const char *other)
{
    const Skein__HostAdmin *a = admin_host(state_admin(s->witness), host);
    const Skein__HostAdmin *b = admin_host(state_admin(s->witness), other);
    if (a == NULL || b == NULL || a->drain == NULL)
        return text_is(host, other);
    return texts_equal(a->drain, b->drain);
}

/* A drain or an evacuation also stands for the VMs that have arrived since it was planned. */
static bool concerns(const struct sim *s, const struct plan *p, int vm)
{
    int host = ha_running_on(s, vm);
    for (size_t i = 0; text_is(p->body->class, "drain") && i < p->body->n_moves; i++)
        if (host >= 0 && share_drain(s, s->hosts[host].name, p->body->moves[i].from))
            return true;
    bool is_evacuated = p->body->emergency && host >= 0 && all_get_room(s, host)->rise > 0;
    return is_evacuated || all_find_open_action(s, p, vm) != NULL;
}

static bool is_own_plan(const struct plan *p, const struct all_work *work)
{
    return work->plan != NULL ? p == work->plan : text_is(p->body->class, work->class);
}

/* Does the action hold a migration slot, a VM or a host that `wanted` needs? */
static bool competes(const struct sim *s, const struct plan *p, const struct plan_move *wanted)
{
    for (const struct plan_item *i = p->items; i < p->items + p->body->n_moves; i++) {
        const struct plan_move *m = i->move;
        if (plan_action_ended(plan_item_state(i)))
            continue;
        if (plan_move_same_subject(m, wanted) && has_action_at_work(s, p))
            return true;
        if (is_at_work(s, i) && (text_is(m->from, wanted->from) || text_is(m->to, wanted->to)))
            return true;
    }
    return false;
}

static bool has_competitor(const struct sim *s, const struct plan *own, enum all_priority priority)
{
    FOR_EACH_PLAN (p, s->witness) {
        if (!plan_state_running(p->state) || all_get_priority(p->body) < priority)
            continue;
        for (const struct plan_item *i = own->items; i < own->items + own->body->n_moves; i++)
            if (!plan_action_ended(plan_item_state(i)) && competes(s, p, i->move))
                return true;
    }
    return false;
}

/* A migration with an unknown outcome may still be running, so it keeps its slots for a while. */
static bool awaits_unknown_migration(const struct sim *s, const struct plan *own)
{
    unsigned n_unknown = 0;
    for (struct running_cursor at = {0}; state_next_running_item(s->witness, &at);) {
        const struct plan_move *unknown = at.item->move;
        if (unknown->type != PLAN_MIGRATE || plan_item_state(at.item) != ALL_ACTION(UNKNOWN))
            continue;
        n_unknown++;
        for (const struct plan_item *i = own->items; i < own->items + own->body->n_moves; i++) {
            bool shares_host =
                text_is(i->move->from, unknown->from) || text_is(i->move->to, unknown->to);
            if (shares_host && plan_item_state(i) == ALL_ACTION(PENDING))
                return true;
        }
    }
    return n_unknown >= s->hosts[0].conf.limit_total;
}

static bool are_all_slots_taken(const struct sim *s, enum all_priority priority)
{
    unsigned n = 0;
    bool has_equal_work = false;
    for (struct running_cursor at = {0}; state_next_running_item(s->witness, &at);) {
        if (at.item->move->type != PLAN_MIGRATE)
            continue;
        bool works = is_at_work(s, at.item);
        n += works || plan_item_state(at.item) == ALL_ACTION(UNKNOWN);
        has_equal_work |= works && all_get_priority(at.plan->body) >= priority;
    }
    return has_equal_work && n >= s->hosts[0].conf.limit_total;
}

bool all_is_held_up(const struct sim *s, const struct all_work *work)
{
    FOR_EACH_PLAN (p, s->witness) {
        if (!all_plan_is_open(p) || all_get_priority(p->body) < work->priority)
            continue;
        if (!concerns(s, p, work->vm))
            continue;
        /* Any other work may move the VMs of a plan that waits for a user. */
        if (p->state == ALL_PLAN(PENDING_APPROVAL) || p->state == ALL_PLAN(PAUSED)) {
            if (is_own_plan(p, work))
                return true;
            continue;
        }
        if (all_gates_delay(s, p, work->vm) || has_action_at_work(s, p))
            return true;
        if (has_competitor(s, p, work->priority) || are_all_slots_taken(s, work->priority))
            return true;
        if (awaits_unknown_migration(s, p))
            return true;
    }
    return false;
}

/* ---- failures (docs/concepts/failures.md) ---- */

/* Nobody may touch a VM whose migration may have ended on a host that could still be running. */
static bool has_unknown_place(const struct sim *s, int vm)
{
    for (struct running_cursor at = {0}; state_next_running_item(s->witness, &at);) {
        const struct plan_move *m = at.item->move;
        if (!plan_item_live(at.item) || !text_is(m->uuid, s->uuids[vm]))
            continue;
        const char *const ends[] = {m->from, m->to};
        for (size_t i = 0; i < ARRAY_SIZE(ends); i++) {
            const Skein__HostRecord *host = ha_host(state_ha(s->witness), ends[i]);
            bool is_proven_off = ha_is_lost(host) && ha_is_proven_lost(host);
            if (!all_is_well(s, sim_host_index(s, ends[i])) && !is_proven_off)
                return true;
        }
    }
    return false;
}

static bool is_backing_off(const struct sim *s, const struct all_work *work)
{
    const struct all_vm *v = &s->all->vms[work->vm];
    if (v->n_failures == 0)
        return false;
    /* The backoff does not grow during a cooling failure. */
    unsigned doublings = work->priority == PRIORITY_EMERGENCY ? 0 : v->n_failures - 1;
    return s->now - v->failed_at < ALL_MINUTE_MS << MIN(doublings, BACKOFF_DOUBLINGS);
}

/* The product counts failures with a common cause once, so its breaker can open later than this. */
static bool may_breaker_be_open(const struct sim *s)
{
    unsigned n_failed = 0, n_succeeded = 0;
    FOR_EACH_PLAN (p, s->witness) {
        for (const struct plan_item *i = p->items; i < p->items + p->body->n_moves; i++) {
            Skein__ActionState state = plan_item_state(i);
            if (!plan_action_ended(state) || plan_move_is_power(i->move))
                continue;
            if (all_wall(s) - (msec)i->report->ended_at_ms > BREAKER_WINDOW_MS)
                continue;
            n_failed += state == ALL_ACTION(FAILED) || state == ALL_ACTION(NEEDS_OPERATOR);
            n_succeeded += state == ALL_ACTION(SUCCEEDED) && i->move->type == PLAN_MIGRATE;
        }
    }
    return n_failed >= BREAKER_AFTER && n_failed >= n_succeeded;
}

static bool obeys_breaker(const struct all_work *work)
{
    if (work->priority == PRIORITY_EMERGENCY && text_is(work->class, "thermal"))
        return false;
    return !list_has_word("user rollback", ' ', work->class);
}

/* ---- the VM and its destination ---- */

/* docs/how-to/troubleshooting.md: Skein migrates neither copy of a VM that is active twice. */
static bool has_second_copy(const struct sim *s, int vm)
{
    for (int host = 0; host < s->n_hosts; host++)
        if (s->doms[host][vm].paused_by_user && ha_running_on(s, vm) >= 0)
            return true;
    return false;
}

bool all_can_move(const struct sim *s, int vm)
{
    const char *rule = settings_get(state_settings(s->witness), "storage.local");
    if (has_second_copy(s, vm))
        return false;
    if (s->all->vms[vm].kind == KIND_LOCAL_DISK)
        return text_is(rule, "drain") || text_is(rule, "always");
    return s->all->vms[vm].kind == KIND_SHARED_DISK;
}

/* docs/development/mechanisms.md, "Standby and wake": the host has disconnected from the other
 * agents, and returns to service once it has reported that the standby failed. */
static bool is_entering_standby(const struct sim *s, int host)
{
    for (struct running_cursor at = {0}; state_next_running_item(s->witness, &at);) {
        const struct plan_move *m = at.item->move;
        if (m->type == PLAN_STANDBY && text_is(m->to, s->hosts[host].name) &&
            plan_item_state(at.item) == ALL_ACTION(RUNNING))
            return true;
    }
    return false;
}

bool all_may_migrate(const struct sim *s, const struct all_work *work)
{
    int vm = work->vm, host = ha_running_on(s, vm);
    if (host < 0 || !all_is_well(s, host) || s->migrations[vm].active)
        return false;
    if (is_entering_standby(s, host))
        return false;
    if (all_is_frozen(s) || admin_hold(state_admin(s->witness), s->uuids[vm], all_wall(s)) != NULL)
        return false;
    if (all_gates_close_host(s, work->class, vm, host) || has_unknown_place(s, vm))
        return false;
    if (is_backing_off(s, work) || (obeys_breaker(work) && may_breaker_be_open(s)))
        return false;
    return !all_is_held_up(s, work);
}

bool all_is_in_site_drain(const struct sim *s, int host)
{
    if (!all_is_remote(s, host))
        return false;
    _cleanup_json_ json_t *drains = sites_drains(s->witness, all_wall(s));
    return json_object_size(drains) > 0;
}

static bool has_capacity(const struct sim *s, const struct all_work *work, int host)
{
    int n_vms = all_count_vms(s, host);
    milli demand = days_get_demand(s, host) + s->days->demand[work->vm];
    /* Open plans reserve capacity against work that is not more urgent. */
    FOR_EACH_PLAN (p, s->witness) {
        if (!all_plan_is_open(p) || all_get_priority(p->body) < work->priority)
            continue;
        for (const struct plan_item *i = p->items; i < p->items + p->body->n_moves; i++) {
            if (p == work->plan || plan_move_is_power(i->move) ||
                plan_action_ended(plan_item_state(i)))
                continue;
            int vm = sim_vm_index(s, i->move->uuid);
            if (vm == work->vm || !text_is(i->move->to, s->hosts[host].name))
                continue;
            n_vms++;
            demand += s->days->demand[vm];
        }
    }
    /* Necessary work also uses a busy host (docs/concepts/placement.md, "Fit destinations"). */
    bool ignores_load =
        work->priority == PRIORITY_EMERGENCY || list_has_word("drain user", ' ', work->class);
    return n_vms <= ROOMY_VMS && (ignores_load || demand <= ROOMY_MILLICORES);
}

bool all_can_take(const struct sim *s, const struct all_work *work, int host)
{
    if (all_is_witness(s, host) || s->doms[host][work->vm].present)
        return false;
    if (!all_is_well(s, host) || !all_room_is_cool(all_get_room(s, host)))
        return false;
    if (!all_is_open(s, host) || all_is_in_site_drain(s, host))
        return false;
    if (all_gates_close_host(s, work->class, work->vm, host))
        return false;
    return all_rules_allow(s, work->vm, host) && has_capacity(s, work, host);
}

/* The reserve of skein roll start --n-plus leaves fewer destinations, by the planner's own
 * calculation (docs/how-to/rolling-updates.md). */
bool all_roll_keeps_reserve(const struct sim *s)
{
    return !roll_is_over(state_roll(s->witness)) && state_roll_terms(s->witness)->n_plus > 0;
}

bool all_has_destination(const struct sim *s, const struct all_work *work, int source)
{
    for (int i = 0; i < s->n_hosts; i++)
        if (all_is_remote(s, i) == all_is_remote(s, source) && all_can_take(s, work, i))
            return true;
    return false;
}
