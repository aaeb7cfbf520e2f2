/* start_plan.h - the plan that answers a user's request to start a VM. Pure.
 *
 * The user has chosen the host, normally with a placement. The leader checks that host again when
 * it makes the plan and before it permits the start, and reserves the capacity in between. */
#ifndef SKEIN_AGENT_CORE_LEADER_START_PLAN_H
#define SKEIN_AGENT_CORE_LEADER_START_PLAN_H

#include "agent/core/leader/leader_priv.h"

/* Makes and checks the plan, in a large fleet as a task, and passes it to leader_requests_heard().
 * In the plan's snapshot, a new VM is shut off on its host. */
void leader_start_plan(struct leader *d, struct step *s, const struct view *view,
                       const struct state *state, const Skein__RequestRecord *request,
                       const char *reason);

/* Checks whether the host can still take the VM of this start action. Returns false while a task
 * is working on that. Otherwise sets *ret to the obstacle, or to ERR_OK. */
bool leader_start_check(const struct drive *v, struct err *ret);

#endif
