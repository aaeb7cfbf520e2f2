/* policy_values.h - the goal, the purpose and the effective parameters of a policy. Pure. */
#ifndef SKEIN_PLANNER_CORE_PLAN_POLICY_VALUES_H
#define SKEIN_PLANNER_CORE_PLAN_POLICY_VALUES_H

#include <jansson.h>

/* Sets "goal", "purpose" and "values" in `policy`. record is from GET /v1/policies, or NULL. */
void policy_describe_values(const json_t *manifest, const json_t *record, json_t *policy);

#endif
