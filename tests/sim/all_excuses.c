/* all_excuses.c - decides whether work for one VM is feasible, and whether anything may delay it.
 *
 * The machines and the users' commands decide, not the leader. An action that only waits for a dead
 * host is therefore no excuse. Each excuse names the page that documents it, and applies only to
 * the VMs that it concerns. In doubt, work counts as infeasible. */
#include "agent/core/sites/sites.h"
#include "proto/base/cause.h"
#include "proto/base/quantity.h"
#include "tests/sim/all_placement.h"
#include "tests/sim/all_told.h"

#define RESERVE_VMS 8 /* for each host that survives; the margin covers the measurement */
#define ROOMY_MILLICORES (DAYS_HOST_MILLICORES * 60 / 100)
#define UNKNOWN_SLOT_MS (10 * ALL_MINUTE_MS)
#define MAKE_ROOM_BACKOFF_MS (10 * ALL_MINUTE_MS)
#define BREAKER_AFTER 5
#define BREAKER_WINDOW_MS (15 * ALL_MINUTE_MS)
#define BACKOFF_DOUBLINGS 6u /* from a minute to an hour */

/* ---- plans ---- */

enum all_priority all_get_priority(const struct plan_body *body)
{
    if (body->emergency || list_has_word("recovery make-room wake", ' ', body->class))
        return PRIORITY_EMERGENCY;
    if (text_is(body->class, "safety"))
        return PRIORITY_SAFETY;
    if (text_is(body->class, "drain"))
        return PRIORITY_PROTECT;
    if (text_is(body->class, "thermal"))
        return PRIORITY_THERMAL;
    if (!text_is(body->class, "optimise"))
        return PRIORITY_REQUEST;
    bool relieves = (body->urgent || body->has_wake) && !body->has_standby;
    return relieves || body->vm_power ? PRIORITY_RELIEF : PRIORITY_OPTIMISE;
}

bool all_plan_is_open(const struct plan *p)
{
    return !plan_state_ended(p->state) && p->state != ALL_PLAN(RECOMMENDED);
}

bool all_was_turned_down(const struct plan *p)
{
    for (size_t i = 0; i < p->n_votes; i++)
        if (list_has_word("reject cancel", ' ', p->votes[i]->verdict))
            return true;
    return false;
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
    /* QEMU continues without the agents and without libvirt. */
    if (i->move->type == PLAN_MIGRATE && s->migrations[sim_vm_index(s, i->move->uuid)].active)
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

/* A drain or an evacuation also stands for the other VMs of its hosts. */
static bool concerns(const struct sim *s, const struct plan *p, int vm)
{
    int host = ha_running_on(s, vm);
    for (size_t i = 0; host >= 0 && i < p->body->n_moves; i++) {
        const char *source = p->body->moves[i].from;
        if (text_is(p->body->class, "drain") && share_drain(s, s->hosts[host].name, source))
            return true;
        if (p->body->emergency && text_is(s->hosts[host].name, source))
            return true;
    }
    return all_find_open_action(s, p, vm) != NULL;
}

static bool is_own_plan(const struct plan *p, const struct all_work *work)
{
    return work->plan != NULL ? p == work->plan : text_is(p->body->class, work->class);
}

static bool is_claimed(const struct sim *s, const struct plan *own, const struct plan_move *wanted,
                       enum all_priority priority)
{
    for (struct running_cursor at = {0}; state_next_running_item(s->witness, &at);) {
        if (at.plan == own || plan_action_ended(plan_item_state(at.item)))
            continue;
        if (!plan_move_same_subject(at.item->move, wanted))
            continue;
        if (all_get_priority(at.plan->body) >= priority && has_action_at_work(s, at.plan))
            return true;
    }
    return false;
}

/* A migration with an unknown outcome may still be running, so it keeps its slots for a while. */
static bool may_still_run(const struct sim *s, const struct plan_item *i)
{
    if (plan_item_state(i) != ALL_ACTION(UNKNOWN))
        return false;
    msec known_at = MIN(s->all->hosts[sim_host_index(s, i->move->from)].well_at,
                        s->all->hosts[sim_host_index(s, i->move->to)].well_at);
    return s->now - MAX(known_at, s->all->leaderless_at) < UNKNOWN_SLOT_MS;
}

/* The migrations that count against one limit. */
struct slots {
    unsigned n_taken;
    bool may_stay_taken; /* less urgent work must give up its slot after one migration */
};

static void take_slot(struct slots *slots, bool may_keep)
{
    slots->n_taken++;
    slots->may_stay_taken |= may_keep;
}

static bool are_full(struct slots slots, unsigned limit)
{
    return slots.may_stay_taken && slots.n_taken >= limit;
}

static bool crosses_sites(const struct sim *s, const struct plan_move *m)
{
    return all_is_remote(s, sim_host_index(s, m->from)) !=
           all_is_remote(s, sim_host_index(s, m->to));
}

/* docs/reference/configuration.md, "limits.total". A drain may exceed the limits only if they are
 * not set, and the simulated hosts set them. Its --concurrency is only a further upper limit
 * (docs/reference/cli.md, "skein drain"). */
static bool lacks_slot(const struct sim *s, const struct plan_move *wanted,
                       enum all_priority priority)
{
    struct slots total = {0}, out = {0}, in = {0}, drain = {0}, link = {0};
    for (struct running_cursor at = {0}; state_next_running_item(s->witness, &at);) {
        const struct plan_move *m = at.item->move;
        if (m->type != PLAN_MIGRATE)
            continue;
        bool is_unknown = may_still_run(s, at.item);
        if (!is_unknown && !is_at_work(s, at.item))
            continue;
        bool may_keep = is_unknown || all_get_priority(at.plan->body) >= priority;
        take_slot(&total, may_keep);
        if (text_is(m->from, wanted->from))
            take_slot(&out, may_keep);
        if (text_is(m->to, wanted->to))
            take_slot(&in, may_keep);
        if (share_drain(s, m->from, wanted->from))
            take_slot(&drain, may_keep);
        if (crosses_sites(s, m) && crosses_sites(s, wanted))
            take_slot(&link, may_keep);
    }
    for (const struct migration *m = s->migrations; m < s->migrations + s->n_vms; m++) {
        out.n_taken += m->active && m->by_hand && m->from == sim_host_index(s, wanted->from);
        in.n_taken += m->active && m->by_hand && m->to == sim_host_index(s, wanted->to);
    }
    const Skein__HostAdmin *order = admin_host(state_admin(s->witness), wanted->from);
    if (order != NULL && order->has_concurrency && are_full(drain, order->concurrency))
        return true;
    if (are_full(link, 1)) /* one migration may use up the budget of a link */
        return true;
    const struct node_conf *conf = &s->hosts[0].conf;
    return are_full(total, conf->limit_total) || are_full(out, conf->limit_outflow) ||
           are_full(in, conf->limit_inflow);
}

/* docs/concepts/plans.md, "Competing plans": urgent work gets the next slot on its hosts. */
static bool yields_slot(const struct sim *s, const struct plan_move *wanted,
                        enum all_priority priority)
{
    for (struct running_cursor at = {0}; state_next_running_item(s->witness, &at);) {
        const struct plan_move *m = at.item->move;
        if (m->type != PLAN_MIGRATE || plan_item_state(at.item) != ALL_ACTION(PENDING))
            continue;
        if (all_get_priority(at.plan->body) <= priority || m->step != plan_step(at.plan))
            continue;
        bool shares_host = text_is(m->from, wanted->from) || text_is(m->to, wanted->to);
        if (shares_host && lacks_slot(s, m, priority))
            return true;
    }
    return false;
}

/* docs/concepts/validation.md, "What happens to a refused action" */
static bool awaits_validation(const struct sim *s, const struct plan_move *wanted)
{
    int to = sim_host_index(s, wanted->to);
    for (const struct migration *m = s->migrations; m < s->migrations + s->n_vms; m++)
        if (m->active && (m->from == to || m->to == to))
            return !all_rules_allow(s, sim_vm_index(s, wanted->uuid), to);
    return false;
}

/* An action waits for the earlier steps of its plan, but not for the other actions of its step. A
 * VM that is not in the plan waits for all of it. */
static bool is_delayed_in_plan(const struct sim *s, const struct plan *p,
                               const struct all_work *work)
{
    const struct plan_item *own = all_find_open_action(s, p, work->vm);
    for (const struct plan_item *i = p->items; i < p->items + p->body->n_moves; i++) {
        if (plan_action_ended(plan_item_state(i)))
            continue;
        if (own != NULL && i != own && i->move->step >= own->move->step)
            continue;
        if (is_at_work(s, i) || is_claimed(s, p, i->move, work->priority))
            return true;
        if (i->move->type != PLAN_MIGRATE || plan_item_live(i))
            continue;
        if (lacks_slot(s, i->move, work->priority) || yields_slot(s, i->move, work->priority) ||
            awaits_validation(s, i->move))
            return true;
    }
    return false;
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
        if (all_gates_delay(s, p, work->vm) || is_delayed_in_plan(s, p, work))
            return true;
        /* Other work is planned around the VMs that a running plan has yet to migrate. */
        if (!is_own_plan(p, work) && has_action_at_work(s, p))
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

static msec get_end(const struct plan_item *i)
{
    return (msec)i->report->ended_at_ms;
}

/* Returns the number of the VM's migrations that have ended in this state after `since`. */
static unsigned count_results(const struct sim *s, int vm, Skein__ActionState state, msec since,
                              msec *ret_last)
{
    unsigned n = 0;
    *ret_last = since;
    FOR_EACH_PLAN (p, s->witness) {
        for (const struct plan_item *i = p->items; i < p->items + p->body->n_moves; i++) {
            if (plan_item_state(i) != state || i->move->type == PLAN_START)
                continue;
            if (!text_is(i->move->uuid, s->uuids[vm]) || get_end(i) <= since)
                continue;
            if (text_is(i->report->cause, CAUSE_HOST_AWAY))
                continue;
            n++;
            *ret_last = MAX(*ret_last, get_end(i));
        }
    }
    return n;
}

/* The backoff keeps a policy from planning. It stops neither a request nor an existing plan. */
bool all_is_backing_off(const struct sim *s, const struct all_work *work)
{
    if (work->plan != NULL || s->all->vms[work->vm].failed_at == 0)
        return false;
    msec moved_at, failed_at;
    count_results(s, work->vm, ALL_ACTION(SUCCEEDED), 0, &moved_at);
    unsigned n_failures = count_results(s, work->vm, ALL_ACTION(FAILED), moved_at, &failed_at);
    const Skein__Hold *release =
        admin_find_last_hold_release(state_admin(s->witness), s->uuids[work->vm], all_wall(s));
    if (n_failures == 0 || (release != NULL && (msec)release->since_ms >= failed_at))
        return false;
    /* The backoff does not grow during a cooling failure. */
    unsigned doublings = work->priority == PRIORITY_EMERGENCY ? 0 : n_failures - 1;
    return all_wall(s) - failed_at < ALL_MINUTE_MS << MIN(doublings, BACKOFF_DOUBLINGS);
}

static msec get_breaker_reset(const struct sim *s)
{
    struct err err;
    msec at;
    const char *text = settings_get(state_settings(s->witness), BREAKER_RESET_KEY);
    if (text == NULL || quantity_parse_time(text, (struct time_rules){0}, &at, &err) < 0)
        return 0;
    return at;
}

static int by_end(const void *a, const void *b)
{
    return (get_end(a) > get_end(b)) - (get_end(a) < get_end(b));
}

static bool fail_together(const struct plan_item *first, const struct plan_item *second)
{
    const struct plan_move *a = first->move, *b = second->move;
    if (get_end(first) <= (msec)second->report->started_at_ms)
        return false;
    return text_is(a->from, b->from) || text_is(a->from, b->to) || text_is(a->to, b->from) ||
           text_is(a->to, b->to);
}

/* Migrations that fail together on one host count once. Reorders the list. */
static size_t count_separate_failures(struct plan_item *failures, size_t n)
{
    size_t n_separate = 0;
    ARRAY_SORT(failures, n, by_end);
    for (size_t i = 0; i < n; i++) {
        bool is_separate = true;
        for (size_t k = 0; k < n_separate; k++)
            is_separate &= !fail_together(&failures[k], &failures[i]);
        if (is_separate)
            failures[n_separate++] = failures[i];
    }
    return n_separate;
}

/* docs/reference/health-codes.md, SKEIN_BREAKER_OPEN */
bool all_is_breaker_open(const struct sim *s)
{
    _cleanup_(freep) struct plan_item *failures = NULL;
    size_t n_failed = 0, capacity = 0, n_others = 0;
    msec since = MAX(all_wall(s) - BREAKER_WINDOW_MS, get_breaker_reset(s));
    FOR_EACH_PLAN (p, s->witness) {
        for (const struct plan_item *i = p->items; i < p->items + p->body->n_moves; i++) {
            Skein__ActionState state = plan_item_state(i);
            if (!plan_action_ended(state) || plan_move_is_power(i->move))
                continue;
            if (i->move->type == PLAN_START || i->report->started_at_ms == 0 || get_end(i) <= since)
                continue;
            if (state == ALL_ACTION(FAILED) || state == ALL_ACTION(NEEDS_OPERATOR))
                ARRAY_APPEND(failures, n_failed, capacity, *i);
            else
                n_others++;
        }
    }
    n_failed = count_separate_failures(failures, n_failed);
    return n_failed >= BREAKER_AFTER && n_failed >= n_others;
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

/* docs/concepts/power.md, "Failures": the host has disconnected from the other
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

/* docs/reference/plan-classes.md: some kinds of work obey only a hold that is newer than the plan.
 */
static bool is_held(const struct sim *s, const struct all_work *work)
{
    const Skein__Hold *hold = admin_hold(state_admin(s->witness), s->uuids[work->vm], all_wall(s));
    if (hold == NULL)
        return false;
    if (!list_has_word("safety drain user", ' ', work->class))
        return true;
    return work->plan != NULL && (msec)hold->since_ms > work->plan->made_at;
}

bool all_may_migrate(const struct sim *s, const struct all_work *work)
{
    int vm = work->vm, host = ha_running_on(s, vm);
    if (host < 0 || !all_is_well(s, host) || s->migrations[vm].active)
        return false;
    if (is_entering_standby(s, host))
        return false;
    if (all_is_frozen(s) || is_held(s, work))
        return false;
    if (all_gates_close_host(s, work->class, vm, host) || has_unknown_place(s, vm))
        return false;
    if (all_is_backing_off(s, work) || (obeys_breaker(work) && all_is_breaker_open(s)))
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

static bool is_restart(const struct all_work *work)
{
    return text_is(work->class, "recovery");
}

/* A user has named the destination. */
static bool is_request(const struct all_work *work)
{
    return work->plan != NULL && list_has_word("user rollback", ' ', work->class);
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
            /* A restart ignores a mere reservation (docs/concepts/placement.md, "Reservations"). */
            if (is_restart(work) && text_is(p->body->class, "thermal") && !plan_item_live(i))
                continue;
            n_vms++;
            demand += s->days->demand[vm];
        }
    }
    /* Necessary work also uses a busy host (docs/concepts/placement.md, "Fit destinations"). */
    bool ignores_load = work->priority >= PRIORITY_PROTECT || is_request(work);
    return n_vms < ALL_VMS_PER_HOST && (ignores_load || demand <= ROOMY_MILLICORES);
}

/* docs/concepts/placement.md, "Fit destinations" */
static bool is_cool_enough(const struct sim *s, const struct all_work *work, int host)
{
    if (is_restart(work) || is_request(work))
        return true;
    struct all_room room = *all_get_room(s, host);
    if (work->priority == PRIORITY_EMERGENCY) /* it does not wait until past heat has settled */
        room.settling_ms = 0;
    return all_room_is_cool(&room);
}

/* A migration replaces an old definition (docs/reference/vm-inventory.md). */
static bool has_copy_in_the_way(const struct sim *s, int vm, int host)
{
    const struct dom *dom = &s->doms[host][vm];
    return dom->present && (dom->state != SKEIN__VM_STATE__VM_STOPPED || ha_running_on(s, vm) < 0);
}

/* Judges everything but the host's power, its capacity and the placement rules. */
static bool is_suitable(const struct sim *s, const struct all_work *work, int host)
{
    if (all_is_witness(s, host) || !all_is_open(s, host) || has_copy_in_the_way(s, work->vm, host))
        return false;
    /* A site that is being drained is closed to policies (docs/concepts/sites.md). */
    if (!is_request(work) && !is_restart(work) && all_is_in_site_drain(s, host))
        return false;
    return is_cool_enough(s, work, host) && !all_gates_close_host(s, work->class, work->vm, host);
}

static bool fits(const struct sim *s, const struct all_work *work, int host)
{
    return is_suitable(s, work, host) && all_rules_allow(s, work->vm, host) &&
           has_capacity(s, work, host);
}

bool all_can_take(const struct sim *s, const struct all_work *work, int host)
{
    return all_is_well(s, host) && fits(s, work, host);
}

static bool has_unfinished_wake(const struct sim *s, int host)
{
    FOR_EACH_PLAN (p, s->witness)
        for (const struct plan_item *i = p->items; i < p->items + p->body->n_moves; i++)
            if (i->move->type == PLAN_WAKE && text_is(i->move->to, s->hosts[host].name) &&
                plan_item_state(i) != ALL_ACTION(SUCCEEDED))
                return true;
    return false;
}

/* Drains and restarts wake the hosts that they need (docs/concepts/power.md). Check P10 judges what
 * follows a wake-up that is slow or has failed. */
static bool can_wake_for(const struct sim *s, const struct all_work *work, int host)
{
    if (!s->hosts[host].asleep || !list_has_word("drain recovery", ' ', work->class))
        return false;
    const Skein__HostPower *record = state_power(s->witness, s->hosts[host].name);
    if (record == NULL || !record->asleep || record->proof_ms == 0 || all_is_removed(s, host))
        return false;
    if (s->days->hosts[host].bmc != DAYS_BMC_WORKS || all_is_frozen(s))
        return false;
    for (int i = 0; i < s->n_hosts; i++)
        if (s->days->hosts[i].is_booting)
            return false;
    return all_room_is_cool(all_get_room(s, host)) && !has_unfinished_wake(s, host);
}

static bool is_available(const struct sim *s, const struct all_work *work, int source, int host)
{
    if (all_is_remote(s, host) != all_is_remote(s, source))
        return false;
    return all_is_well(s, host) || can_wake_for(s, work, host);
}

/* ---- several VMs together ---- */

/* Judges everything but the placement rules. */
static uint64_t list_destinations(const struct sim *s, const struct all_work *work, int source)
{
    uint64_t hosts = 0;
    for (int i = 0; i < s->n_hosts; i++)
        if (is_available(s, work, source, i) && is_suitable(s, work, i) && has_capacity(s, work, i))
            hosts |= ALL_BIT(i);
    return hosts;
}

/* docs/concepts/policies.md, "Manual placement". No plan has a result for a virsh migration. */
static bool was_moved_by_hand(const struct sim *s, int vm)
{
    msec age = s->now - s->vm_moved_at[vm], last;
    if (s->vm_moved_at[vm] == 0 || age > DAYS_HOUR_MS)
        return false;
    msec since = all_wall(s) - age - ALL_NOTICED_MS;
    return count_results(s, vm, ALL_ACTION(SUCCEEDED), since, &last) == 0;
}

static bool has_open_plan_of(const struct sim *s, const char *classes)
{
    FOR_EACH_PLAN (p, s->witness)
        if (all_plan_is_open(p) && list_has_word(classes, ' ', p->body->class))
            return true;
    return false;
}

/* Drains and restarts move other VMs to make room, unless those are held. An evacuation does not
 * (docs/reference/shipped-policies.md, docs/concepts/high-availability.md). */
static bool may_make_room(const struct sim *s, const struct all_work *work, int vm)
{
    if (!list_has_word("drain recovery", ' ', work->class))
        return false;
    /* An open plan may be making room already. */
    if (has_open_plan_of(s, is_restart(work) ? "recovery make-room" : "drain"))
        return false;
    if (all_may_be_held(s, vm) || was_moved_by_hand(s, vm))
        return false;
    if (!is_restart(work))
        return true;
    msec failed_at = s->all->vms[vm].failed_at;
    if (failed_at != 0 && s->now - failed_at < MAKE_ROOM_BACKOFF_MS)
        return false;
    return s->all->vms[vm].kind == KIND_SHARED_DISK;
}

/* For the running VMs. Those on the source may move as part of the work itself. */
static void offer_destinations(const struct sim *s, const struct all_work *work, int source,
                               struct all_problem *p)
{
    const char *class = is_restart(work) ? "make-room" : work->class;
    for (int vm = 0; vm < s->n_vms; vm++) {
        const struct all_work part = {vm, class, work->priority, NULL};
        int host = ha_running_on(s, vm);
        if (host < 0 || (p->unsettled & ALL_BIT(vm)) || !all_can_move(s, vm))
            continue;
        if ((host != source || is_restart(work)) && !may_make_room(s, work, vm))
            continue;
        if (!all_may_migrate(s, &part))
            continue;
        p->destinations[vm] = list_destinations(s, &part, host);
        for (int i = 0; is_restart(work) && i < s->n_hosts; i++)
            if (!all_room_is_cool(all_get_room(s, i)))
                p->destinations[vm] &= ~ALL_BIT(i);
    }
}

/* The VMs have the same size, so moving other VMs helps only if rules are in the way. */
static bool fits_with_other_moves(const struct sim *s, const struct all_work *work, int source)
{
    struct all_problem p;
    if (json_array_size(s->all->rules) == 0 || !all_read_problem(s, 0, &p))
        return false;
    p.homeless = ALL_BIT(work->vm);
    uint64_t hosts = list_destinations(s, work, source);
    if (hosts == 0 || (p.unsettled & p.homeless))
        return false;
    offer_destinations(s, work, source, &p);
    p.destinations[work->vm] = hosts;
    return all_solve(&p, NULL);
}

bool all_has_destination(const struct sim *s, const struct all_work *work, int source)
{
    for (int i = 0; i < s->n_hosts; i++)
        if (is_available(s, work, source, i) && fits(s, work, i))
            return true;
    return fits_with_other_moves(s, work, source);
}

bool all_can_take_group(const struct sim *s, const struct all_work *work, int host)
{
    if (!all_rules_select(s, work->vm) || !all_is_well(s, host))
        return false;
    uint64_t planned = 0;
    for (int vm = 0; vm < s->n_vms; vm++) {
        const struct all_work part = {vm, work->class, work->priority, work->plan};
        const struct plan_item *i = all_find_open_action(s, work->plan, vm);
        if (i == NULL || !text_is(i->move->to, s->hosts[host].name))
            continue;
        if (all_may_migrate(s, &part) && is_suitable(s, &part, host) &&
            has_capacity(s, &part, host))
            planned |= ALL_BIT(vm);
    }
    struct all_problem p;
    if (!all_read_problem(s, planned, &p))
        return false;
    for (int vm = 0; vm < s->n_vms; vm++)
        p.destinations[vm] = planned & ALL_BIT(vm) ? ALL_BIT(host) : 0;
    p.homeless = ALL_BIT(work->vm);
    return all_solve(&p, NULL);
}

bool all_can_empty(const struct sim *s, int host)
{
    const struct all_work work = {.class = "drain", .priority = PRIORITY_PROTECT};
    struct all_problem p;
    if (!all_read_problem(s, 0, &p))
        return false;
    offer_destinations(s, &work, host, &p);
    for (int vm = 0; vm < s->n_vms; vm++)
        p.destinations[vm] &= ~ALL_BIT(host);
    p.homeless = p.start.on[host];
    return all_solve(&p, NULL);
}

/* Only the capacity of the VMs' own site counts (docs/concepts/sites.md). */
static bool may_site_lack_reserve(const struct sim *s, bool is_remote, int host)
{
    int n_failures = (int)state_roll_terms(s->witness)->n_plus, n_vms = 0;
    uint64_t hosts = 0;
    for (int i = 0; i < s->n_hosts; i++) {
        if (all_is_witness(s, i) || all_is_remote(s, i) != is_remote)
            continue;
        n_vms += all_count_vms(s, i);
        if (i != host && all_is_well(s, i) && all_is_open(s, i) &&
            all_room_is_cool(all_get_room(s, i)))
            hosts |= ALL_BIT(i);
    }
    bool is_own_site = all_is_remote(s, host) == is_remote;
    if (!is_own_site && n_vms == 0)
        return false;
    int n_survivors = all_count_bits(hosts) - n_failures;
    if (n_survivors <= 0 || n_vms > n_survivors * RESERVE_VMS)
        return true;
    if (json_array_size(s->all->rules) == 0)
        return false;
    struct all_problem p;
    if (!all_read_problem(s, 0, &p))
        return true;
    if (!is_own_site)
        p.start.on[host] = 0; /* its VMs stay in their site */
    return !all_keeps_reserve(&p, host, hosts, n_failures);
}

/* docs/reference/cli.md, "skein roll start": the whole cluster must keep the reserve. */
bool all_roll_may_lack_reserve(const struct sim *s, int host)
{
    const Skein__Roll *roll = state_roll(s->witness);
    if (roll_is_over(roll) || roll_host(roll, s->hosts[host].name) == NULL)
        return false;
    if (state_roll_terms(s->witness)->n_plus == 0)
        return false;
    return may_site_lack_reserve(s, false, host) || may_site_lack_reserve(s, true, host);
}
