/* desired.h - the desired state of a VM (ha/desired.h), as the leader and the API read it.
 *
 * A policy, or a drain with the fallback "restart", stops a VM until its cause has ended. A policy
 * starts its own VMs. When the policy is no longer on, or the drain has ended, the leader starts
 * them with a plan of the class "start", which the approval of the shutdown covers. Such a plan
 * also starts an unprotected VM again on its host, after the host or the VM has failed. */
#ifndef SKEIN_AGENT_CORE_STATE_DESIRED_H
#define SKEIN_AGENT_CORE_STATE_DESIRED_H

#include "agent/core/ha/desired.h"
#include "agent/core/state/state.h"

/* The fallback of a drain whose VMs start again. */
#define DESIRED_RESTART_FALLBACK "restart"

/* Returns a copy that borrows from the state. */
Skein__DesiredState state_get_desired(const struct state *st, const Skein__VmRecord *vm);

/* Visits the VMs for which desired_is_governed() holds, by UUID. Initialise it with zeros. */
struct governed_cursor {
    size_t next;
    const Skein__VmRecord *vm;
    Skein__DesiredState desired;
};

bool state_next_governed_vm(const struct state *st,
                            struct governed_cursor *at); /* st may be NULL */

/* Returns the desired state that this shutdown or suspension sets. It borrows from the plan. */
Skein__DesiredState state_describe_stop(const struct state *st, const struct plan_body *body,
                                        const struct plan_move *move);

/* Returns true if Skein has stopped the VM, and the cause has ended: the host is in service again,
 * or the policy is not on. */
bool state_stop_has_ended(const struct state *st, const Skein__DesiredState *desired);

/* Returns the wall-clock time before which a failed start is not repeated, or 0. */
msec state_get_start_retry_time(const struct state *st, const Skein__DesiredState *desired);

/* Returns the open start plan that wakes hosts, or NULL. The VMs that need a host wait for it. */
const struct plan *state_find_plan_waking_for_starts(const struct state *state);

#endif
