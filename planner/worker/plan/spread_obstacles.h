/* spread_obstacles.h - why a spread leaves a VM on its host, or a host below its share. */
#ifndef SKEIN_PLANNER_WORKER_PLAN_SPREAD_OBSTACLES_H
#define SKEIN_PLANNER_WORKER_PLAN_SPREAD_OBSTACLES_H

#include "planner/worker/plan/planning_priv.h"

/* Returns FIT_OK if the VM may move, and if at least one other host is compatible with it. */
enum fit_code spread_check_vm(const struct planner_problem *problem, int vm,
                              struct fit_refusal *ret);

/* Returns [{"host", "vm", "code", "message", "remedy"}] for the hosts that stay below their share
 * after the result's migrations, because they cannot take the VMs that would even them out. */
json_t *spread_list_hosts_below_share(const struct planning *p,
                                      const struct planner_problem *problem,
                                      const struct planner_result *result);

#endif
