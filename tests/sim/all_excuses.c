/* all_excuses.c - decides whether anything may delay the work for one VM.
 *
 * The machines and the users' commands decide, not the leader. An action that only waits for a dead
 * host is therefore no excuse. Each excuse names the page that documents it, and applies only to
 * the VMs that it concerns. */
#include "proto/base/cause.h"
#include "proto/base/quantity.h"
#include "tests/sim/all.h"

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

bool all_is_at_work(const struct sim *s, const struct plan_item *i)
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
        if (all_is_at_work(s, i))
            return true;
    return false;
}

/* ---- other work (docs/concepts/plans.md, "Competing plans") ---- */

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

/* docs/concepts/validation.md, "What happens to a refused action" */
static bool awaits_validation(const struct sim *s, const struct plan_move *wanted)
{
    int to = sim_host_index(s, wanted->to);
    for (const struct migration *m = s->migrations; m < s->migrations + s->n_vms; m++)
        if (m->active && (m->from == to || m->to == to))
            return !all_rules_allow(s, sim_vm_index(s, wanted->uuid), to);
    return false;
}

/* docs/concepts/failures.md, "Hosts that do not report" */
static bool is_unknown_in_room(const struct sim *s, const struct plan_move *earlier,
                               const struct plan_move *wanted)
{
    int source = sim_host_index(s, earlier->from);
    if (earlier->type != PLAN_MIGRATE || s->all->hosts[source].well_at > s->all->leaderless_at)
        return false;
    return all_get_room(s, source) == all_get_room(s, sim_host_index(s, wanted->to));
}

/* An action waits for the earlier steps of its plan, but not for the other actions of its step. */
static bool is_delayed_in_plan(const struct sim *s, const struct plan *p,
                               const struct all_work *work)
{
    const struct plan_item *own = all_find_open_action(s, p, work->vm);
    for (const struct plan_item *i = p->items; i < p->items + p->body->n_moves; i++) {
        if (plan_action_ended(plan_item_state(i)))
            continue;
        if (i != own && i->move->step >= own->move->step)
            continue;
        if (all_is_at_work(s, i) || is_claimed(s, p, i->move, work->priority))
            return true;
        if (i != own && is_unknown_in_room(s, i->move, own->move))
            return true;
        if (i->move->type != PLAN_MIGRATE || plan_item_live(i))
            continue;
        if (all_may_wait_for_slot(s, i->move, work->priority) || awaits_validation(s, i->move))
            return true;
    }
    return false;
}

static bool has_running_action(const struct sim *s, int vm)
{
    for (struct running_cursor at = {0}; state_next_running_item(s->witness, &at);)
        if (text_is(at.item->move->uuid, s->uuids[vm]) &&
            !plan_action_ended(plan_item_state(at.item)))
            return true;
    return false;
}

/* A plan for only the other VMs would be small enough to evade the user's approval rule, which
 * the voters of 0.7.0 cannot apply to it. */
static bool would_evade_size_rule(const struct sim *s, const struct all_work *work)
{
    int source = ha_running_on(s, work->vm), n_own = 0, n_claimed = 0;
    if (state_cluster_version(s->witness) >= CLUSTER_VERSION_0_8)
        return false;
    if (work->plan != NULL || source < 0 || has_running_action(s, work->vm))
        return false;
    for (int vm = 0; vm < s->n_vms; vm++) {
        if (ha_running_on(s, vm) != source)
            continue;
        if (has_running_action(s, vm))
            n_claimed++;
        else
            n_own++;
    }
    return all_gates_count_claimed_vms(s, work, n_own, n_claimed);
}

bool all_is_held_up(const struct sim *s, const struct all_work *work)
{
    if (would_evade_size_rule(s, work))
        return true;
    FOR_EACH_PLAN (p, s->witness) {
        if (!all_plan_is_open(p) || all_get_priority(p->body) < work->priority)
            continue;
        if (all_find_open_action(s, p, work->vm) == NULL)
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

unsigned all_count_results(const struct sim *s, int vm, Skein__ActionState state, msec since,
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
    all_count_results(s, work->vm, ALL_ACTION(SUCCEEDED), 0, &moved_at);
    unsigned n_failures = all_count_results(s, work->vm, ALL_ACTION(FAILED), moved_at, &failed_at);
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

static bool is_ordered_by_users(const char *class)
{
    return list_has_word("drain restore user rollback drill", ' ', class);
}

/* docs/reference/health-codes.md, SKEIN_BREAKER_OPEN */
bool all_is_breaker_open(const struct sim *s, const char *class)
{
    bool counts_policies =
        !is_ordered_by_users(class) || state_cluster_version(s->witness) < CLUSTER_VERSION_0_8;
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
            if (state != ALL_ACTION(FAILED) && state != ALL_ACTION(NEEDS_OPERATOR))
                n_others++;
            else if (counts_policies || is_ordered_by_users(p->body->class))
                ARRAY_APPEND(failures, n_failed, capacity, *i);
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

/* ---- the verdict ---- */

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
    if (all_is_backing_off(s, work) || (obeys_breaker(work) && all_is_breaker_open(s, work->class)))
        return false;
    return !all_is_held_up(s, work);
}
