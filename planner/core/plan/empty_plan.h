/* empty_plan.h - says in one line why a plan has no steps. */
#ifndef SKEIN_PLANNER_CORE_PLAN_EMPTY_PLAN_H
#define SKEIN_PLANNER_CORE_PLAN_EMPTY_PLAN_H

#include <jansson.h>

/* Returns the body's reason, with one of its refusals as an example. The caller frees the text. */
char *empty_plan_describe(const json_t *body);

#endif
