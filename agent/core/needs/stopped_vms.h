/* stopped_vms.h - the leader's duties for the VMs that Skein has stopped. Pure.
 *
 * The leader starts the VMs whose cause has ended (state/stopped_vms.h). It removes the record of a
 * VM that runs again or no longer exists, so that a later shutdown by a user is not undone. */
#ifndef SKEIN_AGENT_CORE_NEEDS_STOPPED_VMS_H
#define SKEIN_AGENT_CORE_NEEDS_STOPPED_VMS_H

#include "agent/core/needs/needs.h"

void needs_state_stopped_vms(struct needs_pass *pass);

/* Takes the result of the last request, if that was for stopped VMs. `obstacle` is NULL if the
 * request has produced a plan. */
void needs_note_start_obstacle(struct needs *needs, const char *obstacle);

#endif
