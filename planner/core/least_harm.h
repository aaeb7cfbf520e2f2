/* least_harm.h - finds the plan that reaches a goal with the fittest destinations. Pure; internal
 * to the core. enum planner_need says how far each kind of work may fill a host. */
#ifndef SKEIN_PLANNER_CORE_LEAST_HARM_H
#define SKEIN_PLANNER_CORE_LEAST_HARM_H

#include "planner/core/planner.h"

/* Calls planner_run() for one or more problems whose limits express p->fitness. */
int least_harm_plan(const struct planner_problem *p, struct planner_result **ret, struct err *err);

#endif
