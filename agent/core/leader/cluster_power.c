/* leader/cluster_power.c - picks the next VMs of a cluster shutdown or start (state/cluster.h). */
#include "agent/core/fleet/reports.h"
#include "agent/core/ha/whole.h"
#include "agent/core/leader/leader_priv.h"
#include "agent/core/leader/leader_progress.h"
#include "agent/core/leader/shutdown_proof.h"
#include "agent/core/leader/start_hosts.h"
#include "agent/core/planning/start_order.h"
#include "agent/core/state/cluster.h"
#include "agent/core/state/disk_moves.h"
#include "proto/json_read.h"

#define KEY "cluster power"
#define LOOK_EVERY_MS 300
#define LOOK_MS_PER_HOST 5
#define UUIDS_MAX 2000 /* maximum length of each VM list in one step */
/* After this time without progress, a cluster start leaves the VMs that fail to start on a running
 * host to the operator. */
#define GIVE_UP_MS 600000

struct round {
    struct leader *d;
    struct step *s;
    const struct view *view;
    const struct state *state;
    const Skein__ClusterPower *power;
    Skein__ClusterStep step;
};

static void add_uuid(char **list, size_t *n, const Skein__VmRecord *vm)
{
    if (*n < UUIDS_MAX)
        list[(*n)++] = vm->uuid;
}

/* Returns true if the VM's host is reachable, holds the VM and has not reported it as off. */
static bool is_seen_running(const struct round *r, const Skein__VmRecord *vm)
{
    const struct view_host *h = view_find(r->view, vm->host);
    if (vm->n_holders == 0 || h == NULL || !view_reachable(h))
        return false;
    return reports_has_active_vm(h, r->s, vm->uuid, REPORTS_ANY_TIME) != TRI_NO;
}

/* ---- shutdown ---- */

/* The shutdown command marks the VMs that the inventory records as running. Another VM may have
 * started just before the command, or since. */
static bool has_started_late(const Skein__VmRecord *vm)
{
    return desired_get_turn(vm) == CLUSTER_TURN(NONE) && ha_vm_stops_with_cluster(vm);
}

static enum tri find_vm(const struct round *r, const Skein__VmRecord *vm,
                        const Skein__VmDetail **ret)
{
    return reports_find_vm(view_find(r->view, vm->host), r->s, vm->uuid, REPORTS_ANY_TIME, ret);
}

/* Returns {name or UUID: true} for each VM that a running VM depends on (tag ha.after). */
static json_t *list_needed(const struct round *r, Skein__VmRecord *const *vms, size_t n)
{
    json_t *needed = json_object();
    for (size_t i = 0; i < n; i++) {
        bool stops = desired_get_turn(vms[i]) != CLUSTER_TURN(NONE) || has_started_late(vms[i]);
        if (!stops || !is_seen_running(r, vms[i]))
            continue;
        const Skein__VmDetail *vm = NULL;
        if (find_vm(r, vms[i], &vm) != TRI_YES || shutdown_proof_has_crashed(vms[i], vms[i]->host))
            continue;
        _cleanup_json_ json_t *order =
            start_order_describe(r->d->planning->start_order, r->state, vm);
        JSON_EACH (name, json_at(order, "vms"))
            json_object_set_new(needed, json_string_value(name), json_true());
    }
    return needed;
}

static void list_agents(struct round *r)
{
    r->step.agents = xcalloc(view_count(r->view) + 1, sizeof *r->step.agents);
    r->step.agents[r->step.n_agents++] = r->s->conf->incarnation;
    FOR_EACH_VIEW_HOST (h, r->view)
        if (!view_is_own(h) && view_reachable(h) && h->summary != NULL)
            r->step.agents[r->step.n_agents++] = h->summary->incarnation;
}

static void plan_shutdown(struct round *r)
{
    Skein__VmRecord *const *vms;
    size_t n = ha_vms(state_ha(r->state), &vms);
    msec elapsed = r->s->now.wall - (msec)r->power->vote->at_ms;
    msec timeout = (msec)r->power->timeout_ms;
    _cleanup_json_ json_t *needed = elapsed < timeout / 2 ? list_needed(r, vms, n) : NULL;
    if (r->power->n_agents == 0)
        list_agents(r);
    for (size_t i = 0; i < n; i++) {
        bool waits = desired_get_turn(vms[i]) == CLUSTER_TURN(WAIT) || has_started_late(vms[i]);
        if (waits && json_object_get(needed, vms[i]->name) == NULL &&
            json_object_get(needed, vms[i]->uuid) == NULL)
            add_uuid(r->step.due, &r->step.n_due, vms[i]);
    }
    _cleanup_json_ json_t *unconfirmed =
        shutdown_proof_list_unconfirmed_hosts(r->d, r->s, r->view, r->state);
    r->step.ends = json_object_size(unconfirmed) == 0 || (r->power->force && elapsed >= timeout);
    const struct progress_context c = leader_get_progress_context(r->d, r->s, r->view, r->state);
    leader_note_shutdown_progress(r->d, &c, unconfirmed);
}

/* ---- start ---- */

/* Does the VM's start order allow it to start now? That is unknown until its host has reported.
 * Always yes for a protected VM, because HA recovery applies the start order itself. */
static enum tri may_start(const struct round *r, const Skein__VmRecord *vm)
{
    const struct start_order_context c = {r->d->planning->start_order, r->s, r->view, r->state,
                                          state_vm_starts_with_cluster};
    const Skein__VmDetail *detail = NULL;
    struct err why;
    enum tri is_defined = find_vm(r, vm, &detail);
    if (vm->protect || is_defined == TRI_NO)
        return TRI_YES;
    if (is_defined == TRI_UNKNOWN)
        return TRI_UNKNOWN;
    return start_order_check_dependencies_ready(&c, vm, detail, &why) == 0 ? TRI_YES : TRI_NO;
}

static enum start_host judge_host(const struct round *r, const Skein__VmRecord *vm)
{
    return start_hosts_judge(r->view, r->state, r->s, start_hosts_find_needed(vm));
}

/* A guest can finish its shutdown while its agent or libvirt is away, and a returning host is
 * reachable before it has listed its VMs again. A VM that stopped just before the command, such as
 * a panicked guest that a user destroyed, is still active in an older list. */
static bool is_known_to_run(const struct round *r, const Skein__VmRecord *vm)
{
    if (!is_seen_running(r, vm) || judge_host(r, vm) != START_HOST_READY)
        return false;
    const struct view_host *h = view_find(r->view, vm->host);
    msec ordered_at = reports_since_wall(r->s, (msec)r->power->vote->at_ms);
    return reports_has_list_since_reconnection(h) && reports_has_listed_vms(h, ordered_at);
}

/* The time for the remaining VMs begins again when a VM has started or a host has returned. */
static void note_progress(const struct round *r, Skein__VmRecord *const *vms, size_t n_vms)
{
    size_t n_left = 0, n_awaited = 0;
    for (size_t i = 0; i < n_vms; i++) {
        if (desired_get_turn(vms[i]) == CLUSTER_TURN(NONE))
            continue;
        n_left++;
        n_awaited += judge_host(r, vms[i]) != START_HOST_READY;
    }
    if (n_left != r->d->cluster_power.n_left || n_awaited != r->d->cluster_power.n_awaited)
        r->d->cluster_power.started_at = r->s->now.mono;
    r->d->cluster_power.n_left = n_left;
    r->d->cluster_power.n_awaited = n_awaited;
}

/* Returns true if the guest may yet obey the shutdown that preceded this start. A host that has
 * missed the start repeats its request until it returns, so the time begins again then. */
static bool may_still_stop(const struct round *r, const Skein__VmRecord *vm)
{
    msec asked_at = MAX(r->d->cluster_power.progress_at, r->d->cluster_power.started_at);
    return desired_get_turn(vm) == CLUSTER_TURN(STOP) &&
           r->s->now.mono - asked_at < (msec)r->power->timeout_ms;
}

static bool should_give_up(const struct round *r, const Skein__VmRecord *vm, bool may_stop)
{
    enum start_host host = judge_host(r, vm);
    if (host == START_HOST_AWAITED && !desired_awaits_recovery(vm))
        return false;
    if (host == START_HOST_WRITTEN_OFF)
        return true;
    msec progress_at = MAX(r->d->cluster_power.progress_at, r->d->cluster_power.started_at);
    return !may_stop && r->s->now.mono - MAX(progress_at, r->d->term->began) >= GIVE_UP_MS;
}

/* The start would count as a user's consent to a disk image that may be outdated. The VM remains
 * interrupted instead, so that the health reports it. */
static bool awaits_outcome_of_disk_move(const struct round *r, const Skein__VmRecord *vm)
{
    if (!vm->protect || vm->state != HA_RECORD(INTERRUPTED))
        return false;
    return disk_move_check_restart(r->state, vm, &(struct err){0}) < 0;
}

/* Only high availability can start a VM that its host no longer has. The VM remains down, so the
 * health reports it, and it starts if its definition returns. */
static bool is_gone_from_host(const struct round *r, const Skein__VmRecord *vm)
{
    if (vm->protect || vm->n_holders > 0 || desired_get_turn(vm) != CLUSTER_TURN(START))
        return false;
    /* An offline migration removes the definition before the VM's record follows it. The records
     * of version 0.7 name no destination, so they never rule that out. */
    if (state_cluster_version(r->state) < CLUSTER_VERSION_0_8)
        return false;
    if (vm->state != HA_RECORD(INTERRUPTED) || vm->destination != NULL)
        return false;
    const struct view_host *h = view_find(r->view, vm->host);
    msec ordered_at = reports_since_wall(r->s, (msec)r->power->vote->at_ms);
    return reports_has_vm(h, r->s, vm->uuid, ordered_at) == TRI_NO;
}

static void plan_start(struct round *r)
{
    r->step.ends = true;
    Skein__VmRecord *const *vms = NULL;
    size_t n_vms = ha_vms(state_ha(r->state), &vms);
    note_progress(r, vms, n_vms);
    for (size_t i = 0; i < n_vms; i++) {
        Skein__VmRecord *vm = vms[i];
        if (desired_get_turn(vm) == CLUSTER_TURN(NONE))
            continue;
        r->step.ends = false;
        if (vm->missing || is_gone_from_host(r, vm) || awaits_outcome_of_disk_move(r, vm)) {
            add_uuid(r->step.done, &r->step.n_done, vm);
            continue;
        }
        bool may_stop = may_still_stop(r, vm);
        if (vm->n_holders == 0 && desired_get_turn(vm) != CLUSTER_TURN(START)) {
            enum tri is_due = may_start(r, vm);
            if (is_due == TRI_YES)
                add_uuid(r->step.due, &r->step.n_due, vm);
            else if (is_due == TRI_UNKNOWN && should_give_up(r, vm, false))
                add_uuid(r->step.done, &r->step.n_done, vm);
        } else if ((is_known_to_run(r, vm) && !may_stop) || should_give_up(r, vm, may_stop)) {
            add_uuid(r->step.done, &r->step.n_done, vm);
        }
    }
    const struct progress_context c = leader_get_progress_context(r->d, r->s, r->view, r->state);
    leader_note_start_progress(r->d, &c);
}

void leader_advance_cluster_shutdown_or_start(struct leader *d, struct step *s,
                                              const struct view *view, const struct state *state)
{
    const Skein__ClusterPower *power = state_get_cluster_shutdown_or_start(state);
    if (!state_cluster_is_shut_down(state))
        d->cluster_power.down_since = 0;
    else if (d->cluster_power.down_since <= d->term->began)
        d->cluster_power.down_since = s->now.mono;
    if (power == NULL || power->stage == POWER_STAGE(DOWN) ||
        s->now.mono < d->cluster_power.look_at || term_is_busy(d->term, KEY) ||
        !term_knows_fleet(d->term, s, view))
        return;
    d->cluster_power.look_at =
        s->now.mono + LOOK_EVERY_MS + (msec)view_count(view) * LOOK_MS_PER_HOST;
    if (d->cluster_power.index != power->index)
        d->cluster_power.progress_at = s->now.mono;
    d->cluster_power.index = power->index;

    _cleanup_(freep) char **due = xcalloc(UUIDS_MAX, sizeof *due);
    _cleanup_(freep) char **done = xcalloc(UUIDS_MAX, sizeof *done);
    struct round r = {d, s, view, state, power, SKEIN__CLUSTER_STEP__INIT};
    r.step.has_index = r.step.has_ends = 1;
    r.step.index = power->index;
    r.step.due = due;
    r.step.done = done;
    if (power->stage == POWER_STAGE(STARTING))
        plan_start(&r);
    else
        plan_shutdown(&r);
    if (r.step.n_due > 0)
        d->cluster_power.progress_at = s->now.mono;
    if (r.step.n_agents + r.step.n_due + r.step.n_done > 0 || r.step.ends)
        term_propose(d->term, s, KEY, LEADER_ENTRY(CLUSTER_STEP, cluster_step, &r.step));
    free(r.step.agents);
}
