/* stopped_vms.h - the record of the VMs that Skein has shut down and is to start again. Part of the
 * replicated state.
 *
 * The permit of a shutdown adds a record if a policy stops the VM, or a drain with the fallback
 * "restart". A successful start removes the record. The leader removes it when the VM runs again or
 * no longer exists (needs/stopped_vms.h).
 *
 * A policy starts its own VMs. When the cause of a record has ended, the leader starts the VM with
 * a plan of the class "start", which the approval of the shutdown covers.
 *
 * Until all voters support the record, each voter derives it from the stored plans. Such records
 * are "inherited", and the leader never starts their VMs by itself. */
#ifndef SKEIN_AGENT_CORE_STATE_STOPPED_VMS_H
#define SKEIN_AGENT_CORE_STATE_STOPPED_VMS_H

#include "agent/core/state/state.h"

/* The fallback of a drain whose shutdowns are recorded. */
#define STOPPED_VMS_FALLBACK "restart"

/* Returns true once all voters have had version 0.7.0. From then on, the state follows that
 * version's rules, so no older host may become a voter. */
bool state_follows_0_7_rules(const struct state *st);

/* Returns all records, sorted by UUID. st may be NULL. */
size_t stopped_vms_list(const struct state *st, Skein__StoppedVm *const **ret);
const Skein__StoppedVm *stopped_vms_find(const struct state *st, const char *uuid); /* or NULL */

/* Returns the policy that has stopped the VM, or NULL. `record` may be NULL. */
const char *stopped_vm_get_policy(const Skein__StoppedVm *record);

/* Returns true if the cause has ended: the host is in service again, or the policy is not on. */
bool stopped_vm_is_due(const struct state *st, const Skein__StoppedVm *record);

/* Returns the wall-clock time before which a failed start is not repeated, or 0. */
msec stopped_vm_get_retry_time(const struct state *st, const Skein__StoppedVm *record);

#endif
