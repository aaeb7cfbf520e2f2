#include "agent/core/ha/whole.h"

#include "agent/core/ha/deleted.h"
#include "agent/core/ha/ha_priv.h"
#include "agent/core/ha/protection.h"
#include "agent/core/ha/records_0_7.h"
#include "proto/base/shell.h"
#include "proto/base/texts.h"
#include "proto/json_read.h"

/* Added to sequence numbers, to skip all statements that an outdated inventory has missed. */
#define SEQUENCE_GAP ((uint64_t)1 << 32)

/* ---- restore and recovery ---- */

static void expect_report(struct ha *ha, const char *host, uint64_t sequence)
{
    Skein__HostRecord *h = &ha_add_host(ha, host)->record;
    HA_SET(h, sequence, MAX(h->sequence, sequence) + SEQUENCE_GAP);
    HA_SET(h, unheard, ha->consent_vote != NULL);
}

static void distrust_vm(Skein__VmRecord *vm)
{
    /* Clear the list of former hosts. A listed host destroys its copy of the VM as obsolete, but
     * the VM may have moved back to that host in the meantime. */
    while (vm->n_former_hosts > 0)
        free(vm->former_hosts[--vm->n_former_hosts]);
    HA_SET(vm, unverified, 1);
    ha_doubt_holders(vm);
}

static void adopt_vm(struct ha *ha, const Skein__VmRecord *old, struct ha_time now)
{
    Skein__VmRecord record = *old;
    record.n_interruptions = 0;
    HA_SET(&record, parking, CLUSTER_TURN(NONE));
    HA_SET(&record, missing, 0);
    record.desired = record.starting = NULL;
    record.destination = NULL;
    Skein__VmRecord *vm = (Skein__VmRecord *)codec_copy(&record.base);
    /* A cluster shutdown is not restored. */
    bool has_turn = desired_get_turn(old) != CLUSTER_TURN(NONE);
    desired_set(vm, desired_of(has_turn ? vm : old), now);
    distrust_vm(vm);
    ha_insert_vm(ha, vm);
}

void ha_import_backup(struct ha *ha, const struct ha *backup, const json_t *hosts,
                      struct ha_time now)
{
    Skein__VmRecord *const *vms;
    if (ha->consent_vote != NULL)
        return;
    if (backup->consent_vote != NULL) {
        ha->consent_vote = (Skein__Vote *)codec_copy(&backup->consent_vote->base);
        ha->consent = backup->consent;
    }
    for (size_t i = 0, n = ha_vms(backup, &vms); i < n && !ha_is_full(ha); i++)
        if (ha_vm(ha, vms[i]->uuid) == NULL)
            adopt_vm(ha, vms[i], now);
    for (size_t i = 0; i < backup->n_deleted; i++)
        deleted_add(ha, backup->deleted[i]);
    for (size_t i = 0; i < backup->n_hosts; i++)
        if (!ha_is_proven_lost(backup->hosts[i]) ||
            json_list_contains(hosts, backup->hosts[i]->host))
            expect_report(ha, backup->hosts[i]->host, backup->hosts[i]->sequence);
    for (size_t i = 0; i < json_array_size(hosts) && ha->n_hosts < HA_HOSTS_MAX; i++)
        expect_report(ha, json_string_value(json_array_get(hosts, i)), 0);
    ha->protected_revision = now.index;
    ha_force_host_resync(ha, now);
}

void ha_import_stops(struct ha *ha, const struct ha *backup, struct ha_time now)
{
    Skein__VmRecord *const *vms;
    for (size_t i = 0, n = ha_list_governed_vms(backup, &vms); i < n; i++) {
        const Skein__VmRecord *known = ha_vm(ha, vms[i]->uuid);
        if (known == NULL || !desired_is_stopped_by_skein(vms[i]->desired))
            continue;
        if (known->desired->target != DESIRED(OFF) || known->desired->by != NULL)
            continue;
        Skein__VmRecord *vm = ha_edit(ha, vms[i]->uuid, NULL, now);
        desired_set(vm, *vms[i]->desired, now);
        ha_commit(ha, vm, now);
    }
}

void ha_distrust_inventory(struct ha *ha, const json_t *hosts, struct ha_time now)
{
    if (ha->consent_vote == NULL)
        return;
    ha_use_vms(ha);
    for (size_t i = 0; i < ha->vms.n; i++) {
        Skein__VmRecord *vm = ha_edit(ha, ha->vms.items[i]->uuid, NULL, now);
        distrust_vm(vm);
        /* The definition on this host becomes obsolete only once the VM runs elsewhere. */
        if (vm->protect && vm->state == HA_RECORD(INTERRUPTED))
            ha_add_former_host(vm, vm->host);
        ha_commit(ha, vm, now);
    }
    for (size_t i = 0; i < json_array_size(hosts); i++) {
        const char *host = json_string_value(json_array_get(hosts, i));
        if (ha_host(ha, host) == NULL && ha->n_hosts >= HA_HOSTS_MAX)
            continue;
        expect_report(ha, host, 0);
        /* The host may have returned since its loss, so an earlier proof no longer counts. */
        Skein__HostRecord *h = &ha_find_host(ha, host)->record;
        HA_SET(h, loss, 0);
        HA_SET(h, lost_at_ms, 0);
    }
    ha->protected_revision = now.index;
    ha_force_host_resync(ha, now);
}

void ha_expect_unknown_host(struct ha *ha, const char *host, struct ha_time now)
{
    if (ha_host(ha, host) != NULL || ha->n_hosts >= HA_HOSTS_MAX)
        return;
    expect_report(ha, host, 0);
    HA_SET(&ha_find_host(ha, host)->record, revision, now.index);
}

bool ha_awaits_host_report(const Skein__HostRecord *host)
{
    return host->unheard && !ha_is_proven_lost(host);
}

const char *ha_find_unreported_host(const struct ha *ha, const Skein__VmRecord *vm)
{
    for (size_t i = 0; vm->unverified && i < ha->n_hosts; i++)
        if (ha_awaits_host_report(ha->hosts[i]))
            return ha->hosts[i]->host;
    return NULL;
}

bool ha_keep_missing_vm(const struct ha *ha, Skein__VmRecord *vm, msec at)
{
    if (!vm->unverified || vm->definition == NULL)
        return false;
    for (size_t i = 0; i < ha->n_hosts; i++) {
        const Skein__HostRecord *h = ha->hosts[i];
        if (!h->unheard || text_is(h->host, vm->host))
            continue;
        replace_copy(&vm->host, h->host);
        vm->n_crashes_ms = 0;
        /* This state raises the finding that the VM is down, but causes no restart. */
        ha_set_state(vm, HA_RECORD(CRASHED), at);
        return true;
    }
    return false;
}

bool ha_vm_is_missing(const Skein__VmRecord *vm)
{
    return vm->unverified && vm->state == HA_RECORD(CRASHED) && vm->n_crashes_ms == 0;
}

int ha_check_start_after_shutdown_or_restore(const struct ha *ha, const Skein__VmRecord *vm,
                                             struct err *err)
{
    Skein__ClusterTurn turn = desired_get_turn(vm);
    if (turn == CLUSTER_TURN(WAIT) || turn == CLUSTER_TURN(STOP))
        return err_set(err, ERR_CONFLICT,
                       "VM %s was stopped with the whole cluster; it starts with: skein cluster "
                       "start",
                       vm->name);
    const char *host = ha_find_unreported_host(ha, vm);
    if (host != NULL)
        return err_set(err, ERR_CONFLICT,
                       "VM %s may be running on %s, which has not reported since the cluster "
                       "was restored or recovered; start its agent, or if that host is powered "
                       "off, run: %s",
                       vm->name, host, SHELL("skein ha confirm %s", host));
    return 0;
}

/* ---- cluster shutdown and start ---- */

bool ha_vm_stops_with_cluster(const Skein__VmRecord *vm)
{
    if (text_is(vm->obstacle, HA_OBSTACLE_MANAGED)) /* the VM's manager shuts it down */
        return false;
    bool is_restarting = vm->state == HA_RECORD(INTERRUPTED) && vm->protect && vm->n_holders > 0;
    return vm->state == HA_RECORD(RUNNING) || is_restarting ||
           desired_get_turn(vm) == CLUSTER_TURN(START);
}

static void set_turn(struct ha *ha, const char *uuid, Skein__ClusterTurn turn, const char *user,
                     struct ha_time now)
{
    Skein__VmRecord *vm = ha_edit(ha, uuid, NULL, now);
    Skein__DesiredState next = desired_make(DESIRED(OFF_UNTIL), DECIDED_BY(CLUSTER), user);
    desired_keep_precedence(&next, vm->desired);
    HA_SET(&next, turn, turn);
    desired_set(vm, next, now);
    /* If high availability is disabled before the restart, the VM's host starts it instead. */
    if (turn == CLUSTER_TURN(START) && vm->protect && vm->n_holders == 0)
        ha_schedule_restart(vm, now);
    ha_commit(ha, vm, now);
}

void ha_stop_vms_with_cluster(struct ha *ha, const char *user, struct ha_time now)
{
    Skein__VmRecord *const *vms = NULL;
    if (!now.keeps_desired) {
        records_0_7_park_running_vms(ha, now);
        return;
    }
    for (size_t i = 0, n = ha_vms(ha, &vms); i < n; i++) {
        /* Keep the turn STOP while the VM may be shutting down, so that a later start waits. */
        if (desired_get_turn(vms[i]) != CLUSTER_TURN(STOP) && ha_vm_stops_with_cluster(vms[i]))
            set_turn(ha, vms[i]->uuid, CLUSTER_TURN(WAIT), user, now);
    }
}

void ha_give_cluster_turn(struct ha *ha, const char *uuid, Skein__ClusterTurn turn,
                          const char *user, struct ha_time now)
{
    const Skein__VmRecord *vm = ha_vm(ha, uuid);
    if (vm == NULL)
        return;
    bool joins_shutdown = turn == CLUSTER_TURN(STOP) && ha_vm_stops_with_cluster(vm);
    if (!now.keeps_desired)
        records_0_7_set_parking(ha, uuid, turn, now);
    else if (desired_get_turn(vm) != CLUSTER_TURN(NONE) || joins_shutdown)
        set_turn(ha, uuid, turn, user, now);
}

void ha_end_cluster_stop(struct ha *ha, const char *uuid, struct ha_time now)
{
    const Skein__VmRecord *known = ha_vm(ha, uuid);
    if (known == NULL || desired_get_turn(known) == CLUSTER_TURN(NONE))
        return;
    if (!now.keeps_desired) {
        records_0_7_set_parking(ha, uuid, CLUSTER_TURN(NONE), now);
        return;
    }
    Skein__VmRecord *vm = ha_edit(ha, uuid, NULL, now);
    desired_end_stop(vm, now);
    ha_commit(ha, vm, now);
}

void ha_force_host_resync(struct ha *ha, struct ha_time now)
{
    ha->consent_revision = now.index;
}
