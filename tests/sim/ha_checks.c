/* ha_checks.c - the invariants of high availability. They are judged by what the simulated machines
 * do, and by the state of all committed entries.
 *
 *   H1  No VM runs on two hosts.
 *   H2  A VM starts on a host only after the voters have recorded that host as a holder. A VM
 *       that has moved since a restored backup is a new VM once all hosts have reported.
 *   H3  No agent destroys a running VM.
 *   H4  Skein does not start a VM whose shutdown the voters have recorded.
 *   H5  No fencer powers off a host that the voters reach, or whose libvirt answers the fencer.
 *   H6  No more running hosts are powered off than the hourly limit allows.
 *   H7  After the last fault, every VM that no user has shut down runs (ha_run.c). After a
 *       restore, this covers the VMs that had not moved or stopped since the backup.
 *   H8  That does not wait for the clocks to be corrected (ha_run.c).
 *   H9  No VM waits for an operator because of failures that ended in a power cut of all hosts.
 *   H10 A crashed VM waits for an operator only after its restarts are used up.
 *   H11 Skein does not restart a VM that keeps crashing more often than that.
 *   H12 Skein starts a VM only after the VM before it in the start order, or after its timeout.
 *   H13, H14  Priorities and warnings if capacity is short (ha_shortage.c).
 *   H15 After a disk move, only a user's request restarts a VM from the old image (disks.c).
 *   H16 After the last fault, every VM has a record, also if it has moved since a backup. */
#include "agent/core/ha/failures.h"
#include "agent/core/ha/whole.h"
#include "agent/core/state/fence.h"
#include "tests/sim/all.h"

/* A host must have been well for this long to count as well. The time covers frames that the
 * network delays, and the age of the answers on which a fencer may act. */
#define WELL_FOR_MS 8000

/* A start that the lost state has allowed can be under way for this long. */
#define GRANTED_FOR_MS 30000

static const Skein__VmRecord *record_of(const struct sim *s, int vm)
{
    return ha_vm(state_ha(s->witness), s->uuids[vm]);
}

static bool is_responsive(const struct sim *s, int host)
{
    const struct sim_host *h = &s->hosts[host];
    return h->node != NULL && h->frozen_until <= s->now && h->disk_slow_until <= s->now;
}

static bool is_healthy(const struct sim *s, int host)
{
    int voters[SIM_HOSTS_MAX];
    size_t n = electors_list(s, voters), reaching = 0;
    for (size_t i = 0; i < n; i++)
        reaching +=
            voters[i] != host && is_responsive(s, voters[i]) && agent_reachable(s, host, voters[i]);
    return is_responsive(s, host) && reaching > n / 2;
}

static void keep_since(const struct sim *s, msec *since, bool holds)
{
    if (!holds)
        *since = 0;
    else if (*since == 0)
        *since = s->now;
}

void ha_check_tick(struct sim *s)
{
    for (int i = 0; i < s->n_hosts; i++) {
        struct ha_sim_host *h = &s->ha->hosts[i];
        keep_since(s, &h->healthy_since, is_healthy(s, i));
        for (int k = 0; k < s->n_hosts; k++)
            keep_since(s, &h->answers_since[k], is_responsive(s, k) && ha_libvirt_answers(s, k, i));
    }
}

void ha_check_domain(struct sim *s, int host, int vm)
{
    const struct dom *d = &s->doms[host][vm];
    for (int i = 0; d->present && d->state == SKEIN__VM_STATE__VM_RUNNING && i < s->n_hosts; i++)
        if (i != host && s->doms[i][vm].present &&
            s->doms[i][vm].state == SKEIN__VM_STATE__VM_RUNNING)
            sim_fail(s, "invariant H1 is broken: %s runs on %s and on %s", s->vm_names[vm],
                     s->hosts[i].name, s->hosts[host].name);
}

/* The VM must wait if the VM before it has been recorded as down throughout its own outage. */
static void follow_start_order(struct sim *s)
{
    struct ha_sim_vm *v = &s->ha->vms[HA_AFTER_VM];
    const Skein__VmRecord *first = record_of(s, 0), *second = record_of(s, HA_AFTER_VM);
    if (first == NULL || second == NULL)
        return;
    bool is_down = second->state == HA_RECORD(INTERRUPTED);
    if (is_down && v->outage != second->down_since_ms) {
        v->outage = second->down_since_ms;
        v->waits_since = s->now;
        v->must_wait = s->ha->state_lost_at == 0 || !second->unverified;
    }
    if (is_down && v->must_wait && first->state == HA_RECORD(RUNNING) && v->waits_since < s->now)
        s->counts->ordered_starts++;
    v->must_wait =
        v->must_wait && is_down && first->protect && first->state == HA_RECORD(INTERRUPTED);
}

static bool is_restart_requested(const Skein__VmRecord *record, const struct state_change *change)
{
    if (change->kind != STATE_HA || change->ha != HA_RESTART || record->n_interruptions == 0)
        return false;
    const Skein__VmInterruption *last = record->interruptions[record->n_interruptions - 1];
    return last->proof == HA_PROOF(REQUEST) && (msec)last->at_ms == change->at;
}

void ha_check_committed(struct sim *s, const struct state_change *change)
{
    s->counts->losses += change->kind == STATE_LOST;
    s->counts->cluster_freezes += change->kind == STATE_ADMIN && change->admin == ADMIN_FREEZE;
    s->counts->confirmations += change->kind == STATE_HA && change->ha == HA_CONFIRM;
    if (change->kind == STATE_LOST || change->kind == STATE_HA || change->kind == STATE_FENCE)
        SIM_TRACE(s, "committed: %s %s",
                  change->kind == STATE_LOST ? "the loss of"
                  : change->kind == STATE_HA ? ha_verb_name(change->ha)
                                             : change->stage,
                  change->about);
    if (s->ha->has_order)
        follow_start_order(s);
    for (int vm = 0; vm < s->n_vms; vm++) {
        const Skein__VmRecord *record = record_of(s, vm);
        if (record == NULL)
            continue;
        if (is_restart_requested(record, change))
            disks_accept_stored_definition(s, vm, record);
        if (record->protect && !record->unverified && record->state == HA_RECORD(RUNNING))
            s->ha->vms[vm].is_outdated = false;
        /* A VM that was running when the cluster's shutdown began starts with the cluster. */
        bool starts_with_cluster = desired_get_turn(record) != CLUSTER_TURN(NONE);
        if (s->ha->vms[vm].shut_down && record->state == HA_RECORD(STOPPED) &&
            record->n_holders == 0 && !starts_with_cluster)
            s->ha->vms[vm].shutdown_noticed = true;
        struct ha_sim_vm *v = &s->ha->vms[vm];
        /* The limit does not apply during a migration, or before a user's start is reported. */
        if (record->state == HA_RECORD(INTERRUPTED))
            v->down_by_crash = ha_vm_is_down_after_crash(record) && v->is_settled;
        else
            v->is_settled = record->state != HA_RECORD(STOPPED) && record->n_holders <= 1;
        if (record->n_crashes_ms == 0) /* an operator has released the VM */
            s->ha->vms[vm].crash_restarts = 0;
        if (record->state == HA_RECORD(RUNNING)) /* a report that was under way */
            s->ha->vms[vm].shutdown_noticed = false;
        if (change->kind == STATE_INVENTORY && strcmp(change->about, record->host) == 0)
            SIM_TRACE(s, "committed: %s is %s on %s, with %zu holders%s%s", record->name,
                      ha_state_name(record->state), record->host, record->n_holders,
                      record->protect ? "" : ", unprotected",
                      desired_get_turn(record) != CLUSTER_TURN(NONE) ? ", parked" : "");
    }
}

static bool have_all_reported(const struct sim *s)
{
    Skein__HostRecord *const *hosts = NULL;
    size_t n_hosts = ha_hosts(state_ha(s->witness), &hosts);
    for (size_t i = 0; i < n_hosts; i++)
        if (ha_awaits_host_report(hosts[i]))
            return false;
    return !ha_is_state_lost(s);
}

void ha_check_started(struct sim *s, int host, int vm, bool by_skein)
{
    struct ha_sim_vm *v = &s->ha->vms[vm];
    const Skein__VmRecord *record = record_of(s, vm);
    bool was_granted = v->held_at_loss[host] && s->now - s->ha->state_lost_at < GRANTED_FOR_MS;
    bool is_new = v->is_outdated && (record == NULL || !record->protect) && have_all_reported(s);
    /* In the modes of all.h and days.h, and in a scenario, high availability can be disabled. */
    bool is_unprotected = (s->all != NULL || s->ha->is_disabled) &&
                          (record == NULL || !record->protect || !s->ha->hosts[host].listed[vm]);
    if (!was_granted && !is_new && !is_unprotected &&
        (record == NULL || ha_holder(record, s->hosts[host].name) == NULL))
        sim_fail(s, "invariant H2 is broken: %s starts on %s, which is not its holder",
                 s->vm_names[vm], s->hosts[host].name);
    if (by_skein && v->must_wait && s->now - v->waits_since < HA_AFTER_TIMEOUT_S * 1000)
        sim_fail(s, "invariant H12 is broken: %s starts before %s", s->vm_names[vm],
                 s->vm_names[0]);
    if (by_skein && v->shutdown_noticed && !v->start_requested)
        sim_fail(s, "invariant H4 is broken: %s starts %s, which a user has shut down",
                 s->hosts[host].name, s->vm_names[vm]);
    /* A start that the voters never saw running belongs to the same crash. */
    if (by_skein && record != NULL && v->down_by_crash &&
        v->restarted_after != record->down_since_ms) {
        v->restarted_after = record->down_since_ms;
        if (++v->crash_restarts > HA_CRASH_RESTARTS && !s->ha->clocks_were_wrong)
            sim_fail(s, "invariant H11 is broken: %s is restarted after crash number %u",
                     s->vm_names[vm], v->crash_restarts);
    }
    for (int i = 0; by_skein && i < s->n_hosts; i++)
        if (llabs(s->hosts[i].skew) > s->hosts[i].conf.clock_skew_limit && !s->ha->hosts[i].off) {
            s->counts->restarts_with_wrong_clocks++;
            break;
        }
    if (s->all != NULL)
        all_note_office_start(s, vm, by_skein);
    v->shut_down = v->shutdown_noticed = false;
    v->restarts += by_skein;
    s->counts->restarts += by_skein;
    s->counts->restarts_after_restore += by_skein && s->ha->state_lost_at != 0;
}

void ha_check_destroy(struct sim *s, int host, int vm)
{
    sim_fail(s, "invariant H3 is broken: %s destroys %s, which is running", s->hosts[host].name,
             s->vm_names[vm]);
}

static bool has_lasted(const struct sim *s, msec since)
{
    return since != 0 && s->now - since >= WELL_FOR_MS;
}

void ha_check_power_off(struct sim *s, const struct sim_host *fencer, int host)
{
    struct ha_sim_host *h = &s->ha->hosts[host];
    unsigned fenced = 0;
    const Skein__FenceDrill *drill = state_fence_drill(s->witness);
    bool is_drilled = s->all != NULL &&
                      fence_drill_is_open(drill, SIM_WALL + s->skipped + s->now) &&
                      text_is(drill->about->host, s->hosts[host].name);
    if (!s->ha->ready || h->off || is_drilled) /* in the other modes, the drills come first */
        return;
    if (has_lasted(s, h->healthy_since) || has_lasted(s, h->answers_since[fencer->index]))
        sim_fail(s, "invariant H5 is broken: %s powers off %s, which is reachable", fencer->name,
                 s->hosts[host].name);
    s->counts->fences++;
    h->fenced = true;
    for (int i = 0; i < s->n_hosts; i++)
        fenced += s->ha->hosts[i].fenced;
    if (fenced > s->ha->fences_per_hour && !s->ha->clocks_were_wrong) /* they measure the hour */
        sim_fail(s, "invariant H6 is broken: %s is host number %u that is powered off",
                 s->hosts[host].name, fenced);
}

void ha_check_waits(struct sim *s, int vm)
{
    const struct ha_sim_vm *v = &s->ha->vms[vm];
    const Skein__VmRecord *record = record_of(s, vm);
    if (record->state == HA_RECORD(INTERRUPTED)) {
        if (s->ha->had_blackout && !v->lost_host)
            sim_fail(s, "invariant H9 is broken: %s waits for an operator after a power cut",
                     s->vm_names[vm]);
        return;
    }
    if (ha_get_vm_fault(record) == HA_FAULT(PANIC) && !s->ha->restarts_panicked)
        return;
    if (v->is_outdated && ha_vm_is_missing(record))
        return;
    s->counts->crash_limits++;
    if (v->crashes <= HA_CRASH_RESTARTS)
        sim_fail(s, "invariant H10 is broken: %s waits for an operator after %u crashes",
                 s->vm_names[vm], v->crashes);
}

void ha_check_recorded(struct sim *s)
{
    for (int vm = 0; vm < s->n_vms; vm++)
        if (record_of(s, vm) == NULL)
            sim_fail(s, "invariant H16 is broken: %s has no record", s->vm_names[vm]);
}

int ha_first_down(const struct sim *s)
{
    for (int vm = 0; vm < s->n_vms; vm++)
        if (!s->ha->vms[vm].shut_down && !s->ha->vms[vm].is_outdated && ha_running_on(s, vm) < 0)
            return vm;
    return -1;
}
