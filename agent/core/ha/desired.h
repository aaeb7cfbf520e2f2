/* desired.h - whether a VM should run, and who has decided that. Part of the replicated state.
 *
 * VmRecord.desired is the wish, and VmRecord.state is what the hosts have observed. Only these
 * events change the wish:
 *
 *   Event                                            Desired state
 *   The VM is seen to start                          running
 *   The VM is seen to shut down, or to be deleted    off, unless Skein has asked for the shutdown
 *   Permit of a shutdown (state/desired.h)           off until the policy or the drain releases it
 *   A policy retires the VM (c:retire)               off
 *   skein cluster shutdown (whole.h)                 off until the cluster start
 *   The cause of a stop has ended                    running
 *   skein ha restart, skein ha acknowledge           running, off
 *
 * A failure or a missing report never changes it. A VM that should run and does not is always
 * recorded as interrupted or crashed, so ha_down_vms() lists it.
 *
 * The functions that change a record require one that is under edit (ha_priv.h), and do nothing in
 * a cluster of version 0.7 (records_0_7.h). */
#ifndef SKEIN_AGENT_CORE_HA_DESIRED_H
#define SKEIN_AGENT_CORE_HA_DESIRED_H

#include "agent/core/ha/ha.h"

#define DESIRED(target) SKEIN__DESIRED_TARGET__DESIRED_##target
#define DECIDED_BY(source) SKEIN__DESIRED_SOURCE__DECIDED_BY_##source
#define CLUSTER_TURN(turn) SKEIN__CLUSTER_TURN__TURN_##turn

/* A permitted start that is not observed within this time does not explain a later one. */
#define DESIRED_PENDING_MS (10 * (msec)60000)

/* ---- queries ---- */

/* Returns a copy that borrows from the record. With a state, call state_get_desired() instead. */
Skein__DesiredState desired_of(const Skein__VmRecord *vm);

/* Returns CLUSTER_TURN(NONE) unless the VM is off until the cluster start. */
Skein__ClusterTurn desired_get_turn(const Skein__VmRecord *vm);
/* Returns true if a cluster start has left it to high availability to start the VM. */
bool desired_awaits_recovery(const Skein__VmRecord *vm);

/* Returns true if the VM should start again on its own host, because the host or the VM has failed.
 * High availability restarts the protected VMs instead. */
bool desired_awaits_own_host(const Skein__VmRecord *vm);

/* Returns true if a policy or a drain has stopped the VM, and Skein is to start it again. */
bool desired_is_stopped_by_skein(const Skein__DesiredState *desired);
/* Returns true if Skein has asked the guest to shut down, and has not seen that happen. */
bool desired_is_stopping(const Skein__DesiredState *desired);
/* Returns true if the leader or the policies have to know the desired state. */
bool desired_is_governed(const Skein__DesiredState *desired);
/* Returns the policy that has stopped the VM, or NULL. */
const char *desired_get_policy(const Skein__DesiredState *desired);

const char *desired_target_name(Skein__DesiredTarget target); /* "running", "off", "off-until" */
const char *desired_source_name(Skein__DesiredSource source); /* "user", "policy" ... */

/* ---- changes ---- */

Skein__DesiredState desired_make(Skein__DesiredTarget target, Skein__DesiredSource source,
                                 const char *by); /* borrows `by`, which may be NULL */
/* A user's start outlasts a cluster shutdown. `next` then borrows from `previous`. */
void desired_keep_precedence(Skein__DesiredState *next, const Skein__DesiredState *previous);
/* `next` may borrow from the record. */
void desired_set(Skein__VmRecord *vm, Skein__DesiredState next, struct ha_time now);

/* Follows a change of the observed state. `report` is NULL unless the VM's host has reported it. */
void desired_follow_state(Skein__VmRecord *vm, Skein__RecordState before,
                          const Skein__VmReport *report, struct ha_time now);
/* The VM has started, or a user has asked for that. `report` may be NULL. */
void desired_note_start(Skein__VmRecord *vm, Skein__DesiredState next,
                        const Skein__VmReport *report, struct ha_time now);

/* The VM has stopped on its host, but is recorded as running until its other holders are gone. */
void desired_note_stop(Skein__VmRecord *vm, struct ha_time now);

/* Skein no longer starts the VM, if it is this policy that has stopped it. */
void desired_make_stop_final(Skein__VmRecord *vm, const char *policy, struct ha_time now);

/* The VM should run again. Unless it does, it is recorded as down, so that the health reports it,
 * and high availability restarts it if it is protected. */
void desired_end_stop(Skein__VmRecord *vm, struct ha_time now);

#endif
