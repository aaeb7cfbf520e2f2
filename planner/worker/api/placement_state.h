/* placement_state.h - can a policy's trigger pass data to the hooks that a placement uses? */
#ifndef SKEIN_PLANNER_WORKER_API_PLACEMENT_STATE_H
#define SKEIN_PLANNER_WORKER_API_PLACEMENT_STATE_H

#include "planner/worker/api/policy.h"

/* False only if filter, objective and rules can reach no variable of the policy's file, other than
 * functions for which the same holds. Never raises. */
bool placement_hooks_keep_state(const struct policy *p);

#endif
