/* wake.h - decides which hosts in standby to wake, for all kinds of plans. Pure.
 *
 * A host in standby wakes if the job cannot succeed without it, and only then. Hosts that draw less
 * power wake first. A host stays up for a minimum time after it has woken, while it has two
 * wake-ups within the last day, and while a job needs it. */
#ifndef SKEIN_PLANNER_CORE_WAKE_H
#define SKEIN_PLANNER_CORE_WAKE_H

#include "planner/core/constraints/problem.h"

/* ---- which hosts wake ---- */

/* Is the host in standby, and may a job that needs capacity wake it? */
bool wake_is_allowed(const struct model *m, int host);
bool wake_has_candidate(const struct model *m); /* for any host */

/* Returns the job's shortfall if the hosts in `wake` ([n_hosts]) are up, or 0 if there is none. If
 * the result is at most `accepted`, these hosts become the current choice. */
typedef int64_t wake_trial(void *ctx, const bool *wake, int64_t accepted);

/* Chooses a small set of low-power hosts that reduces the shortfall as much as waking all hosts
 * would. ret ([n_hosts]) must be all false on entry. Returns the remaining shortfall. */
int64_t wake_choose_hosts(const struct model *m, int64_t shortfall, wake_trial *trial, void *ctx,
                          bool *ret);

/* ---- plans ---- */

/* The action that wakes the host in the first step, without a reason. */
struct planner_action wake_make_action(const struct model *m, int host);

/* Replaces *r by a plan that first wakes hosts, if that places more VMs or restores N+k. */
int wake_replan_if_needed(const struct planner_problem *p, struct planner_result **r,
                          struct err *err);

/* The hosts of p->wake wake in a first step, and the rest is planned as if they were up. */
int wake_hosts_then_plan(const struct planner_problem *p, struct planner_result **r,
                         struct err *err);

/* ---- which hosts stay up ---- */

/* Describes h->needed_for, which must not be NULL, for use in a message. */
const char *wake_job_name(const struct model_host *h);

/* Has the host woken recently or often, does a job need it, or does its tag forbid standby? */
bool wake_must_stay_awake(const struct model *m, int host, msec now);

/* True if a drain still has VMs to move. Any host may then be needed for them or for N+k. */
bool wake_drain_is_pending(const struct model *m, msec now);

#endif
