/* start_plan.h - the plan that answers a user's request to start a VM. Pure.
 *
 * The user has chosen the host, normally with a placement. The leader checks that host again when
 * it makes the plan and before it permits the start, and reserves the capacity in between. */
#ifndef SKEIN_AGENT_CORE_NEEDS_START_PLAN_H
#define SKEIN_AGENT_CORE_NEEDS_START_PLAN_H

#include "agent/core/needs/needs.h"

/* Makes and checks the plan in a task, and passes it to needs_requests_heard().
 * In the plan's snapshot, a new VM is shut off on its host. */
void needs_start_plan(struct needs *needs, struct step *s, const struct view *view,
                      const struct state *state, const Skein__RequestRecord *request,
                      const char *reason);

#endif
