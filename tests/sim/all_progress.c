/* all_progress.c - invariant P: approved, feasible work starts within a minute, unless a user's
 * restriction or work of at least equal priority holds something that it needs.
 * all_feasible.c decides what is feasible, and all_excuses.c what may delay it. */
#include "tests/sim/all_placement.h"

#define HOST_FAILURES_MAX 5 /* under one VM within an hour */
#define DETECTION_MS (2 * ALL_MINUTE_MS)
#define DEFINITION_MS ALL_MINUTE_MS /* until a host has reported the new path of a disk */

/* ---- the verdict ---- */

static void describe_plan(const struct sim *s, const struct plan *p, int vm, struct buf *text)
{
    buf_addf(text, "; %s plan %s is %s", p->body->class, p->body->id, plan_state_name(p->state));
    for (const struct plan_item *i = p->items; i < p->items + p->body->n_moves; i++) {
        const struct plan_move *m = i->move;
        bool are_well =
            all_is_well(s, sim_host_index(s, m->from)) && all_is_well(s, sim_host_index(s, m->to));
        bool is_stuck = !are_well && !plan_action_ended(plan_item_state(i));
        if (text_is(m->uuid, s->uuids[vm]) || is_stuck)
            buf_addf(text, ", %s %s%s", m->vm, plan_action_name(plan_item_state(i)),
                     is_stuck ? " (host away)" : "");
    }
}

static void judge(struct sim *s, enum all_check check, int vm, msec *clock, bool is_due)
{
    /* A policy's work is approved only after its next evaluation. */
    bool needs_policy = check == P_DRAIN || check == P_EVACUATION || check == P_FALLBACK;
    msec limit = ALL_MINUTE_MS + (needs_policy ? s->all->policy_delay : 0);
    s->all->judged[check] |= is_due;
    if (!all_watch(clock, is_due && all_has_stable_leader(s), ALL_STEP_MS, limit))
        return;
    /* The check has failed. The rest only describes the failure, and excuses nothing. */
    _cleanup_(buf_done) struct buf text = {0};
    buf_addf(&text, "%s has waited for %lld s", s->vm_names[vm], (long long)limit / 1000);
    _cleanup_json_ json_t *status = days_get_status(s);
    if (json_find_object_by_string(json_at(status, "health"), "code", "SKEIN_BREAKER_OPEN") != NULL)
        buf_adds(&text, "; the breaker is open");
    if (s->all->vms[vm].n_failures > 0)
        buf_adds(&text, "; its last migration has failed");
    FOR_EACH_PLAN (p, s->witness)
        if (all_plan_is_open(p) && !all_is_burst_plan(s, p))
            describe_plan(s, p, vm, &text);
    all_require(s, check, false, "%s", text.data);
}

/* ---- the kinds of work ---- */

static bool has_due_migration(const struct sim *s, const struct plan *p, int vm)
{
    if (p->state != ALL_PLAN(APPROVED) && p->state != ALL_PLAN(ONGOING))
        return false;
    const struct plan_item *i = all_find_open_action(s, p, vm);
    if (i == NULL || i->move->type != PLAN_MIGRATE || all_exceeds_hourly_limit(s, p))
        return false;
    const struct all_work work = {vm, p->body->class, all_get_priority(p->body), p};
    int to = sim_host_index(s, i->move->to);
    if (ha_running_on(s, vm) != sim_host_index(s, i->move->from))
        return false;
    return (all_can_take(s, &work, to) || all_can_take_group(s, &work, to)) &&
           all_may_migrate(s, &work);
}

static void check_plans(struct sim *s, int vm)
{
    bool is_due = false, is_calm = true;
    int n_open = 0;
    FOR_EACH_PLAN (p, s->witness) {
        n_open += all_plan_is_open(p);
        is_due = is_due || has_due_migration(s, p, vm);
        is_calm = is_calm && plan_count(p, ALL_ACTION(FAILED)) == 0;
    }
    for (int i = 0; i < s->n_hosts; i++)
        is_calm = is_calm && (all_is_well(s, i) || all_stays_off(s, i));
    judge(s, P_LONE_PLAN, vm, &s->all->vms[vm].lone_plan_ms, is_due && is_calm && n_open == 1);
    judge(s, P_PLAN, vm, &s->all->vms[vm].plan_ms, is_due);
}

/* A rejected or cancelled plan only restarts the clock, because the policy proposes a new one
 * (docs/reference/cli.md, "skein plan cancel"). */
static bool is_policy_allowed(const struct sim *s, const char *policy, const char *class)
{
    FOR_EACH_PLAN_NEWEST_FIRST (p, s->witness) {
        if (!text_is(p->body->policy, policy))
            continue;
        if (all_was_turned_down(p) && all_wall(s) - p->changed_at <= 2 * ALL_STEP_MS)
            return false;
        break;
    }
    struct err err;
    return library_check_policy_may_run_plan(state_library(s->witness), policy, class, &err) == 0;
}

static bool is_draining(const struct sim *s, int host)
{
    Skein__HostState state = admin_host_state(state_admin(s->witness), s->hosts[host].name);
    return state == SKEIN__HOST_STATE__HOST_DRAINING &&
           is_policy_allowed(s, ADMIN_DRAIN_POLICY, "drain");
}

static bool is_drain_due(const struct sim *s, int vm, int host)
{
    const struct all_work work = {vm, "drain", PRIORITY_PROTECT, NULL};
    if (!is_draining(s, host) || !all_can_move(s, vm) || all_roll_may_lack_reserve(s, host))
        return false;
    return all_may_migrate(s, &work) && all_has_destination(s, &work, host);
}

/* A drain stops a VM only once (docs/how-to/drain-host.md), and not after the host's update has
 * begun (docs/how-to/rolling-updates.md). */
static bool has_fallback_ended(const struct sim *s, int vm, int host)
{
    const char *name = s->hosts[host].name;
    const Skein__HostAdmin *drain = admin_host(state_admin(s->witness), name);
    const Skein__RollHost *update = roll_host(state_roll(s->witness), name);
    if (update != NULL && update->stage == ROLL_STAGE(WORKS))
        return true;
    FOR_EACH_PLAN (p, s->witness)
        for (const struct plan_item *i = p->items; i < p->items + p->body->n_moves; i++) {
            if (!plan_move_stops(i->move) || !text_is(i->move->uuid, s->uuids[vm]))
                continue;
            if (p->made_at >= (msec)drain->since_ms &&
                plan_item_state(i) == SKEIN__ACTION_STATE__ACTION_SUCCEEDED)
                return true;
        }
    return false;
}

/* The fallback applies after all migrations have finished. */
static bool is_fallback_due(const struct sim *s, int vm, int host)
{
    const struct all_work work = {vm, "drain", PRIORITY_PROTECT, NULL};
    if (!is_draining(s, host) || !all_must_stay(s, vm, host))
        return false;
    if (!all_fallback_stops(s, host, vm) || has_fallback_ended(s, vm, host))
        return false;
    for (int other = 0; other < s->n_vms; other++)
        if (ha_running_on(s, other) == host && !all_must_stay(s, other, host))
            return false;
    return all_may_migrate(s, &work);
}

static bool is_evacuation_due(const struct sim *s, int vm, int host)
{
    const struct all_work work = {vm, "thermal", PRIORITY_EMERGENCY, NULL};
    if (!all_room_is_hot(all_get_room(s, host)) || !all_can_move(s, vm))
        return false;
    /* Restarted agents need a few readings to see a rise. Check T8 limits that time. */
    msec measured_since = MAX(s->all->leaderless_at, s->all->hosts[host].unwell_at);
    if (all_get_room(s, host)->reported_at == 0 && s->now - measured_since < DETECTION_MS)
        return false;
    return is_policy_allowed(s, "thermal_relief", "thermal") && all_may_migrate(s, &work) &&
           all_has_destination(s, &work, host);
}

/* A disk move lasts from its permit until its outcome is known. */
static void note_disk_move(struct sim *s, int vm)
{
    struct all_vm *v = &s->all->vms[vm];
    if (v->disk_moving_at == 0)
        return;
    FOR_EACH_PLAN (p, s->witness) {
        for (const struct plan_item *i = p->items; i < p->items + p->body->n_moves; i++) {
            if (i->move->type != PLAN_COPY_STORAGE || !text_is(i->move->uuid, s->uuids[vm]))
                continue;
            if (plan_item_live(i) || plan_item_state(i) == ALL_ACTION(NEEDS_OPERATOR))
                v->disk_moving_at = s->now;
        }
    }
}

/* Only the host knows which image such a VM has used last, so the restart waits for the host or for
 * a user (docs/how-to/failed-host.md). */
static bool has_failed_during_disk_move(const struct sim *s, int vm, int host)
{
    msec moving_at = s->all->vms[vm].disk_moving_at;
    return moving_at != 0 && s->all->hosts[host].well_at - moving_at <= DEFINITION_MS;
}

/* Returns true if a host may run a VM that nobody knows of. */
static bool has_unaccounted_host(const struct sim *s)
{
    for (int i = 0; i < s->n_hosts; i++) {
        if (all_is_well(s, i) || s->hosts[i].asleep)
            continue;
        if (!ha_is_proven_lost(ha_host(state_ha(s->witness), s->hosts[i].name)))
            return true;
    }
    return false;
}

/* docs/concepts/high-availability.md: a VM waits for an operator if it keeps crashing, or if it may
 * be the cause of its hosts' failures. A power cut of all hosts clears it of that suspicion. */
static bool may_have_used_up_restarts(const struct sim *s, const struct ha_sim_vm *guest)
{
    if (guest->crashes > s->all->crash_restarts + 1)
        return true;
    if (s->ha->had_blackout && !guest->lost_host)
        return false;
    return all_count_bits(guest->failed_hosts) > 1 || guest->host_failures >= HOST_FAILURES_MAX;
}

/* Judges by what users, guests and hosts have done, so that a lost record excuses nothing. */
static bool should_restart(const struct sim *s, int vm)
{
    const struct all_vm *v = &s->all->vms[vm];
    const struct ha_sim_vm *guest = &s->ha->vms[vm];
    if (!v->was_protected || guest->shut_down || v->is_given_up || v->is_deleted || v->is_parked)
        return false;
    if (v->is_resting || may_have_used_up_restarts(s, guest))
        return false;
    for (int i = 0; i < s->n_hosts; i++)
        if (s->doms[i][vm].present && s->doms[i][vm].state != SKEIN__VM_STATE__VM_STOPPED)
            return false;
    return !has_unaccounted_host(s);
}

bool all_awaits_restart(const struct sim *s, int vm)
{
    struct err err;
    const struct ha *ha = state_ha(s->witness);
    const Skein__VmRecord *record = ha_vm(ha, s->uuids[vm]);
    if (should_restart(s, vm))
        return true;
    /* A restart is also due whenever the voters allow it, such as at an operator's request. */
    return record != NULL && ha_check_restart(ha, record, &err) == 0;
}

static bool is_restart_due(const struct sim *s, int vm)
{
    const struct all_work work = {vm, "recovery", PRIORITY_EMERGENCY, NULL};
    if (!all_awaits_restart(s, vm) || all_is_ha_frozen(s))
        return false;
    const Skein__VmRecord *record = ha_vm(state_ha(s->witness), s->uuids[vm]);
    int host = record != NULL ? sim_host_index(s, record->host) : s->all->vms[vm].last_host;
    if (has_failed_during_disk_move(s, vm, host))
        return false;
    if (all_gates_close_host(s, work.class, vm, host) || all_is_held_up(s, &work))
        return false;
    return all_has_destination(s, &work, host);
}

/* docs/how-to/shut-down-cluster.md: a protected VM starts with a recovery plan, which obeys freezes
 * and approval rules, and avoids a host that is being emptied or that other VMs have filled. */
static bool may_start_protected_vm(const struct sim *s, int vm, int home)
{
    const struct all_work work = {vm, "recovery", PRIORITY_EMERGENCY, NULL};
    if (all_is_ha_frozen(s))
        return false;
    FOR_EACH_PLAN (p, s->witness) {
        if (!all_plan_is_open(p) || !text_is(p->body->class, work.class))
            continue;
        if (all_find_open_action(s, p, vm) == NULL)
            continue;
        if (p->state == ALL_PLAN(PAUSED) || all_gates_delay(s, p, vm))
            return false;
    }
    Skein__HostState state = admin_host_state(state_admin(s->witness), s->hosts[home].name);
    bool is_in_service =
        state == SKEIN__HOST_STATE__HOST_UP || state == SKEIN__HOST_STATE__HOST_CORDONED;
    if (is_in_service && all_count_vms(s, home) < ALL_VMS_PER_HOST)
        return true;
    return all_has_destination(s, &work, home);
}

static bool is_cluster_step_due(const struct sim *s, int vm, int host)
{
    const Skein__ClusterPower *power = state_get_cluster_shutdown_or_start(s->witness);
    const Skein__VmRecord *record = ha_vm(state_ha(s->witness), s->uuids[vm]);
    if (power == NULL || record == NULL || !s->all->vms[vm].is_parked)
        return false;
    /* The command has failed and named the VM's host (docs/how-to/shut-down-cluster.md). */
    if (power->stage == POWER_STAGE(DOWN) && s->all->vms[vm].is_left_out)
        return false;
    /* Skein can only repeat its request to a guest that ignores it. */
    if (power->stage != POWER_STAGE(STARTING))
        return host >= 0 && all_is_well(s, host) && s->now >= s->ha->vms[vm].deaf_until;
    int home = sim_host_index(s, record->host);
    bool is_stopped = host < 0 && record->n_holders == 0 &&
                      s->doms[home][vm].state == SKEIN__VM_STATE__VM_STOPPED;
    if (!is_stopped || !all_is_well(s, home))
        return false;
    return !record->protect || may_start_protected_vm(s, vm, home);
}

static void check_voter(struct sim *s, int host)
{
    bool has_successor = false;
    for (int i = 0; i < s->n_hosts; i++) {
        /* A freeze stops wake-ups, but no change of the voters (docs/how-to/stop-skein.md). */
        bool can_wake = s->hosts[i].asleep && s->days->hosts[i].bmc == DAYS_BMC_WORKS &&
                        !all_is_removed(s, i) && !all_is_frozen(s);
        bool is_suitable = all_is_open(s, i) && !all_is_in_site_drain(s, i) &&
                           all_room_is_cool(all_get_room(s, i));
        if (!all_is_voter(s, i) && is_suitable && (all_is_well(s, i) || can_wake))
            has_successor = true;
    }
    bool is_dead = all_is_voter(s, host) && s->ha->hosts[host].off;
    bool is_due = is_dead && has_successor && all_has_stable_leader(s);
    msec limit = s->hosts[0].conf.voters_patience + s->days->wake_ms + ALL_MINUTE_MS;
    s->all->judged[P_VOTER] |= is_due;
    if (all_watch(&s->all->hosts[host].voter_ms, is_due, ALL_STEP_MS, limit))
        all_require(s, P_VOTER, false, "%s is off, and still a voter after %lld s",
                    s->hosts[host].name, (long long)limit / 1000);
}

/* ---- requests ---- */

static void check_requests(struct sim *s)
{
    Skein__RequestRecord *const *requests;
    for (size_t i = state_requests(s->witness, &requests); i-- > 0;) {
        if (!state_request_open(requests[i]))
            continue;
        msec waited =
            MIN(all_wall(s) - (msec)requests[i]->vote->at_ms, s->now - s->all->leaderless_at);
        all_require(s, P_ANSWER, waited <= ALL_NOTICED_MS + ALL_MINUTE_MS,
                    "the request \"%s\" for %s has had no answer for %lld s",
                    requests[i]->vote->verdict, or_empty(requests[i]->to),
                    (long long)waited / 1000);
    }
}

void all_check_progress(struct sim *s)
{
    for (int vm = 0; vm < s->n_vms; vm++) {
        struct all_vm *v = &s->all->vms[vm];
        int host = ha_running_on(s, vm);
        const Skein__VmRecord *record = ha_vm(state_ha(s->witness), s->uuids[vm]);
        if (host >= 0)
            v->was_protected = record != NULL && record->protect;
        note_disk_move(s, vm);
        check_plans(s, vm);
        judge(s, P_DRAIN, vm, &v->drain_ms, host >= 0 && is_drain_due(s, vm, host));
        judge(s, P_FALLBACK, vm, &v->fallback_ms, host >= 0 && is_fallback_due(s, vm, host));
        judge(s, P_EVACUATION, vm, &v->evacuation_ms, host >= 0 && is_evacuation_due(s, vm, host));
        judge(s, P_RESTART, vm, &v->restart_ms, host < 0 && is_restart_due(s, vm));
        judge(s, P_CLUSTER, vm, &v->cluster_ms, is_cluster_step_due(s, vm, host));
    }
    for (int i = 0; s->replaces && i < s->n_hosts; i++)
        check_voter(s, i);
    check_requests(s);
    all_check_load(s);
}

/* The action was still open when the leader planned the request. */
static bool has_just_released(const struct sim *s, const struct plan *p, int vm)
{
    for (const struct plan_item *i = p->items; i < p->items + p->body->n_moves; i++)
        if (text_is(i->move->uuid, s->uuids[vm]) && plan_action_ended(plan_item_state(i)))
            return all_wall(s) - (msec)i->report->ended_at_ms <= 2 * ALL_STEP_MS;
    return false;
}

void all_check_refusal(struct sim *s, const json_t *command, const json_t *answer)
{
    if (!json_path_equals(command, "type", "migrate") || answer == NULL)
        return;
    int vm = sim_vm_index(s, text_of(command, "uuid"));
    _cleanup_(freep) char *refusal = json_dumps(answer, JSON_COMPACT);
    FOR_EACH_PLAN (p, s->witness) {
        if (!all_plan_is_open(p) || strstr(refusal, p->body->id) == NULL)
            continue;
        const struct plan_item *i = all_find_open_action(s, p, vm);
        bool holds =
            i != NULL && (plan_item_live(i) || all_get_priority(p->body) >= PRIORITY_REQUEST);
        _cleanup_(buf_done) struct buf text = {0};
        describe_plan(s, p, vm, &text);
        all_require(s, P_REQUEST, holds || has_just_released(s, p, vm),
                    "the migration of %s is refused%s", s->vm_names[vm], text.data);
    }
}
