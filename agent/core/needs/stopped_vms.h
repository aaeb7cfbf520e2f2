/* stopped_vms.h - starts the VMs that should run from their own definitions. Pure.
 *
 * The leader starts the VMs that Skein has stopped when the cause has ended (state/desired.h), and
 * the unprotected VMs that have crashed, or whose failed host has returned. Each VM is in at most
 * one open plan, and the plans run side by side. The leader releases a VM from its stop if the VM
 * still runs, so that a later shutdown by a user is not undone. It also releases a protected VM
 * that should start on a dead host, which high availability then restarts. */
#ifndef SKEIN_AGENT_CORE_NEEDS_STOPPED_VMS_H
#define SKEIN_AGENT_CORE_NEEDS_STOPPED_VMS_H

#include "agent/core/needs/needs.h"

/* A guest that has not followed the request to shut down may still do so within this time. */
#define LATE_SHUTDOWN_MS (15 * (msec)60000)

void needs_state_stopped_vms(struct needs_pass *pass);

/* Takes the UUIDs of the VMs that should run according to the policy's last answer, and that the
 * policy has stopped or a user has started against it. An item {"retire": UUID} makes the policy's
 * stop final. */
void needs_release_for_policy(struct needs_pass *pass, const char *policy, const json_t *uuids);

/* Takes the result of the last request, if that was for stopped VMs. `obstacle` is NULL if the
 * request has produced a plan. */
void needs_note_start_obstacle(struct needs *needs, const char *obstacle);

#endif
