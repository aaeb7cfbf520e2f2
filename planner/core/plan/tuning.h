/* tuning.h - chooses the compression, the connections and the concurrency of migrations. Pure.
 *
 * Each choice is made by comparing the predictions (predict.h) that the plan also shows. Settings
 * from a request, a VM's tag or a policy's hook take precedence. */
#ifndef SKEIN_PLANNER_CORE_PLAN_TUNING_H
#define SKEIN_PLANNER_CORE_PLAN_TUNING_H

#include "planner/core/constraints/problem.h"

/* The most migrations that one step may queue. The leader checks each of them at every tick. */
#define TUNING_STEP_MAX 100
#define TUNING_MIXED_STEP_MAX 8 /* size limit of a step whose VMs allow different slot counts */

/* Returns the concurrency to which the model's limits may be raised. The result is 0 unless the
 * problem is a drain or a packing without a deadline in a cluster without configured limits. */
int64_t tuning_get_max_concurrency(const struct planner_problem *p);

/* Returns false if the migration would stop converging with `sharing` migrations on its link. */
bool tuning_converges_on_shared_link(const struct planner_problem *p, int vm, int from, int to,
                                     int64_t sharing);

/* In a rolling step, migrations queue for slots. Returns the number of slots that the
 * migration's convergence allows, or 0 if it may not join such a step. */
int64_t tuning_get_max_parallel_migrations(const struct planner_problem *p, int vm, int from,
                                           int to);

/* Completes the settings of the n migrations of one step, and updates their estimates. */
void tuning_choose_migration_params(const struct planner_problem *p, struct planner_action *step,
                                    int n, bool is_rolling);

#endif
