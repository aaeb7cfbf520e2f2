/* wake.h - the rule for power that every job uses. Pure.
 *
 * A host in standby wakes if the job cannot succeed without it, and only then. Hosts that draw less
 * power wake first. A host stays up for a minimum time after it has woken, and while a job needs
 * it.
 */
#ifndef SKEIN_PLANNER_CORE_WAKE_H
#define SKEIN_PLANNER_CORE_WAKE_H

#include "planner/core/constraints/problem.h"

/* ---- which hosts wake ---- */

/* Is the host in standby, and may a job that needs capacity wake it? */
bool wake_can(const struct model *m, int host);
bool wake_is_possible(const struct model *m); /* for any host */

/* How much a job lacks if the hosts of `wake` ([n_hosts]) are up; 0 if it lacks nothing. A result
 * of at most `accepted` makes these hosts the current choice. */
typedef int64_t wake_trial(void *ctx, const bool *wake, int64_t accepted);

/* Chooses few and thrifty hosts that reduce the job's shortfall as far as all hosts would.
 * ret ([n_hosts]) begins as false. Returns the remaining shortfall. */
int64_t wake_choose(const struct model *m, int64_t shortfall, wake_trial *trial, void *ctx,
                    bool *ret);

/* ---- plans ---- */

/* The action that wakes the host in the first step, without a reason. */
struct planner_action wake_action(const struct model *m, int host);

/* Replaces *r by a plan that first wakes hosts, if that places more VMs or restores N+k. */
int wake_as_needed(const struct planner_problem *p, struct planner_result **r, struct err *err);

/* The hosts of p->wake wake in a first step, and the rest is planned as if they were up. */
int wake_first(const struct planner_problem *p, struct planner_result **r, struct err *err);

/* ---- which hosts stay up ---- */

/* h->needed_for, which is not NULL, for a message. */
const char *wake_job_name(const struct model_host *h);

/* Has the host woken recently, does a job need it, or does its tag forbid standby? */
bool wake_keeps_up(const struct model *m, int host, msec now);

/* Does a drain have VMs left to move? Any host may then be needed for them or for the reserve. */
bool wake_drain_waits(const struct model *m, msec now);

#endif
