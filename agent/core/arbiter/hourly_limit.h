/* hourly_limit.h - the limit on migrations per hour, over all policies together.
 *
 * Each plan is made within the limit, but does not know the plans that were approved beside it.
 * The same migrations count as in planner/worker/evaluate/allowance.h. */
#ifndef SKEIN_AGENT_CORE_ARBITER_HOURLY_LIMIT_H
#define SKEIN_AGENT_CORE_ARBITER_HOURLY_LIMIT_H

#include "agent/core/arbiter/arbiter.h"

/* Returns ERR_LIMIT if starting the plan would exceed the limit. */
int hourly_limit_check(const struct arbiter *a, const struct plan *p, struct err *err);

#endif
