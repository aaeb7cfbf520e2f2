/* all_progress.c - invariant P: approved, feasible work starts within a minute, unless a user's
 * restriction or work of at least equal priority holds something that it needs.
 * all_excuses.c decides what is feasible, and what may delay it. */
#include "agent/core/state/hosts.h"
#include "tests/sim/all.h"

#define HOUR_MS (60 * ALL_MINUTE_MS)
#define HOURLY_MOVES 20 /* the default of limits.moves_per_hour for up to 20 VMs */
#define VMS_PER_HOST 8  /* a host has memory and vCPUs for at least this many */
#define DETECTION_MS (2 * ALL_MINUTE_MS)
#define DEFINITION_MS ALL_MINUTE_MS /* until a host has reported the new path of a disk */
#define SATURATION_MS 90000         /* until a host must begin to boot, or a policy must plan */
#define FIT_MILLICORES (DAYS_HOST_MILLICORES * 85 / 100)
#define SATURATED_MILLICORES (DAYS_HOST_MILLICORES * 95 / 100)
#define WAKE_RETRY_MS (5 * ALL_MINUTE_MS) /* after a failure, if no other host can help */
#define LATE_PERCENT 125                  /* of the measured wake time */
#define RELIEF_COOLDOWN_MS (5 * ALL_MINUTE_MS)
#define RESTLESS_MOVES 5 /* within a day */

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
static bool exceeds_hourly_limit(const struct sim *s, const struct plan *p)
{
    if (p->state != ALL_PLAN(APPROVED) || p->body->urgent)
        return false;
    return list_has_word("optimise thermal", ' ', p->body->class) &&
           get_hourly_allowance(s, p->body->class) < 0;
}

static bool has_due_migration(const struct sim *s, const struct plan *p, int vm)
{
    if (p->state != ALL_PLAN(APPROVED) && p->state != ALL_PLAN(ONGOING))
        return false;
    const struct plan_item *i = all_find_open_action(s, p, vm);
    if (i == NULL || i->move->type != PLAN_MIGRATE || exceeds_hourly_limit(s, p))
        return false;
    const struct all_work work = {vm, p->body->class, all_get_priority(p->body), p};
    return ha_running_on(s, vm) == sim_host_index(s, i->move->from) &&
           all_can_take(s, &work, sim_host_index(s, i->move->to)) && all_may_migrate(s, &work);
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

static bool is_policy_on(const struct sim *s, const char *policy, const char *class)
{
    struct err err;
    return library_check_policy_may_run_plan(state_library(s->witness), policy, class, &err) == 0;
}

/* A rejected or cancelled plan is no excuse, because the policy proposes a new one
 * (docs/reference/cli.md, "skein plan cancel"). */
static bool is_policy_allowed(const struct sim *s, const char *policy, const char *class)
{
    FOR_EACH_PLAN_NEWEST_FIRST (p, s->witness) {
        if (!text_is(p->body->policy, policy))
            continue;
        if (p->state == ALL_PLAN(PENDING_APPROVAL))
            return false;
        break;
    }
    return is_policy_on(s, policy, class);
}

static bool is_draining(const struct sim *s, int host)
{
    Skein__HostState state = admin_host_state(state_admin(s->witness), s->hosts[host].name);
    return state == SKEIN__HOST_STATE__HOST_DRAINING &&
           is_policy_allowed(s, ADMIN_DRAIN_POLICY, "drain");
}

/* skein roll start --n-plus delays a drain only if the other hosts lack that reserve
 * (docs/how-to/rolling-updates.md). With placement rules, only the planner can tell. */
static bool may_lack_reserve(const struct sim *s, int host)
{
    const Skein__Roll *roll = state_roll(s->witness);
    if (!all_roll_keeps_reserve(s) || roll_host(roll, s->hosts[host].name) == NULL)
        return false;
    if (json_array_size(s->all->rules) > 0)
        return true;
    int n_left = -(int)state_roll_terms(s->witness)->n_plus, n_vms = 0;
    for (int i = 0; i < s->n_hosts; i++) {
        n_vms += all_count_vms(s, i);
        if (all_is_witness(s, i) || all_is_remote(s, i) != all_is_remote(s, host))
            continue;
        n_left += all_is_well(s, i) && all_is_open(s, i) && all_room_is_cool(all_get_room(s, i));
    }
    return n_vms > n_left * VMS_PER_HOST;
}

static bool is_drain_due(const struct sim *s, int vm, int host)
{
    const struct all_work work = {vm, "drain", PRIORITY_PROTECT, NULL};
    if (!is_draining(s, host) || !all_can_move(s, vm) || may_lack_reserve(s, host))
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

/* docs/how-to/stop-skein.md: a keep rule, or a run-on rule with only this host. */
static bool is_pinned(const struct sim *s, int vm, int host)
{
    JSON_EACH (rule, s->all->rules) {
        const json_t *vms = json_at(rule, "vms"), *hosts = json_at(rule, "hosts");
        if (vms != NULL ? !json_list_contains(vms, s->uuids[vm]) : !s->ha->vms[vm].is_gold)
            continue;
        if (json_path_equals(rule, "type", "keep"))
            return true;
        if (json_path_equals(rule, "type", "run-on") && json_array_size(hosts) == 1 &&
            json_list_contains(hosts, s->hosts[host].name))
            return true;
    }
    return false;
}

/* Returns true if no waiting would let a drain migrate the VM. A site drain may always copy disks
 * (docs/how-to/storage.md). */
static bool must_stay(const struct sim *s, int vm, int host)
{
    const char *copies = settings_get(state_settings(s->witness), "storage.local");
    if (s->all->vms[vm].kind == KIND_IMMOVABLE || is_pinned(s, vm, host))
        return true;
    if (s->all->vms[vm].kind != KIND_LOCAL_DISK || all_is_in_site_drain(s, host))
        return false;
    return copies == NULL || text_is(copies, "stay");
}

/* The fallback applies after all migrations have finished. */
static bool is_fallback_due(const struct sim *s, int vm, int host)
{
    const struct all_work work = {vm, "drain", PRIORITY_PROTECT, NULL};
    if (!is_draining(s, host) || !must_stay(s, vm, host))
        return false;
    if (!all_fallback_stops(s, host, vm) || has_fallback_ended(s, vm, host))
        return false;
    for (int other = 0; other < s->n_vms; other++)
        if (ha_running_on(s, other) == host && !must_stay(s, other, host))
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

static bool is_restart_due(const struct sim *s, int vm)
{
    struct err err;
    const struct ha *ha = state_ha(s->witness);
    const Skein__VmRecord *record = ha_vm(ha, s->uuids[vm]);
    const struct all_work work = {vm, "recovery", PRIORITY_EMERGENCY, NULL};
    if (record == NULL || record->state != HA_RECORD(INTERRUPTED) || all_is_ha_frozen(s))
        return false;
    /* Check T13 judges the protection, and H9 and H10 judge the limits of restarts. */
    if (ha_check_restart(ha, record, &err) < 0)
        return false;
    int host = sim_host_index(s, record->host);
    if (has_failed_during_disk_move(s, vm, host))
        return false;
    if (all_gates_close_host(s, work.class, vm, host) || all_is_held_up(s, &work))
        return false;
    return all_has_destination(s, &work, host);
}

/* docs/how-to/shut-down-cluster.md: a protected VM starts with a recovery plan, which obeys freezes
 * and approval rules, and avoids a host that is being emptied. */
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
    if (state == SKEIN__HOST_STATE__HOST_UP || state == SKEIN__HOST_STATE__HOST_CORDONED)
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
    if (power->stage != POWER_STAGE(STARTING))
        return host >= 0 && all_is_well(s, host);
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

/* ---- requests and wake-ups ---- */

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

static bool was_turned_down(const struct plan *p)
{
    for (size_t i = 0; i < p->n_votes; i++)
        if (list_has_word("reject cancel", ' ', p->votes[i]->verdict))
            return true;
    return false;
}

/* docs/concepts/power.md: a user's cancellation lasts for an hour, and a failed attempt is repeated
 * after five minutes at the earliest. */
static bool delays_next_wake(const struct sim *s, const struct plan *p, const struct plan_item *i)
{
    if (text_is(p->body->class, "wake") && was_turned_down(p))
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
        has_movable_vm |=
            s->all->vms[vm].kind == KIND_SHARED_DISK && all_rules_allow(s, vm, sleeper);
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

static bool can_relieve(const struct sim *s, int vm, int host)
{
    const struct all_work work = {vm, "optimise", PRIORITY_OPTIMISE, NULL};
    if (s->all->vms[vm].kind != KIND_SHARED_DISK || keeps_cooldown(s, vm) || is_held(s, vm, host))
        return false;
    if (!all_may_migrate(s, &work))
        return false;
    for (int i = 0; i < s->n_hosts; i++) {
        /* No VM returns to a host that it has left (docs/reference/shipped-policies.md). */
        if (s->all->vms[vm].ran_at[i] != 0 || all_is_remote(s, i) != all_is_remote(s, host))
            continue;
        if (all_can_take(s, &work, i))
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

static bool is_relief_due(const struct sim *s, int host)
{
    const char *policy = s->days->names[0];
    if (days_get_demand(s, host) < DAYS_HOST_MILLICORES || !all_is_open(s, host))
        return false;
    if (!is_policy_on(s, policy, "optimise") || get_hourly_allowance(s, "optimise") <= 0)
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
    bool is_due = is_relief_due(s, host) && all_has_stable_leader(s);
    msec limit = SATURATION_MS + s->all->policy_delay;
    s->all->judged[P_RELIEF] |= is_due;
    if (all_watch(&s->all->hosts[host].relief_ms, is_due, ALL_STEP_MS, limit))
        all_require(s, P_RELIEF, false, "%s has been saturated for %lld s, and %s has no plan",
                    s->hosts[host].name, (long long)limit / 1000, s->days->names[0]);
}

void all_check_progress(struct sim *s)
{
    for (int vm = 0; vm < s->n_vms; vm++) {
        struct all_vm *v = &s->all->vms[vm];
        int host = ha_running_on(s, vm);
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
    for (int i = 0; s->all->has[WITH_POLICIES] && i < s->n_hosts; i++)
        check_relief(s, i);
    check_requests(s);
    check_wake(s);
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
