/* dense_hosts.h - empties a host that has more VMs than one plan may move.
 *
 * The search and the policy's `accept` hook see the whole job, because a partly emptied host saves
 * nothing. The plan then keeps the first migrations. No state is needed to continue, as the host
 * has the fewest VMs at the next evaluation. */
#ifndef SKEIN_PLANNER_WORKER_EVALUATE_DENSE_HOSTS_H
#define SKEIN_PLANNER_WORKER_EVALUATE_DENSE_HOSTS_H

#include "planner/worker/evaluate/evaluate.h"

/* Repeats a consolidation that found nothing within its limit on moves, without that limit. */
int dense_hosts_plan_whole_job(struct evaluation *e, struct err *err);

/* Cuts an accepted consolidation to the limit, and lets its migrations run concurrently. */
int dense_hosts_keep_first_part(struct evaluation *e, struct err *err);

#endif
