/* power.h - chooses the hosts that a plan puts into standby. Pure; internal to the core. */
#ifndef SKEIN_PLANNER_CORE_POWER_H
#define SKEIN_PLANNER_CORE_POWER_H

#include "planner/core/solve.h"

/* Hosts that stand empty at the end, and may, go on standby in a step after all others; those whose
 * spare room the loss of hosts would need stay up. */
void power_add_standby(const struct solve *x, struct planner_result *r);

/* Returns the number of standbys that power_add_standby() would add. */
int power_count_standbys(const struct solve *x, const struct planner_result *r);

/* Returns true if the host would stay up even if it were empty for hours. */
bool power_host_cannot_sleep(const struct model_host *h);

/* For a consolidation in which some host can sleep, returns p->awake together with the hosts that
 * cannot. Otherwise, returns NULL. The caller frees the array. */
bool *power_list_hosts_to_fill(const struct planner_problem *p);

/* Powers down those of the wanted hosts that r leaves empty and that can wake again. Neither the
 * reserve nor the minimum uptime keeps a host up in a zone without cooling. */
void power_add_emergency_standby(const struct model *m, const bool *wanted,
                                 struct planner_result *r);

/* Moves VMs in x->s so that an empty host need not stay up for the N+k reserve (gaps.h). Returns
 * true if any VM has moved. r has the measurements from before the plan. */
bool power_repack_vms_to_free_spare_hosts(struct solve *x, const struct planner_result *r);

/* Does r, with its standbys, empty a host that may sleep and has to stay up all the same? Then the
 * hosts to be left in use by a plan that does without, as problem.awake (owned); else NULL.
 * These are all used hosts that r does not put on standby, including those that can never sleep.
 * Otherwise, successive plans could each empty another such host. */
bool *power_in_vain(const struct solve *x, const struct planner_result *r);

/* As many hosts go on standby, by fewer moves. */
bool power_saves_moves(const struct planner_result *r, const struct planner_result *than);

/* Returns true if r saves at least as much power as `than`, judged by host counts. */
bool power_plan_saves_at_least_as_much(const struct planner_result *r,
                                       const struct planner_result *than);

bool power_has_standby(const struct planner_result *r);

#endif
