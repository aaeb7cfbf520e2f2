/* all_progress_load.c - invariant P for saturated hosts: a host in standby wakes, and the policy
 * proposes a relief. */
#include "agent/core/state/hosts.h"
#include "tests/sim/all_placement.h"

#define HOUR_MS (60 * ALL_MINUTE_MS)
#define HOURLY_MOVES 20     /* the default of limits.moves_per_hour for up to 20 VMs */
#define SATURATION_MS 90000 /* until a host must begin to boot, or a policy must plan */
#define FIT_MILLICORES (DAYS_HOST_MILLICORES * 85 / 100)
#define SATURATED_MILLICORES (DAYS_HOST_MILLICORES * 95 / 100)
#define WAKE_RETRY_MS (5 * ALL_MINUTE_MS) /* after a failure, if no other host can help */
#define LATE_PERCENT 125                  /* of the measured wake time */
#define RELIEF_COOLDOWN_MS (5 * ALL_MINUTE_MS)
#define PRESSED_MILLICORES (DAYS_HOST_MILLICORES * 100 / 90) /* a CPU pressure of 10 % */
#define CONSOLIDATION_WAIT_MS (2 * ALL_MINUTE_MS)
#define RESTLESS_MOVES 5 /* within a day */

/* ---- the hourly limit ---- */

static bool has_succeeded_within(const struct sim *s, const struct plan_item *i, msec period)
{
    return plan_item_state(i) == ALL_ACTION(SUCCEEDED) &&
           all_wall(s) - (msec)i->report->ended_at_ms < period;
}

/* Returns how many migrations the hourly limit leaves to a policy of this class, or a negative
 * number if approved plans exceed it (docs/reference/configuration.md, "limits.moves_per_hour"). */
static int get_hourly_allowance(const struct sim *s, const char *class)
{
    int limit = (int)s->hosts[0].conf.limit_per_hour, n = 0;
    FOR_EACH_PLAN (p, s->witness) {
        if (text_is(class, "thermal") && !text_is(p->body->class, class))
            continue;
        bool is_approved = all_plan_is_open(p) && p->state != ALL_PLAN(PENDING_APPROVAL);
        for (const struct plan_item *i = p->items; i < p->items + p->body->n_moves; i++) {
            bool is_coming = is_approved && !plan_action_ended(plan_item_state(i));
            if (i->move->type == PLAN_MIGRATE)
                n += is_coming || has_succeeded_within(s, i, HOUR_MS);
        }
    }
    return (limit > 0 ? limit : HOURLY_MOVES) - n;
}

/* docs/reference/plan-classes.md names the kinds of work that obey the limit. */
bool all_exceeds_hourly_limit(const struct sim *s, const struct plan *p)
{
    if (p->state != ALL_PLAN(APPROVED) || p->body->urgent)
        return false;
    return list_has_word("optimise thermal", ' ', p->body->class) &&
           get_hourly_allowance(s, p->body->class) < 0;
}

/* ---- wake-ups ---- */

/* docs/concepts/power.md: a user's cancellation lasts for an hour, and a failed attempt is repeated
 * after five minutes at the earliest. */
static bool delays_next_wake(const struct sim *s, const struct plan *p, const struct plan_item *i)
{
    if (text_is(p->body->class, "wake") && all_was_turned_down(p))
        return all_wall(s) - p->changed_at < HOUR_MS;
    if (!plan_action_ended(plan_item_state(i)))
        return plan_item_live(i);
    return host_power_action_has_failed(i) &&
           all_wall(s) - (msec)i->report->ended_at_ms < WAKE_RETRY_MS;
}

/* The next host wakes only if one takes a quarter longer than its measured wake time
 * (docs/concepts/power.md). A user can also pause the leader's plan. */
static bool awaits_wake(const struct sim *s)
{
    FOR_EACH_PLAN (p, s->witness) {
        if (text_is(p->body->class, "wake") && p->state == ALL_PLAN(PAUSED))
            return true;
        for (const struct plan_item *i = p->items; i < p->items + p->body->n_moves; i++) {
            if (i->move->type != PLAN_WAKE || !plan_item_live(i))
                continue;
            const Skein__HostPower *record = state_power(s->witness, i->move->to);
            if (record == NULL || !record->has_wake_ms || i->permit == NULL)
                return true;
            msec elapsed = all_wall(s) - (msec)i->permit->issued_at_ms;
            if (elapsed < (msec)record->wake_ms * LATE_PERCENT / 100)
                return true;
        }
    }
    return false;
}

static bool can_be_woken(const struct sim *s, int host)
{
    const Skein__HostPower *record = state_power(s->witness, s->hosts[host].name);
    if (!s->hosts[host].asleep || record == NULL || !record->asleep || record->proof_ms == 0)
        return false;
    if (!all_is_open(s, host) || all_is_removed(s, host) || all_is_in_site_drain(s, host))
        return false;
    if (s->days->hosts[host].bmc != DAYS_BMC_WORKS || !all_room_is_cool(all_get_room(s, host)))
        return false;
    FOR_EACH_PLAN (p, s->witness)
        for (const struct plan_item *i = p->items; i < p->items + p->body->n_moves; i++)
            if (i->move->type == PLAN_WAKE && text_is(i->move->to, s->hosts[host].name) &&
                delays_next_wake(s, p, i))
                return false;
    return !s->days->hosts[host].is_booting;
}

static bool has_cpu_for(const struct sim *s, int vm)
{
    for (int i = 0; i < s->n_hosts; i++)
        if (!all_is_witness(s, i) && all_is_powered(s, i) && all_is_open(s, i) &&
            days_get_demand(s, i) + s->days->demand[vm] <= FIT_MILLICORES)
            return true;
    return false;
}

/* A VM that a user has migrated also stays, for an hour or until a release
 * (docs/concepts/policies.md). */
static bool is_held(const struct sim *s, int vm, int host)
{
    if (admin_hold(state_admin(s->witness), s->uuids[vm], all_wall(s)) != NULL)
        return true;
    const Skein__Hold *release =
        admin_find_last_hold_release(state_admin(s->witness), s->uuids[vm], all_wall(s));
    msec period = release != NULL ? MIN(all_wall(s) - (msec)release->since_ms, HOUR_MS) : HOUR_MS;
    FOR_EACH_PLAN (p, s->witness) {
        if (!text_is(p->body->class, "user"))
            continue;
        for (const struct plan_item *i = p->items; i < p->items + p->body->n_moves; i++)
            if (text_is(i->move->uuid, s->uuids[vm]) && text_is(i->move->to, s->hosts[host].name) &&
                !text_is(i->move->from, i->move->to) && has_succeeded_within(s, i, period))
                return true;
    }
    return false;
}

/* Returns true if the host is saturated, and only a host in standby can take any of its VMs. */
static bool needs_host(const struct sim *s, int host, int sleeper)
{
    if (days_get_demand(s, host) < SATURATED_MILLICORES || !all_is_well(s, host))
        return false;
    if (all_is_remote(s, host) != all_is_remote(s, sleeper))
        return false;
    bool has_movable_vm = false;
    for (int vm = 0; vm < s->n_vms; vm++) {
        if (ha_running_on(s, vm) != host)
            continue;
        if (has_cpu_for(s, vm))
            return false;
        if (is_held(s, vm, host)) /* no host wakes for it (docs/concepts/power.md) */
            continue;
        has_movable_vm |= all_can_move_as(s, vm, "optimise") && all_rules_allow(s, vm, sleeper);
    }
    return has_movable_vm;
}

static void check_wake(struct sim *s)
{
    int saturated = -1, sleeper = -1;
    for (int i = 0; i < s->n_hosts; i++) {
        for (int host = 0; host < s->n_hosts && s->hosts[i].asleep; host++) {
            if (needs_host(s, host, i) && can_be_woken(s, i)) {
                saturated = host;
                sleeper = i;
            }
        }
    }
    bool is_due =
        saturated >= 0 && !awaits_wake(s) && !all_is_frozen(s) && all_has_stable_leader(s);
    s->all->judged[P_WAKE] |= is_due;
    if (all_watch(&s->all->wake_ms, is_due, ALL_STEP_MS, SATURATION_MS))
        all_require(s, P_WAKE, false, "hv%d has been saturated for %lld s while hv%d is in standby",
                    saturated + 1, (long long)SATURATION_MS / 1000, sleeper + 1);
}

/* ---- relief ---- */

/* docs/reference/shipped-policies.md: a relief overrides the cooldown, unless the VM has moved
 * within five minutes, or five times within a day. */
static bool keeps_cooldown(const struct sim *s, int vm)
{
    if (s->vm_moved_at[vm] != 0 && s->now - s->vm_moved_at[vm] < RELIEF_COOLDOWN_MS)
        return true;
    int n_moves = 0;
    FOR_EACH_PLAN (p, s->witness)
        for (const struct plan_item *i = p->items; i < p->items + p->body->n_moves; i++)
            n_moves +=
                text_is(i->move->uuid, s->uuids[vm]) && plan_item_state(i) == ALL_ACTION(SUCCEEDED);
    return n_moves >= RESTLESS_MOVES;
}

static bool may_leave(const struct sim *s, int vm, int host)
{
    const struct all_work work = {vm, "optimise", PRIORITY_RELIEF, NULL};
    if (!all_can_move_as(s, vm, work.class) || keeps_cooldown(s, vm) || is_held(s, vm, host))
        return false;
    return all_may_migrate(s, &work);
}

static bool can_relieve(const struct sim *s, int vm, int host)
{
    const struct all_work work = {vm, "optimise", PRIORITY_RELIEF, NULL};
    struct all_problem p;
    uint64_t group = ALL_BIT(vm);
    if (all_rules_select(s, vm) && all_read_problem(s, 0, &p))
        group = all_get_group(&p, &p.start, vm);
    if (get_hourly_allowance(s, work.class) < all_count_bits(group))
        return false;
    for (int member = 0; member < s->n_vms; member++) {
        if (!(group & ALL_BIT(member)))
            continue;
        if (!may_leave(s, member, host))
            return false;
    }
    for (int i = 0; i < s->n_hosts; i++) {
        if (i == host || all_is_remote(s, i) != all_is_remote(s, host))
            continue;
        if (group == ALL_BIT(vm) ? all_can_take(s, &work, i) : all_can_take_all(s, &work, group, i))
            return true;
    }
    return false;
}

/* A relief gives way to no plan that awaits approval or only optimises (docs/concepts/power.md).
 * The policy does measure the effect of an approved relief before it plans the next one. */
static bool precedes_relief(const struct sim *s, const struct plan *p, int host)
{
    bool is_approved = p->state != ALL_PLAN(PENDING_APPROVAL);
    for (const struct plan_move *m = p->body->moves; m < p->body->moves + p->body->n_moves; m++) {
        if (m->type == PLAN_WAKE)
            return true;
        if (m->type != PLAN_MIGRATE)
            continue;
        int source = sim_host_index(s, m->from);
        if (source == host || days_get_demand(s, source) >= SATURATED_MILLICORES)
            return true;
    }
    return is_approved && p->body->urgent;
}

/* Without CPU pressure, consolidation waits for two minutes (docs/reference/shipped-policies.md).
 */
static bool is_overloaded(const struct sim *s, int host, const char *policy)
{
    milli demand = days_get_demand(s, host);
    if (demand < DAYS_HOST_MILLICORES)
        return false;
    if (demand > PRESSED_MILLICORES || !text_is(policy, "consolidation"))
        return true;
    return s->now - s->all->hosts[host].unsaturated_at >= CONSOLIDATION_WAIT_MS;
}

static bool is_relief_due(const struct sim *s, int host)
{
    struct err err;
    const char *policy = s->days->names[0];
    if (!is_overloaded(s, host, policy) || !all_is_open(s, host))
        return false;
    if (library_check_policy_may_run_plan(state_library(s->witness), policy, "optimise", &err) < 0)
        return false;
    FOR_EACH_PLAN (p, s->witness)
        if (all_plan_is_open(p) && text_is(p->body->policy, policy) && precedes_relief(s, p, host))
            return false;
    for (int vm = 0; vm < s->n_vms; vm++)
        if (ha_running_on(s, vm) == host && can_relieve(s, vm, host))
            return true;
    return false;
}

static void check_relief(struct sim *s, int host)
{
    if (days_get_demand(s, host) < DAYS_HOST_MILLICORES)
        s->all->hosts[host].unsaturated_at = s->now;
    bool is_due = is_relief_due(s, host) && all_has_stable_leader(s);
    msec limit = SATURATION_MS + s->all->policy_delay;
    s->all->judged[P_RELIEF] |= is_due;
    if (all_watch(&s->all->hosts[host].relief_ms, is_due, ALL_STEP_MS, limit))
        all_require(s, P_RELIEF, false, "%s has been saturated for %lld s, and %s has no plan",
                    s->hosts[host].name, (long long)limit / 1000, s->days->names[0]);
}

void all_check_load(struct sim *s)
{
    for (int i = 0; s->all->has[WITH_POLICIES] && i < s->n_hosts; i++)
        check_relief(s, i);
    check_wake(s);
}
