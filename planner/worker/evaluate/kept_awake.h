/* kept_awake.h - c:wake() as a standing wish. Inside the worker only.
 *
 * An optimising plan puts no host into standby that an active policy asks to wake, either now or in
 * the cluster as it would be after the plan. The second question covers the policies that name only
 * the hosts in standby, or that need just one host of a group. */
#ifndef SKEIN_PLANNER_WORKER_EVALUATE_KEPT_AWAKE_H
#define SKEIN_PLANNER_WORKER_EVALUATE_KEPT_AWAKE_H

#include "planner/worker/evaluate/evaluate.h"

/* Searches with `plan` until the result respects those wishes. Lists the hosts in e->kept_awake. */
int kept_awake_plan(struct evaluation *e, int (*plan)(struct evaluation *e, struct err *err),
                    struct err *err);

#endif
