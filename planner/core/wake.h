/* wake.h - decides which hosts in standby to wake, for all kinds of plans. Pure.
 *
 * A host is woken only if a plan cannot reach its goal without that host, or if a relief would
 * otherwise need many migrations to make room. Hosts that draw less power are woken first. A woken
 * host stays up for a minimum time, and while a plan, a rolling update or a placement needs it. */
#ifndef SKEIN_PLANNER_CORE_WAKE_H
#define SKEIN_PLANNER_CORE_WAKE_H

#include "planner/core/constraints/problem.h"

/* ---- choosing the hosts to wake ---- */

/* Returns true if the host is in standby and may be woken to provide capacity. */
bool wake_host_may_be_woken(const struct model *m, int host);
bool wake_any_host_may_be_woken(const struct model *m); /* true if any host may be woken */

/* A callback that returns how much capacity is still missing if the hosts in `wake` ([n_hosts]) are
 * up. If the result is at most `accepted`, these hosts become the current choice. */
typedef int64_t wake_trial(void *ctx, const bool *wake, int64_t accepted);

/* Chooses a small set of low-power hosts that reduces the shortfall as much as waking all hosts
 * would. ret ([n_hosts]) must be all false on entry. Returns the remaining shortfall. */
int64_t wake_choose_hosts(const struct model *m, int64_t shortfall, wake_trial *trial, void *ctx,
                          bool *ret);

/* ---- plans ---- */

/* Returns an action that wakes the host in the first step. The action has no reason text yet. */
struct planner_action wake_make_action(const struct model *m, int host);

/* Returns the load that must still leave the sources. A VM that found no host does not count if
 * moving other VMs removes enough load. */
int64_t wake_missing_relief(const struct planner_problem *p, const struct planner_result *r);

/* Replaces *r by a plan that first wakes hosts, if that places more VMs or restores N+k. */
int wake_replan_with_woken_hosts_if_better(const struct planner_problem *p,
                                           struct planner_result **r, struct err *err);

/* Makes a plan that wakes the hosts of p->wake in its first step, and then uses them. */
int wake_make_plan_that_wakes_hosts(const struct planner_problem *p, struct planner_result **r,
                                    struct err *err);

/* ---- hosts that must stay up ---- */

/* Describes h->needed_for, which must not be NULL, for use in a message. */
const char *wake_describe_why_host_is_needed(const struct model_host *h);

/* Returns true if the host has woken recently, is needed, or has standby=never. */
bool wake_host_must_stay_up(const struct model *m, int host, msec now);

/* Returns true if a drain still has VMs to move. Any host may be needed for them or for N+k. */
bool wake_any_drain_has_vms_to_move(const struct model *m, msec now);

#endif
