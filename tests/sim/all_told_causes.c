/* all_told_causes.c - whether the cause that work names for its wait is true. */
#include "agent/core/ha/desired.h"
#include "agent/core/orders/tags.h"
#include "tests/sim/all_placement.h"
#include "tests/sim/all_told.h"

#define HOUR_MS (60 * ALL_MINUTE_MS)

typedef bool cause_check(const struct sim *s, const struct told_work *work,
                         const struct progress *progress);

#define FOR_EACH_ITEM(item, p)                                                                     \
    for (const struct plan_item *item = (p)->items; item < (p)->items + (p)->body->n_moves; item++)

static bool has_unwell_end(const struct sim *s, const struct plan_move *m)
{
    return !all_is_well(s, sim_host_index(s, m->from)) || !all_is_well(s, sim_host_index(s, m->to));
}

static bool has_ended_as(const struct sim *s, const struct plan_item *item,
                         Skein__ActionState state, msec period)
{
    return plan_item_state(item) == state &&
           all_wall(s) - (msec)item->report->ended_at_ms <= period;
}

static bool is_host_migrating(const struct sim *s, int host)
{
    for (const struct migration *m = s->migrations; m < s->migrations + s->n_vms; m++)
        if (m->active && (m->from == host || m->to == host))
            return true;
    return false;
}

/* ---- plans ---- */

static bool is_at_work(const struct sim *s, const struct told_work *work,
                       const struct progress *progress _unused_)
{
    for (const struct migration *m = s->migrations; m < s->migrations + s->n_vms; m++)
        if (m->active && work->plan == NULL && (m->from == work->host || m->to == work->host))
            return true;
    if (work->plan == NULL)
        return text_is(work->kind, "roll") && roll_count(state_roll(s->witness), ROLL_STAGE(WORKS));
    FOR_EACH_ITEM (item, work->plan) {
        const struct plan_move *m = item->move;
        if (!plan_item_live(item))
            continue;
        if (m->type != PLAN_MIGRATE || s->migrations[sim_vm_index(s, m->uuid)].active)
            return true;
    }
    return false;
}

static bool is_frozen(const struct sim *s, const struct told_work *work _unused_,
                      const struct progress *progress _unused_)
{
    return all_is_frozen(s);
}

static bool is_delayed_by_rule(const struct sim *s, const struct told_work *work,
                               const struct progress *progress _unused_)
{
    if (work->plan == NULL) {
        const struct roll_terms *terms = state_roll_terms(s->witness);
        return !window_open(terms->windows, terms->n_windows, all_wall(s));
    }
    for (int vm = 0; vm < s->n_vms; vm++)
        if (all_gates_delay(s, work->plan, vm))
            return true;
    return false;
}

/* docs/reference/health-codes.md, SKEIN_BREAKER_OPEN */
static bool is_breaker_open(const struct sim *s, const struct told_work *work,
                            const struct progress *progress _unused_)
{
    if (work->plan != NULL && list_has_word("user rollback recovery", ' ', work->plan->body->class))
        return false;
    return all_is_breaker_open(s, work->plan != NULL ? work->plan->body->class : "drain");
}

static bool exceeds_hourly_limit(const struct sim *s, const struct told_work *work,
                                 const struct progress *progress _unused_)
{
    return work->plan != NULL && all_exceeds_hourly_limit(s, work->plan);
}

static bool is_departure(const struct sim *s, int host, const char *uuid)
{
    const Skein__HostAdmin *order = admin_host(state_admin(s->witness), s->hosts[host].name);
    return order != NULL &&
           FIND_POINTER_BY_TEXT(order->departures, order->n_departures, uuid, uuid) != NULL;
}

/* Returns true if the plan involves the host, or a VM that is to return to it. */
static bool involves_host(const struct sim *s, const struct plan *p, int host)
{
    const char *name = s->hosts[host].name;
    FOR_EACH_ITEM (item, p) {
        const struct plan_move *m = item->move;
        if (text_is(m->from, name) || text_is(m->to, name))
            return true;
        if (!plan_move_is_power(m) && is_departure(s, host, m->uuid))
            return true;
    }
    return false;
}

/* All drains that await approval share one plan. A host that is woken ahead of any migrations may
 * serve every drain. */
static bool may_serve_every_drain(const struct plan *p)
{
    if (p->state == ALL_PLAN(PENDING_APPROVAL))
        return true;
    FOR_EACH_ITEM (item, p)
        if (item->move->type != PLAN_WAKE)
            return false;
    return true;
}

/* docs/concepts/plans.md, "Competing plans": work without a plan waits for plans of at least its
 * priority that involve its host. */
static bool has_rival_plan(const struct sim *s, const struct told_work *work, int host)
{
    bool is_restore = text_is(work->kind, "restore");
    enum all_priority own = is_restore ? PRIORITY_REQUEST : PRIORITY_PROTECT;
    FOR_EACH_PLAN (p, s->witness) {
        if (!all_plan_is_open(p) || all_get_priority(p->body) < own)
            continue;
        /* A host that boots for the start of stopped VMs may take those of any drain. */
        if (is_restore && text_is(p->body->class, "start") && p->body->has_wake)
            return true;
        if (host < 0)
            continue;
        if (!is_restore && text_is(p->body->class, "drain") && may_serve_every_drain(p))
            return true;
        if (involves_host(s, p, host))
            return true;
    }
    return false;
}

static bool shares_subject(const struct sim *s, const struct told_work *work,
                           const struct progress *progress)
{
    if (work->plan == NULL)
        return has_rival_plan(s, work, sim_host_index(s, progress->host));
    for (struct running_cursor at = {0}; state_next_running_item(s->witness, &at);) {
        if (at.plan == work->plan || plan_action_ended(plan_item_state(at.item)))
            continue;
        FOR_EACH_ITEM (item, work->plan)
            if (plan_move_same_subject(item->move, at.item->move))
                return true;
    }
    return false;
}

/* Permits pause for less than a minute, so that the vote of such a host can move. */
static bool has_endangered_voter(const struct sim *s)
{
    for (int host = 0; host < s->n_hosts; host++)
        if (all_is_voter(s, host) && (!all_is_well(s, host) || all_get_room(s, host)->rise > 0))
            return true;
    return false;
}

static bool has_reached_limit(const struct sim *s, const struct told_work *work,
                              const struct progress *progress)
{
    if (strstr(progress->message, "the replacement of a voter") != NULL)
        return has_endangered_voter(s);
    FOR_EACH_ITEM (item, work->plan) {
        if (item->move->step != plan_step(work->plan) || plan_action_ended(plan_item_state(item)))
            continue;
        if (all_has_reached_limit(s, work->plan, item->move))
            return true;
    }
    return false;
}

/* A fault of one of its hosts, or a failure, explains why an action does not get under way. */
static bool has_troubled_action(const struct sim *s, const struct told_work *work,
                                const struct progress *progress _unused_)
{
    FOR_EACH_ITEM (item, work->plan)
        if (!plan_action_ended(plan_item_state(item)) &&
            (has_unwell_end(s, item->move) || plan_item_returned(item)))
            return true;
    return false;
}

/* The source follows its migration until it hears from the destination, even if the leader has
 * given up. */
static bool is_unconcluded(const struct sim *s, const struct plan_item *item, const char *host)
{
    const struct plan_move *m = item->move;
    if (m->type == PLAN_WAKE)
        return plan_item_live(item) && item->report != NULL &&
               text_is(item->report->reporter, host);
    if (m->type != PLAN_MIGRATE || !text_is(m->from, host) || !has_unwell_end(s, m))
        return false;
    return plan_item_live(item) || plan_item_state(item) == ALL_ACTION(NEEDS_OPERATOR);
}

bool all_has_unconcluded_action(const struct sim *s, const char *host)
{
    FOR_EACH_PLAN (p, s->witness)
        FOR_EACH_ITEM (item, p)
            if (is_unconcluded(s, item, host))
                return true;
    return false;
}

/* docs/concepts/power.md, "When hosts stay up": a standby waits for the host's own actions. The
 * hosts also enforce the limits on concurrent migrations, even after the leader's permit. */
static bool is_source_hindered(const struct sim *s, const struct told_work *work,
                               const struct progress *progress)
{
    FOR_EACH_ITEM (item, work->plan)
        if (item->move->type == PLAN_STANDBY && all_has_unconcluded_action(s, item->move->to))
            return true;
    return has_reached_limit(s, work, progress) || has_troubled_action(s, work, progress);
}

static bool is_used_by_other_plan(const struct sim *s, const struct plan *own, const char *host)
{
    FOR_EACH_PLAN (p, s->witness) {
        if (p == own || !all_plan_is_open(p))
            continue;
        FOR_EACH_ITEM (item, p)
            if (text_is(item->move->from, host) || text_is(item->move->to, host))
                return true;
    }
    return false;
}

/* Counts the other VMs for which open plans reserve memory on the move's destination. */
static int count_planned_arrivals(const struct sim *s, const struct plan_move *m)
{
    int n = 0;
    FOR_EACH_PLAN (p, s->witness)
        FOR_EACH_ITEM (item, p)
            n += all_plan_is_open(p) && item->move->type == PLAN_MIGRATE &&
                 text_is(item->move->to, m->to) && !plan_action_ended(plan_item_state(item));
    return n;
}

static bool is_forbidden(const struct sim *s, const struct plan_move *m)
{
    int vm = sim_vm_index(s, m->uuid), to = sim_host_index(s, m->to);
    if (s->all->vms[vm].is_deleted)
        return true;
    if (m->type == PLAN_START &&
        all_count_vms(s, to) + count_planned_arrivals(s, m) >= ALL_VMS_PER_HOST)
        return true;
    if (m->type != PLAN_MIGRATE && m->type != PLAN_START)
        return false;
    return !all_rules_allow(s, vm, to) || !all_room_is_cool(all_get_room(s, to));
}

/* docs/concepts/validation.md, "What happens to a refused action": it is not cancelled while its
 * destination has other migrations. */
static bool has_forbidden_action(const struct sim *s, const struct plan *p)
{
    FOR_EACH_ITEM (item, p) {
        const struct plan_move *m = item->move;
        if (plan_move_is_power(m) || plan_item_state(item) != ALL_ACTION(PENDING))
            continue;
        if (is_host_migrating(s, sim_host_index(s, m->to)) && is_forbidden(s, m))
            return true;
    }
    return false;
}

/* A voter stays up until the other voters have reported that they can wake it. */
static bool awaits_waker(const struct sim *s, const struct plan_move *m, const char *message)
{
    if (m->type != PLAN_STANDBY || !all_is_voter(s, sim_host_index(s, m->to)))
        return false;
    for (int host = 0; host < s->n_hosts; host++) {
        _cleanup_(freep) char *cause = xasprintf("%s has not reported", s->hosts[host].name);
        if (all_is_voter(s, host) && !all_is_well(s, host) && strstr(message, cause) != NULL)
            return true;
    }
    return false;
}

/* A guest may still obey the cluster's shutdown, and the start then starts it again. Check P8
 * limits how long that takes. */
static bool awaits_cluster_start(const struct sim *s, const struct plan_move *m,
                                 const char *message)
{
    return plan_move_stops(m) && s->all->vms[sim_vm_index(s, m->uuid)].is_parked &&
           strstr(message, "cluster start") != NULL;
}

/* A standby or a wake-up also waits for the other plans that use its host. */
static bool has_unsafe_action(const struct sim *s, const struct told_work *work,
                              const struct progress *progress)
{
    FOR_EACH_ITEM (item, work->plan) {
        if (plan_move_is_power(item->move) && is_used_by_other_plan(s, work->plan, item->move->to))
            return true;
        if (awaits_waker(s, item->move, progress->message))
            return true;
        if (awaits_cluster_start(s, item->move, progress->message))
            return true;
    }
    return has_forbidden_action(s, work->plan) || has_troubled_action(s, work, progress);
}

static bool lacks_approval(const struct sim *s _unused_, const struct told_work *work,
                           const struct progress *progress _unused_)
{
    return plan_state_waits(work->plan->state);
}

static bool is_paused(const struct sim *s, const struct told_work *work,
                      const struct progress *progress _unused_)
{
    if (work->plan == NULL)
        return state_roll(s->witness)->state == ROLL_STATE(PAUSED);
    return work->plan->state == ALL_PLAN(PAUSED);
}

/* ---- hosts and VMs ---- */

static bool is_host_unwell(const struct sim *s, const struct told_work *work _unused_,
                           const struct progress *progress)
{
    int host = sim_host_index(s, progress->host);
    /* A host that has announced its standby stops reporting, even if it then fails to sleep. */
    for (struct running_cursor at = {0}; state_next_running_item(s->witness, &at);)
        if (plan_move_is_power(at.item->move) && plan_item_live(at.item) &&
            text_is(at.item->move->to, progress->host))
            return true;
    return host >= 0 && !all_is_well(s, host);
}

static bool has_guest_without_vlan(const struct sim *s, const struct told_work *work _unused_,
                                   const struct progress *progress _unused_)
{
    for (int vm = 0; vm < s->n_vms; vm++) {
        int host = ha_running_on(s, vm);
        if (host >= 0 && s->all->vms[vm].has_address && s->all->hosts[host].lacks_vlan)
            return true;
    }
    return false;
}

bool all_may_be_held(const struct sim *s, int vm)
{
    /* docs/concepts/policies.md: a VM that a user has migrated stays for an hour. */
    FOR_EACH_PLAN (p, s->witness) {
        if (!text_is(p->body->class, "user"))
            continue;
        FOR_EACH_ITEM (item, p)
            if (item->move->type == PLAN_MIGRATE && text_is(item->move->uuid, s->uuids[vm]) &&
                has_ended_as(s, item, ALL_ACTION(SUCCEEDED), HOUR_MS + ALL_NOTICED_MS))
                return true;
    }
    return admin_hold(state_admin(s->witness), s->uuids[vm], all_wall(s) - ALL_STEP_MS) != NULL;
}

/* docs/how-to/write-policies.md: a return costs a VM no point of a prefer hook. */
static bool is_on_preferred_host(const struct sim *s, int vm)
{
    const char *home = tags_get(state_settings(s->witness), TAG_VM, s->uuids[vm], "home");
    int host = ha_running_on(s, vm);
    return s->all->has[WITH_API_2] && host >= 0 && text_is(home, s->hosts[host].name);
}

static bool can_return(const struct sim *s, int vm, int host)
{
    const struct all_work work = {vm, "restore", PRIORITY_REQUEST, NULL};
    if (!is_departure(s, host, s->uuids[vm]) || all_may_be_held(s, vm))
        return false;
    if (is_on_preferred_host(s, vm))
        return false;
    return all_can_move_as(s, vm, work.class) && all_may_migrate(s, &work) &&
           all_is_remote(s, host) == all_is_remote(s, ha_running_on(s, vm)) &&
           all_can_take(s, &work, host);
}

static bool can_leave(const struct sim *s, int vm, int host)
{
    const struct all_work work = {vm, "drain", PRIORITY_PROTECT, NULL};
    return ha_running_on(s, vm) == host && all_can_move(s, vm) && all_may_migrate(s, &work) &&
           all_has_destination(s, &work, host);
}

static bool has_paused_copy(const struct sim *s, int host)
{
    for (int vm = 0; vm < s->n_vms; vm++)
        if (s->doms[host][vm].paused_by_user && ha_running_on(s, vm) >= 0)
            return true;
    return false;
}

static bool can_no_vm_move(const struct sim *s, const struct told_work *work,
                           const struct progress *progress)
{
    int host = sim_host_index(s, progress->host);
    bool is_restore = text_is(work->kind, "restore");
    if (!is_restore && all_roll_may_lack_reserve(s, host))
        return all_count_vms(s, host) > 0;
    for (int vm = 0; vm < s->n_vms; vm++)
        if (is_restore ? can_return(s, vm, host) : can_leave(s, vm, host))
            return false;
    return is_restore || all_count_vms(s, host) > 0 || has_paused_copy(s, host);
}

/* docs/reference/health-codes.md, SKEIN_BACKING_OFF */
static bool has_vm_in_backoff(const struct sim *s, const struct told_work *work _unused_,
                              const struct progress *progress)
{
    for (int vm = 0; vm < s->n_vms; vm++) {
        const struct all_work drain = {vm, "drain", PRIORITY_PROTECT, NULL};
        bool is_on_host = ha_running_on(s, vm) == sim_host_index(s, progress->host);
        if (is_on_host && all_is_backing_off(s, &drain))
            return true;
    }
    return false;
}

static bool is_stopped_vm_down(const struct sim *s, const struct told_work *work _unused_,
                               const struct progress *progress _unused_)
{
    for (int vm = 0; vm < s->n_vms; vm++)
        if (s->all->vms[vm].drain_stop != DRAIN_STOP_NONE && ha_running_on(s, vm) < 0)
            return true;
    return false;
}

static bool is_drain_policy_off(const struct sim *s, const struct told_work *work _unused_,
                                const struct progress *progress _unused_)
{
    const Skein__PolicyRecord *record = library_find(state_library(s->witness), ADMIN_DRAIN_POLICY);
    return record != NULL && record->switched_to != NULL;
}

/* ---- the whole cluster ---- */

static bool has_crashed_domain(const struct sim *s, int vm)
{
    for (int host = 0; host < s->n_hosts; host++)
        if (s->doms[host][vm].present && s->doms[host][vm].state == SKEIN__VM_STATE__VM_CRASHED)
            return true;
    return false;
}

static bool has_lagging_guest(const struct sim *s, const struct told_work *work,
                              const struct progress *progress _unused_)
{
    bool should_run = text_is(work->kind, "start");
    for (int vm = 0; vm < s->n_vms; vm++) {
        int host = ha_running_on(s, vm);
        if (s->all->vms[vm].is_deleted)
            continue;
        if (should_run && has_crashed_domain(s, vm)) /* a shutdown must not wait for it */
            return true;
        if ((host >= 0) != should_run || (host >= 0 && !all_is_well(s, host)))
            return true;
        /* A start waits for the guests that were asked to shut down, and may still do so. */
        const Skein__VmRecord *record = ha_vm(state_ha(s->witness), s->uuids[vm]);
        if (should_run && record != NULL && desired_get_turn(record) == CLUSTER_TURN(STOP))
            return true;
    }
    return false;
}

static bool has_no_next_host(const struct sim *s, const struct told_work *work _unused_,
                             const struct progress *progress _unused_)
{
    return all_roll_is_hindered(s);
}

static bool is_being_updated(const struct sim *s, const struct told_work *work,
                             const struct progress *progress _unused_)
{
    const Skein__RollHost *h = roll_host(state_roll(s->witness), s->hosts[work->host].name);
    return h != NULL && h->stage == ROLL_STAGE(WORKS);
}

/* all_is_true_roll_stop() has judged the reason. */
static bool is_roll_stopped(const struct sim *s, const struct told_work *work _unused_,
                            const struct progress *progress _unused_)
{
    return state_roll(s->witness)->state == ROLL_STATE(STOPPED);
}

/* The leader waits for a source's report before it decides the outcome of an action itself. */
static bool is_report_awaited(const struct sim *s, const struct told_work *work,
                              const struct progress *progress)
{
    for (struct running_cursor at = {0}; state_next_running_item(s->witness, &at);)
        if (at.plan == work->plan && plan_item_state(at.item) == ALL_ACTION(UNKNOWN))
            return true;
    return is_host_unwell(s, work, progress);
}

/* The other codes, such as "planning" and "starting", name no cause. */
static cause_check *const checks[PROGRESS_CODE_COUNT] = {
    [PROGRESS_RUNNING] = is_at_work,
    [PROGRESS_UPDATING] = is_being_updated,
    [PROGRESS_FROZEN] = is_frozen,
    [PROGRESS_WINDOW] = is_delayed_by_rule,
    [PROGRESS_CANARY] = is_delayed_by_rule,
    [PROGRESS_BREAKER] = is_breaker_open,
    [PROGRESS_HOURLY_LIMIT] = exceeds_hourly_limit,
    [PROGRESS_CLAIMED] = shares_subject,
    [PROGRESS_CONCURRENCY] = has_reached_limit,
    [PROGRESS_VALIDATION] = has_unsafe_action,
    [PROGRESS_SOURCE] = is_source_hindered,
    [PROGRESS_RETRY] = has_troubled_action,
    [PROGRESS_APPROVAL] = lacks_approval,
    [PROGRESS_PAUSED] = is_paused,
    [PROGRESS_HOST_AWAY] = is_host_unwell,
    [PROGRESS_HOST_SILENT] = is_host_unwell,
    [PROGRESS_BOOTING] = is_host_unwell,
    [PROGRESS_UNCONFIRMED] = is_report_awaited,
    [PROGRESS_VOTER_WAKING] = is_host_unwell,
    [PROGRESS_GUEST_SILENT] = has_guest_without_vlan,
    [PROGRESS_UNMOVABLE] = can_no_vm_move,
    [PROGRESS_BACK_OFF] = has_vm_in_backoff,
    [PROGRESS_START_FAILED] = is_stopped_vm_down,
    [PROGRESS_PLANNING_FAILED] = is_drain_policy_off,
    [PROGRESS_GUESTS] = has_lagging_guest,
    [PROGRESS_NO_NEXT_HOST] = has_no_next_host,
    [PROGRESS_ROLL_STOPPED] = is_roll_stopped,
};

bool all_is_true_cause(const struct sim *s, const struct told_work *work,
                       const struct progress *progress)
{
    return checks[progress->code] != NULL && checks[progress->code](s, work, progress);
}
