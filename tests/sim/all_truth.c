/* all_truth.c - invariant T: what Skein reports as done or as well is so on the machines. */
#include "agent/core/ha/whole.h"
#include "tests/sim/all.h"

#define IN_FLIGHT_MS 45000 /* a migration that was permitted earlier can begin this late */
#define REPORTED_MS (2 * ALL_MINUTE_MS)

/* ---- restrictions ---- */

static void keep_since(const struct sim *s, msec *since, bool holds)
{
    if (!holds)
        *since = 0;
    else if (*since == 0)
        *since = s->now;
}

/* A host that was away may act on what it had confirmed before. */
static bool is_known_to(const struct sim *s, int host, msec since)
{
    return since != 0 && s->now - MAX(since, s->all->hosts[host].unwell_at) > IN_FLIGHT_MS;
}

void all_check_migration(struct sim *s, const struct migration *m)
{
    bool is_frozen = all_is_frozen(s) && is_known_to(s, m->from, s->all->frozen_since);
    bool is_closed = is_known_to(s, m->from, s->all->hosts[m->to].closed_since);
    all_require(s, T_RESTRICTION, !is_frozen && !is_closed, "%s migrates to %s despite a %s",
                s->vm_names[m->vm], s->hosts[m->to].name, is_frozen ? "freeze" : "cordon");
}

void all_check_order(struct sim *s, const struct hv_move *move)
{
    enum all_vm_kind kind = s->all->vms[sim_vm_index(s, move->uuid)].kind;
    if (kind == KIND_LOCAL_DISK)
        all_require(s, T_IMMOVABLE, move->how.storage != MIGRATE_STORAGE_NONE,
                    "%s migrates to %s without its local disk", move->vm, move->to);
    if (kind == KIND_IMMOVABLE)
        all_require(s, T_IMMOVABLE, move->how.mode == MIGRATE_OFFLINE,
                    "%s migrates to %s without its device", move->vm, move->to);
}

void all_check_wake(struct sim *s, int waker, int host)
{
    bool is_frozen = all_is_ha_frozen(s) && is_known_to(s, waker, s->all->ha_frozen_since);
    all_require(s, T_WAKE, !is_frozen || all_is_voter(s, host), "%s wakes %s despite a freeze",
                s->hosts[waker].name, s->hosts[host].name);
    all_require(s, T_WAKE, !is_known_to(s, waker, s->all->hosts[host].removed_at),
                "%s wakes %s, which has been removed", s->hosts[waker].name, s->hosts[host].name);
}

/* docs/concepts/failures.md: a start or a stop cannot be aborted. */
static bool awaits_silent_hypervisor(const struct sim *s, const struct plan *p)
{
    for (const struct plan_item *i = p->items; i < p->items + p->body->n_moves; i++) {
        if (i->move->type != PLAN_START && !plan_move_stops(i->move))
            continue;
        bool is_silent = s->hosts[sim_host_index(s, i->move->to)].libvirt_down_until > s->now;
        if (is_silent && plan_item_state(i) == ALL_ACTION(RUNNING))
            return true;
    }
    return false;
}

void all_check_cancellations(struct sim *s)
{
    const struct plan *oldest = NULL;
    FOR_EACH_PLAN_NEWEST_FIRST (p, s->witness) {
        if (p->state != ALL_PLAN(CANCELLING) || awaits_silent_hypervisor(s, p))
            continue;
        if (all_wall(s) - p->changed_at > s->all->cancel_ms)
            oldest = p;
    }
    bool is_due = oldest != NULL && all_has_stable_leader(s);
    s->all->judged[T_CANCEL] |= is_due;
    if (!all_watch(&s->all->cancel_ms, is_due, ALL_STEP_MS, REPORTED_MS) || oldest == NULL)
        return;
    for (const struct plan_item *i = oldest->items; i < oldest->items + oldest->body->n_moves; i++)
        all_require(s, T_CANCEL, plan_action_ended(plan_item_state(i)),
                    "%s plan %s is still being cancelled, and its action for %s is %s",
                    oldest->body->class, oldest->body->id, i->move->vm,
                    plan_action_name(plan_item_state(i)));
}

/* ---- results ---- */

/* Returns the time of the oldest facts on which the plan can rest. */
static msec get_planning_time(const struct sim *s, const struct plan *p)
{
    return p->made_at - SIM_WALL - s->skipped - ALL_NOTICED_MS;
}

/* A result can be committed late, so any time since the plan was made counts. */
static bool has_taken_place(const struct sim *s, const struct plan *p, const struct plan_move *m)
{
    int host = sim_host_index(s, m->to);
    msec made_at = get_planning_time(s, p);
    if (m->type == PLAN_WAKE) /* a host that has power may still be unable to run a VM */
        return s->hosts[host].libvirt_down_until <= s->now ||
               s->all->hosts[host].ready_at >= made_at;
    if (m->type == PLAN_STANDBY)
        return !all_is_powered(s, host) || s->all->hosts[host].asleep_at >= made_at;
    int vm = sim_vm_index(s, m->uuid);
    if (m->type == PLAN_PREPARE_COPY)
        return s->preparations[vm].to == host && s->preparations[vm].sent_mib == PREPARATION_MIB;
    if (s->all->vms[vm].ran_at[host] >= made_at)
        return true;
    return (ha_running_on(s, vm) == host) != plan_move_stops(m);
}

static void check_result(struct sim *s, const struct plan *p, const struct plan_item *i)
{
    const struct plan_move *m = i->move;
    Skein__ActionState state = plan_item_state(i);
    bool has_failed = state == ALL_ACTION(FAILED) || state == ALL_ACTION(NEEDS_OPERATOR);
    if (has_failed && !plan_move_is_power(m) && m->type != PLAN_PREPARE_COPY) {
        struct all_vm *v = &s->all->vms[sim_vm_index(s, m->uuid)];
        v->n_failures++;
        v->failed_at = s->now;
    }
    if (state == ALL_ACTION(SUCCEEDED) && m->type == PLAN_SHUTDOWN) {
        int vm = sim_vm_index(s, m->uuid);
        if (s->all->vms[vm].drain_stop == DRAIN_STOP_PERMITTED && ha_running_on(s, vm) < 0)
            s->all->vms[vm].drain_stop = DRAIN_STOP_DONE;
    }
    if (state == ALL_ACTION(SUCCEEDED) && m->type == PLAN_MIGRATE)
        s->all->vms[sim_vm_index(s, m->uuid)].n_failures = 0;
    /* A power action is skipped if the host is said to be in the wanted state already. */
    if (state == ALL_ACTION(SUCCEEDED) || (state == ALL_ACTION(SKIPPED) && plan_move_is_power(m)))
        all_require(s, T_ACTION, has_taken_place(s, p, m),
                    "action %s of %s plan %s for %s is %s, but has not taken place: %s %s", m->id,
                    p->body->class, p->body->id, m->vm, plan_action_name(state),
                    or_empty(i->report->message), or_empty(i->report->evidence));
}

static void note_drain_stop(struct sim *s, const struct plan_move *m)
{
    struct all_vm *v = &s->all->vms[sim_vm_index(s, m->uuid)];
    const Skein__HostAdmin *drain = admin_host(state_admin(s->witness), m->from);
    const char *own = drain != NULL ? admin_fallback_of(drain, m->uuid) : NULL;
    bool restarts = drain != NULL && text_is(own != NULL ? own : drain->fallback, "restart");
    v->drain_stop = restarts ? DRAIN_STOP_PERMITTED : DRAIN_STOP_NONE;
    v->drained_host = sim_host_index(s, m->from);
}

/* The drain's fallback stands for a user's shutdown, and a user's plan for a user's start. */
static void note_permit(struct sim *s, const struct plan *p, const struct plan_move *m)
{
    if (plan_move_is_power(m))
        return;
    struct ha_sim_vm *vm = &s->ha->vms[sim_vm_index(s, m->uuid)];
    if (plan_move_stops(m) && text_is(p->body->class, "drain")) {
        vm->shut_down = true;
        note_drain_stop(s, m);
    }
    if (plan_move_stops(m) && text_is(p->body->policy, ALL_OFFICE_POLICY))
        all_note_office_stop(s, p, sim_vm_index(s, m->uuid));
    /* The class "start" ends the shutdown of the fallback "restart". */
    if (m->type == PLAN_START && list_has_word("user start", ' ', p->body->class))
        vm->start_requested = true;
    if (m->type == PLAN_COPY_STORAGE)
        s->all->vms[sim_vm_index(s, m->uuid)].disk_moving_at = s->now;
}

static bool could_migrate(const struct sim *s, int vm, int host)
{
    const struct all_work work = {vm, "drain", PRIORITY_PROTECT, NULL};
    return all_can_move(s, vm) && all_has_destination(s, &work, host);
}

void all_note_stuck_vms(struct sim *s)
{
    for (int vm = 0; vm < s->n_vms; vm++) {
        int host = ha_running_on(s, vm);
        if (host >= 0 && all_fallback_stops(s, host, vm) && !could_migrate(s, vm, host))
            s->all->vms[vm].stuck_at = s->now;
    }
}

/* A destination that has appeared a moment ago cannot be in the snapshot of the decision. */
static void check_stop_is_needed(struct sim *s, const struct plan *p, const struct plan_move *m)
{
    int vm = sim_vm_index(s, m->uuid);
    bool was_just_stuck = s->now - s->all->vms[vm].stuck_at <= ALL_NOTICED_MS;
    all_require(s, T_FALLBACK, was_just_stuck || !could_migrate(s, vm, sim_host_index(s, m->from)),
                "plan %s stops %s, which could migrate", p->body->id, m->vm);
}

static void check_new_action(struct sim *s, const struct plan *p, const struct plan_move *m)
{
    SIM_TRACE(s, "committed: %s plan %s/%s, step %u: %s from %s to %s: %s", p->body->class,
              p->body->id, m->id, m->step, m->vm, m->from, m->to, or_empty(m->reason));
    if (plan_move_stops(m) && text_is(p->body->class, "drain"))
        check_stop_is_needed(s, p, m);
}

static void check_fallback(struct sim *s, const struct plan *p, const struct plan_move *m)
{
    if (!plan_move_stops(m) || !text_is(p->body->class, "drain"))
        return;
    all_require(s, T_FALLBACK,
                all_fallback_stops(s, sim_host_index(s, m->from), sim_vm_index(s, m->uuid)),
                "plan %s stops %s without a fallback that says so", p->body->id, m->vm);
    check_stop_is_needed(s, p, m);
}

/* Heat is not among the things that keep a needed voter off (docs/concepts/power.md, "The sleeping
 * voter"). A voter that the quorum does not need is judged like every host. */
static bool wakes_needed_voter(const struct sim *s, const struct plan *p, const struct plan_move *m)
{
    msec needed_at = s->all->hosts[sim_host_index(s, m->to)].vote_needed_at;
    return text_is(p->body->class, "wake") && needed_at != 0 &&
           needed_at >= get_planning_time(s, p);
}

static void check_heat(struct sim *s, const struct plan *p, const struct plan_move *m)
{
    const struct all_room *room = all_get_room(s, sim_host_index(s, m->to));
    bool is_automatic = !list_has_word("user rollback drill recovery", ' ', p->body->class);
    bool enters_room =
        m->type == PLAN_MIGRATE && all_get_room(s, sim_host_index(s, m->from)) != room;
    bool adds_heat = m->type == PLAN_WAKE || enters_room;
    if (!is_automatic || !adds_heat || wakes_needed_voter(s, p, m))
        return;
    bool is_known = room->reported_at != 0 && s->now - room->reported_at > ALL_NOTICED_MS;
    all_require(s, T_HEAT, !all_room_is_hot(room) || !is_known,
                "%s plan %s (%s) %s %s, whose air is at %lld C", p->body->class, p->body->id,
                p->body->policy, m->type == PLAN_WAKE ? "wakes" : "moves a VM to", m->to,
                (long long)room->celsius / 1000);
}

/* A forced shutdown ends at its timeout, even if a host has been away or a guest has ignored the
 * request for part of that time (docs/how-to/shut-down-cluster.md). Check T16 requires that it is
 * then not reported as a success. */
static bool is_left_out_by_force(const struct sim *s, int vm, int host)
{
    const Skein__ClusterPower *power = state_get_cluster_shutdown_or_start(s->witness);
    if (power == NULL || !power->force)
        return false;
    msec age = all_wall(s) - (msec)power->vote->at_ms;
    if (s->now - s->ha->vms[vm].deaf_until <= age)
        return true;
    return !all_is_well(s, host) || s->now - s->all->hosts[host].unwell_at <= age;
}

static void check_cluster_stage(struct sim *s, const char *stage)
{
    for (int vm = 0; vm < s->n_vms; vm++) {
        struct all_vm *v = &s->all->vms[vm];
        int host = ha_running_on(s, vm);
        if (text_is(stage, "cluster.shutdown")) {
            v->is_parked |= host >= 0;
        } else if (text_is(stage, "cluster.down")) {
            all_require(s, T_CLUSTER, host < 0 || is_left_out_by_force(s, vm, host),
                        "the cluster is down, but %s runs on hv%d", s->vm_names[vm], host + 1);
            v->is_left_out = host >= 0;
        } else if (text_is(stage, "cluster.started")) {
            v->is_parked = false; /* check T8 takes over */
        }
    }
}

/* A VM that the cluster start has brought up may crash or be shut down like any other. */
static void note_started_vms(struct sim *s)
{
    for (int vm = 0; vm < s->n_vms && !state_cluster_is_shut_down(s->witness); vm++) {
        if (!s->all->vms[vm].is_parked || ha_running_on(s, vm) < 0 || s->ha->vms[vm].is_stopping)
            continue;
        const Skein__VmRecord *record = ha_vm(state_ha(s->witness), s->uuids[vm]);
        s->all->vms[vm].is_parked =
            record != NULL && desired_get_turn(record) != CLUSTER_TURN(NONE);
    }
}

/* The end of a drain ends the shutdown of its fallback "restart", even if another drain follows. */
static void note_ended_drains(struct sim *s)
{
    for (int vm = 0; vm < s->n_vms; vm++) {
        const struct all_vm *v = &s->all->vms[vm];
        if (v->drain_stop != DRAIN_STOP_NONE &&
            !admin_drains(state_admin(s->witness), s->hosts[v->drained_host].name))
            s->ha->vms[vm].start_requested = true;
    }
}

static void note_ha_disabled(struct sim *s)
{
    for (int vm = 0; vm < s->n_vms; vm++)
        s->all->vms[vm].was_protected = false;
}

/* A user who requests the restart accepts the old image of a disk that was being moved. */
static void note_restart_request(struct sim *s, const char *about)
{
    for (int vm = 0; vm < s->n_vms; vm++)
        if (strstr(about, s->uuids[vm]) != NULL)
            s->all->vms[vm].disk_moving_at = 0;
}

/* `about` names a VM, or a host for all VMs that are down there. */
static void note_acknowledgement(struct sim *s, const char *about)
{
    int host = sim_host_index(s, about);
    for (int vm = 0; vm < s->n_vms; vm++) {
        const Skein__VmRecord *record = ha_vm(state_ha(s->witness), s->uuids[vm]);
        bool is_on_host = record != NULL && text_is(record->host, about);
        if (host >= 0 && s->doms[host][vm].present)
            is_on_host = true; /* the acknowledgement may have deleted the record */
        /* The user also gives up a VM that still runs on a host that is away. */
        int runs_on = ha_running_on(s, vm);
        if (!text_is(about, s->uuids[vm]) && !is_on_host)
            continue;
        s->all->vms[vm].is_given_up = runs_on < 0 || !all_is_well(s, runs_on);
        if (text_is(about, s->uuids[vm])) /* no restore has to start it any longer */
            s->all->vms[vm].drain_stop = DRAIN_STOP_NONE;
    }
}

static void check_roll(struct sim *s, const Skein__Roll *roll)
{
    for (size_t i = 0; roll != NULL && i < roll->n_hosts; i++) {
        const char *name = roll->hosts[i]->host;
        if (roll->hosts[i]->stage == ROLL_STAGE(DONE))
            all_require(s, T_ROLL,
                        text_is(s->all->hosts[sim_host_index(s, name)].updated, roll->id),
                        "%s counts as updated, but has not run the program", name);
    }
}

void all_check_committed(struct sim *s, const struct state_change *change)
{
    keep_since(s, &s->all->frozen_since, all_is_frozen(s));
    keep_since(s, &s->all->ha_frozen_since, all_is_ha_frozen(s));
    for (int i = 0; i < s->n_hosts; i++)
        keep_since(s, &s->all->hosts[i].closed_since, !all_is_open(s, i));
    note_started_vms(s);
    note_ended_drains(s);
    if (change->kind == STATE_CLUSTER)
        check_cluster_stage(s, change->stage);
    if (change->kind == STATE_HA && change->ha == HA_ACKNOWLEDGE)
        note_acknowledgement(s, change->about);
    if (change->kind == STATE_HA && change->ha == HA_DISABLE)
        note_ha_disabled(s);
    if (change->kind == STATE_HA && change->ha == HA_RESTART)
        note_restart_request(s, change->about);
    if (change->kind == STATE_PLAN_NEW)
        all_note_needed_voters(s);
    if (change->kind == STATE_ROLL_STEP)
        check_roll(s, state_roll(s->witness));
    const struct plan *p = change->plan[0] != '\0' ? state_plan(s->witness, change->plan) : NULL;
    if (p == NULL)
        return;
    for (size_t k = 0; change->kind == STATE_PLAN_NEW && k < p->body->n_moves; k++)
        check_new_action(s, p, &p->body->moves[k]);
    const struct plan_item *i = plan_item(p, change->action);
    if (i != NULL && change->kind == STATE_REPORT && !change->repeated)
        check_result(s, p, i);
    if (i != NULL && change->kind == STATE_PERMIT) {
        check_heat(s, p, i->move);
        check_fallback(s, p, i->move);
        note_permit(s, p, i->move);
    }
}
