/* tuning.h - chooses the compression, the connections and the concurrency of migrations. Pure.
 *
 * Each choice compares predictions (predict.h), so the plan's forecast is the reason for the
 * choice. A request, a VM's tag and a policy's hook take precedence. */
#ifndef SKEIN_PLANNER_CORE_PLAN_TUNING_H
#define SKEIN_PLANNER_CORE_PLAN_TUNING_H

#include "planner/core/constraints/problem.h"

/* The most migrations in a rolling step. The leader examines all of them in each tick. */
#define TUNING_STEP_MAX 100

/* The most migrations that may run at once beyond the model's limits. It is 0 unless the problem
 * is a drain without a deadline in a cluster without configured limits. */
int64_t tuning_concurrency(const struct planner_problem *p);

/* Returns false if the migration converges alone, but not as one of so many on its links. */
bool tuning_may_share(const struct planner_problem *p, int vm, int from, int to, int64_t sharing);

/* Returns true if the migration may be part of a rolling step, whose migrations take turns. */
bool tuning_may_roll(const struct planner_problem *p, int vm, int from, int to);

/* Completes the settings of the n migrations of one step, and updates their estimates. */
void tuning_choose(const struct planner_problem *p, struct planner_action *step, int n,
                   bool is_rolling);

#endif
