#include "agent/core/ha/records_0_7.h"

#include "agent/core/ha/desired.h"
#include "agent/core/ha/ha_priv.h"
#include "agent/core/ha/protection.h"
#include "agent/core/ha/whole.h"
#include "proto/base/texts.h"

Skein__DesiredState records_0_7_derive_desired(const Skein__VmRecord *vm)
{
    if (vm->parking == CLUSTER_TURN(NONE)) {
        bool is_off = vm->state == HA_RECORD(STOPPED);
        return desired_make(is_off ? DESIRED(OFF) : DESIRED(RUNNING), DECIDED_BY(HOST), NULL);
    }
    Skein__DesiredState desired = desired_make(DESIRED(OFF_UNTIL), DECIDED_BY(CLUSTER), NULL);
    /* Any mark keeps a protected VM from starting, so such a VM needs another turn. */
    bool needs_turn = vm->protect && vm->parking == CLUSTER_TURN(START);
    HA_SET(&desired, turn, needs_turn ? CLUSTER_TURN(WAIT) : vm->parking);
    return desired;
}

void records_0_7_convert(struct ha *ha, const char *uuid, const char *name, const char *host,
                         Skein__DesiredState desired, struct ha_time now)
{
    Skein__DesiredState *copy = CODEC_COPY(&desired);
    Skein__VmRecord *vm = ha_edit(ha, uuid, host, now);
    if (name != NULL)
        replace_copy(&vm->name, name);
    skein__desired_state__free_unpacked(vm->desired, NULL);
    vm->desired = copy;
    HA_SET(vm, parking, CLUSTER_TURN(NONE));
    ha_commit(ha, vm, now);
}

/* ---- cluster shutdown and start ---- */

static void mark_vm(struct ha *ha, const char *uuid, Skein__ClusterTurn mark, struct ha_time now)
{
    Skein__VmRecord *vm = ha_edit(ha, uuid, NULL, now);
    HA_SET(vm, parking, mark);
    ha_commit(ha, vm, now);
}

void records_0_7_park_running_vms(struct ha *ha, struct ha_time now)
{
    Skein__VmRecord *const *vms = NULL;
    size_t n_vms = ha_vms(ha, &vms);
    for (size_t i = 0; i < n_vms; i++) {
        Skein__VmRecord *vm = vms[i];
        if (vm->parking == CLUSTER_TURN(STOP) || text_is(vm->obstacle, HA_OBSTACLE_MANAGED))
            continue;
        if (vm->parking == CLUSTER_TURN(START) || ha_vm_stops_with_cluster(vm))
            mark_vm(ha, vm->uuid, CLUSTER_TURN(WAIT), now);
    }
}

void records_0_7_set_parking(struct ha *ha, const char *uuid, Skein__ClusterTurn mark,
                             struct ha_time now)
{
    const Skein__VmRecord *vm = ha_vm(ha, uuid);
    if (vm == NULL)
        return;
    bool joins_shutdown = mark == CLUSTER_TURN(STOP) && ha_vm_stops_with_cluster(vm);
    if (vm->parking == CLUSTER_TURN(NONE) && !joins_shutdown)
        return;
    if (mark != CLUSTER_TURN(START) || !vm->protect) {
        mark_vm(ha, uuid, mark, now);
        return;
    }
    mark_vm(ha, uuid, CLUSTER_TURN(NONE), now);
    if (vm->n_holders == 0)
        ha_request_restart(ha, uuid, NULL, now);
}

/* The VM has stopped on its host, and is recorded as running only because the other host of a
 * migration has not released it. That host's next report would record a shutdown by a user. */
static bool is_only_held_elsewhere(const Skein__VmRecord *vm)
{
    return vm->state == HA_RECORD(RUNNING) && vm->n_holders > 0 && ha_holder(vm, vm->host) == NULL;
}

void records_0_7_note_failed_start(struct ha *ha, const char *uuid, struct ha_time now)
{
    const Skein__VmRecord *vm = ha_vm(ha, uuid);
    if (vm == NULL || vm->parking == CLUSTER_TURN(NONE))
        return;
    bool has_failed = vm->parking == CLUSTER_TURN(START) && vm->n_holders == 0;
    /* The voters before 0.7.0 only clear the mark of a VM that has a holder. */
    if (has_failed || (now.records_lost_protection && is_only_held_elsewhere(vm)))
        ha_request_restart(ha, uuid, NULL, now);
}

/* ---- migrations ---- */

void records_0_7_relocate_vm(struct ha *ha, const char *uuid, const char *host, struct ha_time now)
{
    Skein__VmRecord *vm = ha_edit(ha, uuid, NULL, now);
    ha_move_definition(vm, host);
    ha_commit(ha, vm, now);
}

void records_0_7_presume_arrival(struct ha *ha, const char *uuid, const char *host,
                                 struct ha_time now)
{
    Skein__VmRecord *vm = ha_edit(ha, uuid, NULL, now);
    ha_hand_over(ha, vm, host, now);
    ha_commit(ha, vm, now);
}
