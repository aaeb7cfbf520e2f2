/* stopped_vms.h - releases VMs from a stop that no start plan can end. Pure.
 *
 * The leader releases a VM from its stop (state/desired.h) if the VM still runs, so that a later
 * shutdown by a user is not undone. It also releases a protected VM that should start on a dead
 * host, which high availability then restarts. */
#ifndef SKEIN_AGENT_CORE_NEEDS_STOPPED_VMS_H
#define SKEIN_AGENT_CORE_NEEDS_STOPPED_VMS_H

#include "agent/core/needs/needs.h"

/* A guest that has not followed the request to shut down may still do so within this time. */
#define LATE_SHUTDOWN_MS (15 * (msec)60000)

void needs_release_stopped_vms(struct needs_pass *pass);

/* Takes the UUIDs of the VMs that should run according to the policy's last answer, and that the
 * policy has stopped or a user has started against it. An item {"retire": UUID} makes the policy's
 * stop final. */
void needs_release_for_policy(struct needs_pass *pass, const char *policy, const json_t *uuids);

#endif
