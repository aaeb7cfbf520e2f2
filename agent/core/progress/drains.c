#include "agent/core/progress/drains.h"

#include "agent/core/arbiter/scopes.h"
#include "agent/core/fleet/occupancy.h"
#include "agent/core/fleet/remembered.h"
#include "agent/core/fleet/second_copy.h"
#include "agent/core/model/silent_moves.h"
#include "agent/core/needs/drains.h"
#include "agent/core/planning/sleeping_voter.h"
#include "agent/core/planning/voter_seats.h"
#include "agent/core/progress/arrivals.h"
#include "agent/core/state/backoff.h"
#include "agent/core/state/hosts.h"
#include "agent/core/storage/unwanted_copies.h"
#include "proto/json_read.h"
#include "proto/refusals.h"

/* ---- plans ---- */

static bool has_live_action(const struct plan *p, const char *host)
{
    for (const struct plan_item *i = p->items; i < p->items + p->body->n_moves; i++)
        if (plan_item_live(i) && (text_is(i->move->from, host) || text_is(i->move->to, host)))
            return true;
    return false;
}

static bool has_open_departure(const struct plan *p, const char *host)
{
    for (const struct plan_item *i = p->items; i < p->items + p->body->n_moves; i++)
        if (!plan_action_ended(plan_item_state(i)) && text_is(i->move->from, host))
            return true;
    return false;
}

/* Returns true if the plan keeps even an empty host busy. The drain's last plan counts until it
 * ends, so that its report is complete when the drain succeeds. */
static bool is_at_work(const struct plan *p, const char *host)
{
    if (!plan_state_running(p->state))
        return false;
    if (work_kind_of(p->body) == WORK_DRAIN && plan_step(p) == p->body->n_steps)
        return FIND_BY_TEXT(p->body->moves, p->body->n_moves, from, host) != NULL;
    return has_live_action(p, host);
}

/* The drain takes the VMs of less urgent work, but leaves those of an evacuation alone. */
static const struct plan *find_evacuation(const struct state *state, const char *host)
{
    FOR_EACH_PLAN (p, state) {
        bool goes_first = work_of(p->body)->priority <= work_get(WORK_DRAIN)->priority;
        if (goes_first && p->state == SKEIN__PLAN_STATE__PLAN_ONGOING &&
            has_open_departure(p, host))
            return p;
    }
    return NULL;
}

/* Returns false if the drain waits for no plan. */
static bool describe_plans(const struct progress_context *c, const char *host, bool has_vms,
                           struct progress *ret)
{
    bool found = false, found_own = false;
    FOR_EACH_PLAN (p, c->state) {
        bool is_awaited = has_vms && needs_drain_waits_for_plan(c->needs, c->state, host, p);
        if (!is_awaited && !is_at_work(p, host))
            continue;
        /* Other work on the host must not hide that the drain's own plan needs an approval. */
        bool is_own = is_awaited || work_kind_of(p->body) == WORK_DRAIN;
        if (found_own && !is_own)
            continue;
        struct progress of_plan;
        progress_of_plan(c, p, &of_plan);
        if (!found || is_own != found_own || progress_precedes(&of_plan, ret))
            *ret = of_plan;
        found = true;
        found_own = is_own;
    }
    const struct plan *evacuation = has_vms && !found ? find_evacuation(c->state, host) : NULL;
    if (evacuation != NULL)
        progress_of_plan(c, evacuation, ret);
    return found || evacuation != NULL;
}

/* ---- VMs without a plan ---- */

/* Returns the code for a VM that the planner has refused for this reason. */
static enum progress_code get_refusal_code(const json_t *refusal)
{
    static const struct {
        enum fit_code refusal;
        enum progress_code code;
    } passing[] = {
        {FIT_IN_FLIGHT, PROGRESS_RUNNING},
        {FIT_BACKUP, PROGRESS_BACKUP},
        {FIT_BACK_OFF, PROGRESS_BACK_OFF},
        {FIT_MOVES_PER_HOUR, PROGRESS_HOURLY_LIMIT},
    };

    for (size_t i = 0; i < ARRAY_SIZE(passing); i++)
        if (json_path_equals(refusal, "code", fit_code_name(passing[i].refusal)))
            return passing[i].code;
    return PROGRESS_UNMOVABLE;
}

static bool may_stay(const Skein__HostAdmin *order, const Skein__VmDetail *vm)
{
    const char *own = admin_fallback_of(order, vm->uuid);
    return text_is(own != NULL ? own : order->fallback, "skip");
}

/* Returns false unless the plan of another drain keeps the policy from planning this one. */
static bool describe_occupant(const struct progress_context *c, const char *host,
                              struct progress *ret)
{
    const struct arbiter a = planning_get_arbiter(c->planning, c->s, c->view, c->state);
    const struct plan *p = scopes_find_plan_occupying_policy(&a, a.drain_policy);
    if (p != NULL)
        progress_behind_plan(c, "drain", host, p, ret);
    return p != NULL;
}

static void describe_planning(const struct progress_context *c, const Skein__HostAdmin *order,
                              const struct progress_names *vms, struct progress *ret)
{
    const struct evaluator *e = planning_get_drain_policy_evaluator(c->planning);
    const char *host = order->host, *obstacle = needs_get_stop_reason(c->needs);
    bool has_answered = e->q.at >= (msec)order->since_ms && e->q.outcome != NULL;
    struct err off;
    if (library_check_policy_may_run_plan(state_library(c->state), e->policy, "drain", &off) < 0) {
        progress_set(ret, PROGRESS_PLANNING_FAILED, host, "%s", off.msg);
        return;
    }
    /* A single failure may be a lost worker, which the next evaluation replaces. */
    if (has_answered && e->q.failures > 1) {
        progress_set(ret, PROGRESS_PLANNING_FAILED, host, "policy %s fails: %s", e->policy,
                     e->q.outcome);
        return;
    }
    if (describe_occupant(c, host, ret))
        return;
    if (has_answered && c->needs->drains.is_postponed) {
        progress_set(ret, PROGRESS_CLAIMED, host, "the drain of %s waits: %s", host, e->q.outcome);
        return;
    }
    /* The policy has one waiting plan at a time, and that one has nothing for this host. */
    const struct plan *waiting = scopes_find_waiting_plan(c->state, e->policy);
    if (has_answered && waiting != NULL) {
        progress_behind_plan(c, "drain", host, waiting, ret);
        return;
    }
    if (obstacle == NULL && has_answered && c->needs->drains.refused == NULL)
        obstacle = e->q.outcome; /* such as the limit on open plans */
    progress_set(ret, PROGRESS_PLANNING, host, "%s must still leave %s; planning%s%s", vms->text,
                 host, obstacle != NULL ? ": " : "", or_empty(obstacle));
}

struct remaining_vms {
    struct progress_names unplanned, refused, skipped;
    const Skein__VmDetail *vm;           /* the refused VM that decides the code */
    const json_t *refusal;               /* of that VM */
    const struct view_host *second_host; /* another host on which that VM is active, or NULL */
};

static void sort_remaining_vms(const struct progress_context *c, const Skein__HostAdmin *order,
                               struct remaining_vms *ret)
{
    const struct view_host *host = view_find(c->view, order->host);
    for (size_t i = 0; i < host->n_vms; i++) {
        const Skein__VmDetail *vm = host->vms[i];
        if (!needs_drain_must_move(vm))
            continue;
        const json_t *refusal = needs_drain_find_refusal(c->needs, order, vm);
        if (refusal == NULL) {
            progress_add_name(&ret->unplanned, vm->name);
        } else if (may_stay(order, vm) && get_refusal_code(refusal) != PROGRESS_RUNNING) {
            progress_add_name(&ret->skipped, vm->name);
        } else {
            progress_add_name(&ret->refused, vm->name);
            /* The drain is not blocked while one of its VMs can still leave by itself. */
            if (ret->refusal == NULL ||
                get_refusal_code(refusal) < get_refusal_code(ret->refusal)) {
                ret->vm = vm;
                ret->refusal = refusal;
                ret->second_host = second_copy_find_host(host, vm->uuid);
            }
        }
    }
}

/* The planner sees only one copy of a VM, so its refusal says nothing about the other copy. */
static void describe_second_copy(const char *host, const struct remaining_vms *vms,
                                 struct progress *ret)
{
    progress_set(ret, PROGRESS_UNMOVABLE, host,
                 "%s must still leave %s, but %s is active on both %s and %s", vms->refused.text,
                 host, vms->vm->name, host, vms->second_host->name);
    ret->remedy = "keep HOST on, find out which copy is current, and stop the other copy with "
                  "virsh destroy";
}

/* Returns the open plan that the refusal names, or NULL. */
static const struct plan *find_claiming_plan(const struct state *state, const char *reason)
{
    FOR_EACH_PLAN_NEWEST_FIRST (p, state)
        if (!plan_state_ended(p->state) && strstr(reason, p->body->id) != NULL)
            return p;
    return NULL;
}

static void describe_refusal(const struct progress_context *c, const char *host,
                             const struct remaining_vms *vms, struct progress *ret)
{
    enum progress_code code = get_refusal_code(vms->refusal);
    const char *reason = text_of(vms->refusal, "message");
    const struct plan *claimant =
        code == PROGRESS_RUNNING ? find_claiming_plan(c->state, reason) : NULL;
    if (claimant != NULL)
        progress_behind_plan(c, "drain", host, claimant, ret);
    else if (code == PROGRESS_RUNNING)
        progress_set(ret, code, host, "%s is migrating outside this drain", vms->vm->name);
    else if (vms->refused.n == 1)
        progress_set(ret, code, host, "1 VM cannot move for now: %s (%s)", vms->vm->name, reason);
    else
        progress_set(ret, code, host, "%zu VMs cannot move for now: %s (%s: %s)", vms->refused.n,
                     vms->refused.text, vms->vm->name, reason);
}

/* For a current host that has listed active VMs. */
static void describe_remaining_vms(const struct progress_context *c, const Skein__HostAdmin *order,
                                   size_t n_counted, struct progress *ret)
{
    struct remaining_vms vms = {0};
    const char *host = order->host;
    sort_remaining_vms(c, order, &vms);
    if (vms.unplanned.n > 0)
        describe_planning(c, order, &vms.unplanned, ret);
    else if (vms.second_host != NULL)
        describe_second_copy(host, &vms, ret);
    else if (vms.refusal != NULL)
        describe_refusal(c, host, &vms, ret);
    else if (n_counted > vms.skipped.n ||
             !occupancy_has_report_since(view_find(c->view, host), c->s, (msec)order->since_ms))
        progress_set(ret, PROGRESS_UNCONFIRMED, host, "%s has not confirmed its VMs yet", host);
    else
        progress_set(ret, PROGRESS_SKIPPED, host, "%s is drained, except for the skipped %s: %s",
                     host, vms.skipped.n == 1 ? "VM" : "VMs", vms.skipped.text);
}

/* ---- the judgement ---- */

static size_t count_listed_vms(const struct view_host *host)
{
    size_t n = 0;
    for (size_t i = 0; host != NULL && i < host->n_vms; i++)
        n += needs_drain_must_move(host->vms[i]);
    return n;
}

static bool is_off(const struct progress_context *c, const char *host)
{
    enum host_condition condition = progress_judge_host(c, host);
    return condition == CONDITION_OFF || condition == CONDITION_ASLEEP;
}

static void describe_empty_host(const struct progress_context *c, const Skein__HostAdmin *order,
                                struct progress *ret)
{
    const char *name = order->host;
    const struct view_host *host = view_find(c->view, name);
    enum host_condition condition = progress_judge_host(c, name);
    if (is_off(c, name) || occupancy_has_report_since(host, c->s, (msec)order->since_ms))
        progress_set(ret, PROGRESS_DONE, name, "%s is drained", name);
    else if (condition == CONDITION_CURRENT || condition == CONDITION_UNREPORTED)
        progress_set(ret, PROGRESS_UNCONFIRMED, name, "%s has not confirmed yet that it is empty",
                     name);
    else /* only in maintenance, where users stop the daemons */
        progress_set(ret, PROGRESS_ASSUMED, name, "%s is in maintenance and %s; it had no VMs",
                     name, reports_describe(condition));
}

static void describe_silent_host(const struct progress_context *c, const char *host,
                                 size_t n_listed, struct progress *ret)
{
    const char *condition = reports_describe(progress_judge_host(c, host));
    size_t n = MAX(n_listed, remembered_count_running(state_ha(c->state), host));
    if (n == 0)
        progress_set(ret, PROGRESS_HOST_SILENT, host, "VMs may still be running on %s, which %s",
                     host, condition);
    else
        progress_set(ret, PROGRESS_HOST_SILENT, host,
                     "VMs may still be running on %s, which %s; it last had %zu VM%s left", host,
                     condition, n, n == 1 ? "" : "s");
}

/* For a host that no plan involves. */
static void describe_vms(const struct progress_context *c, const Skein__HostAdmin *order,
                         size_t n_listed, struct progress *ret)
{
    const char *name = order->host;
    size_t n_counted = occupancy_count_vms(c->view, c->state, c->s, name);
    if (n_counted == 0 && n_listed == 0) {
        describe_empty_host(c, order, ret);
    } else if (progress_check_host(c, name, ret)) {
        if (ret->code == PROGRESS_HOST_SILENT)
            describe_silent_host(c, name, n_listed, ret);
    } else if (n_listed > 0) {
        describe_remaining_vms(c, order, n_counted, ret);
    } else {
        progress_set(ret, PROGRESS_UNCONFIRMED, name, "%s has not confirmed yet that it is empty",
                     name);
    }
}

/* Returns false if no VM is on its way to the host. */
static bool describe_arrivals(const struct progress_context *c, const char *host, size_t n_listed,
                              struct progress *ret)
{
    _cleanup_json_ json_t *arrivals = arrivals_list(c->s, c->view, c->state, host);
    struct progress_names vms = {0};
    JSON_EACH (vm, arrivals)
        progress_add_name(&vms, text_of(vm, "vm"));
    if (vms.n == 0)
        return false;
    /* The VMs may have arrived long ago, and only the host's hypervisor can confirm that. */
    const struct view_host *destination = view_find(c->view, host);
    if (destination != NULL && reports_hypervisor_is_down(destination, c->s))
        return progress_check_host(c, host, ret);
    size_t n = n_listed + vms.n;
    progress_set(ret, PROGRESS_RUNNING, host, "%zu VM%s left, %zu still arriving on %s: %s", n,
                 n == 1 ? "" : "s", vms.n, host, vms.text);
    return true;
}

/* Leaves `ret` unchanged unless the script of a rolling update may be running on the host. */
static void describe_update(const struct progress_context *c, const char *host,
                            struct progress *ret)
{
    const Skein__RollHost *h = roll_host(state_roll(c->state), host);
    if (h == NULL || h->stage != ROLL_STAGE(WORKS))
        return;
    /* A removed host counts as off, but a removal stops only its agent. */
    if (is_off(c, host) && !state_host_is_removed(c->state, host))
        return;
    if (h->repeats) /* the script has ended with an error */
        return;
    if (!h->failed) {
        progress_set(ret, PROGRESS_UPDATING, host, "%s is empty, but is being updated", host);
        return;
    }
    /* A stopped update no longer asks the host about its script. */
    progress_set(ret, PROGRESS_ROLL_STOPPED, host,
                 "%s is empty, but the script of a stopped rolling update may still be running",
                 host);
    ret->remedy = "check on HOST that the script has ended, and run: skein roll resume --skip";
}

/* A move can leave a copy on either host, which reports it only after the move's end. */
static msec find_last_move(const struct state *state, const char *host)
{
    msec last = 0;
    FOR_EACH_PLAN (p, state)
        for (const struct plan_move *m = p->body->moves; m < p->body->moves + p->body->n_moves; m++)
            if (!plan_move_is_power(m) && (text_is(m->from, host) || text_is(m->to, host)))
                last = MAX(last, p->changed_at);
    return last;
}

static bool has_confirmed_no_copies(const struct progress_context *c, const Skein__HostAdmin *order)
{
    const struct view_host *host = view_find(c->view, order->host);
    if (host == NULL || !unwanted_copies_host_has_none(host->capability))
        return false;
    msec since = MAX((msec)order->since_ms, find_last_move(c->state, order->host));
    return occupancy_has_report_since(host, c->s, since);
}

/* Returns false unless the drain deletes the host's kept copies, and some may remain. */
static bool describe_kept_copies(const struct progress_context *c, const char *name,
                                 struct progress *ret)
{
    const Skein__HostAdmin *order = admin_host(state_admin(c->state), name);
    if (!unwanted_copies_drain_deletes_all(order) || has_confirmed_no_copies(c, order))
        return false;
    const struct view_host *host = view_find(c->view, name);
    _cleanup_(freep) char *pool =
        unwanted_copies_find_unreadable_pool(host != NULL ? host->capability : NULL);
    enum host_condition condition = progress_judge_host(c, name);
    if (is_off(c, name) || condition == CONDITION_UNREACHABLE)
        progress_set(ret, PROGRESS_COPIES_UNKNOWN, name,
                     "kept copies of guests' disks may remain on %s, which %s", name,
                     reports_describe(condition));
    else if (pool != NULL)
        progress_set(ret, PROGRESS_COPIES_UNKNOWN, name,
                     "kept copies of guests' disks may remain on %s, which cannot read its pool %s",
                     name, pool);
    else
        progress_set(ret, PROGRESS_UNCONFIRMED, name,
                     "%s has not confirmed yet that it has deleted its kept copies", name);
    return true;
}

void progress_of_drain(const struct progress_context *c, const char *host, struct progress *ret)
{
    const struct admin *admin = state_admin(c->state);
    if (!admin_drains(admin, host)) {
        progress_set(ret, PROGRESS_NOT_ORDERED, host,
                     "the drain was stopped, or was never started: %s is %s", host,
                     admin_state_name(admin_host_state(admin, host)));
        ret->remedy = "run: skein drain --list";
        return;
    }
    /* The last list of a host that is known to be off shows VMs that no longer run there. */
    size_t n_listed = is_off(c, host) ? 0 : count_listed_vms(view_find(c->view, host));
    if (describe_plans(c, host, n_listed > 0, ret)) {
        if (n_listed == 0 && ret->code == PROGRESS_RUNNING)
            describe_arrivals(c, host, 0, ret); /* the plan is not the drain's */
        return;
    }

    describe_vms(c, admin_host(admin, host), n_listed, ret);
    /* The last report of a silent host can show an arrival forever. */
    if (ret->code != PROGRESS_HOST_SILENT)
        describe_arrivals(c, host, n_listed, ret);
    if (progress_get_state(ret) != PROGRESS_STATE_SUCCEEDED)
        return;
    if (describe_kept_copies(c, host, ret))
        return;
    const Skein__VmDetail *silent =
        silent_moves_find_due_guest(c->view, c->state, host, c->s->now.wall);
    const char *voter = progress_find_awaited_voter(c, host);
    if (silent != NULL)
        progress_set(ret, PROGRESS_GUEST_SILENT, host,
                     "VM %s has not answered since it left %s, and returns unless it answers",
                     silent->name, host);
    else if (voter != NULL)
        progress_set(ret, PROGRESS_VOTER_WAKING, voter,
                     "the quorum needs %s until the voter %s has woken from standby", host, voter);
    else
        describe_update(c, host, ret);
}

/* ---- voters ---- */

/* A plan whose wake-up has not begun, such as a paused one, can outlast the host's return. */
static bool is_being_woken(const struct progress_context *c, const char *host)
{
    const struct plan *wake = state_find_wake_plan(c->state, host);
    if (wake == NULL || !plan_state_running(wake->state))
        return false;
    if (!reports_is_awake(view_find(c->view, host), c->s, REPORTS_ANY_TIME))
        return true;
    for (struct running_cursor at = {0}; state_next_running_item(c->state, &at);)
        if (plan_move_is_power(at.item->move) && text_is(at.item->move->to, host) &&
            plan_item_live(at.item))
            return true;
    return false;
}

const char *progress_find_awaited_voter(const struct progress_context *c, const char *host)
{
    const struct node_conf *conf = c->s->conf;
    if (!step_votes(conf, host))
        return NULL;
    const char *sleeper = sleeping_voter_find_expected(c->s, c->view, c->state);
    if (sleeper != NULL && !text_is(sleeper, host))
        return sleeper;
    /* The agent of a booting voter reports before the wake-up has succeeded. */
    for (size_t i = 0; i < conf->n_voters; i++) {
        if (!text_is(conf->voters[i], host) && is_being_woken(c, conf->voters[i]))
            return conf->voters[i];
    }
    return NULL;
}

/* ---- warnings ---- */

/* A drain takes no voter away, so it succeeds even if skein host maintenance would be refused. One
 * or two voters hand their vote over only then. */
static void add_quorum_warnings(const struct progress_context *c, const char *host, json_t *list)
{
    if (c->s->conf->n_voters <= 2 || !step_votes(c->s->conf, host))
        return;
    _cleanup_(departures_done) struct departures d = departures_open(c->s, c->view, c->state);
    const struct seat_change change = {
        .leaving = &host, .n_leaving = 1, .drained_voters_leave = true};
    if (quorum_judge(voter_seats_count(&d, &change)) != QUORUM_LOST)
        return;
    const char *sleeper = sleeping_voter_find(c->s, c->view, c->state);
    bool stays_asleep = sleeper != NULL && progress_find_awaited_voter(c, host) == NULL;
    if (stays_asleep && !text_is(sleeper, host)) {
        progress_add_warning(list, PROGRESS_WARNING_VOTER_ASLEEP, sleeper,
                             "the voter %s is in standby and is not being woken, so the cluster "
                             "may lose its quorum without %s",
                             sleeper, host);
        return;
    }
    progress_add_warning(list, PROGRESS_WARNING_QUORUM, host,
                         "too many other voters are drained or down, so the cluster may lose its "
                         "quorum without %s",
                         host);
}

void progress_add_drain_warnings(const struct progress_context *c, const char *host, json_t *list)
{
    enum host_condition condition = progress_judge_host(c, host);
    if (condition == CONDITION_UNREACHABLE || condition == CONDITION_HYPERVISOR_SILENT)
        progress_add_warning(list, PROGRESS_WARNING_HOST_SILENT, host,
                             "%s %s, so Skein cannot see VMs that have started since its last "
                             "report",
                             host, reports_describe(condition));
    add_quorum_warnings(c, host, list);
}

void progress_add_preview_warnings(const struct progress_context *c, const char *host, json_t *list)
{
    const struct admin *admin = state_admin(c->state);
    progress_add_drain_warnings(c, host, list);
    if (state_drain_keeps_maintenance(c->state, host))
        return;
    if (admin_host_state(admin, host) == SKEIN__HOST_STATE__HOST_MAINTENANCE)
        progress_add_warning(
            list, PROGRESS_WARNING_MAINTENANCE, host,
            "the drain ends the maintenance of %s, so Skein raises an alarm if the "
            "host goes down",
            host);
    const char *voter = progress_find_awaited_voter(c, host);
    if (voter != NULL)
        progress_add_warning(list, PROGRESS_WARNING_VOTER_WAKING, voter,
                             "the drain ends only after the voter %s has woken from standby",
                             voter);

    if (count_listed_vms(view_find(c->view, host)) == 0)
        return;
    const Skein__Freeze *freeze = admin_freeze(admin, c->s->now.wall);
    struct err open;
    if (freeze != NULL)
        progress_add_warning(list, PROGRESS_WARNING_FROZEN, NULL,
                             "the cluster is frozen by %s, so no VM migrates now",
                             freeze->vote->person);
    if (breaker_check(c->state, WORK_DRAIN, c->s->now.wall, &open) < 0)
        progress_add_warning(list, PROGRESS_WARNING_BREAKER, NULL, "%s", open.msg);
}
