/* planner.h - the public entry: a frozen model and a goal in, a plan of safe steps with reasons
 * out. Pure: no clock, no random numbers but those drawn from the seed, no threads. The same
 * problem gives the same result, byte for byte. Rules and capacity are held by the core itself; a
 * policy (the caller's callbacks) may only narrow and rank. */
#ifndef SKEIN_PLANNER_CORE_PLANNER_H
#define SKEIN_PLANNER_CORE_PLANNER_H

#include "planner/core/constraints/problem.h"
#include "proto/base/util.h"

const char *planner_mode_name(enum planner_mode mode);

int planner_run(const struct planner_problem *p, struct planner_result **ret, struct err *err);
/* If the rejected trial's search ended early, marks the kept plan as one that might be improved. */
void planner_result_reject_trial(struct planner_result *kept, const struct planner_result *trial);
void planner_result_free(struct planner_result *r);
DEFINE_CLEANUP(struct planner_result, planner_result_free)

#endif
