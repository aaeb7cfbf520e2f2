/* starts.h - the producer for every VM that should run and does not. Pure.
 *
 * state/starts.h selects the VMs. Those that start from their own definitions go to the planner.
 * Each of them is in at most one open plan, and the plans run side by side. A recovery is a need
 * with a higher priority, which recover.c plans without the worker, so that no policy can delay it.
 */
#ifndef SKEIN_AGENT_CORE_NEEDS_STARTS_H
#define SKEIN_AGENT_CORE_NEEDS_STARTS_H

#include "agent/core/needs/needs.h"

void needs_state_starts(struct needs_pass *pass);

/* Takes the result of the last request, if that was for starts. `obstacle` is NULL if the request
 * has produced a plan. */
void needs_note_start_obstacle(struct needs *needs, const char *obstacle);

#endif
