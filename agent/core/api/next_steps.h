/* next_steps.h - what an operator should do now about heat, a failed host or a violated rule.
 *
 * This is the only place that decides it. skein why and the console's incident panel display the
 * result, which docs/reference/decision-codes.md describes. */
#ifndef SKEIN_AGENT_CORE_API_NEXT_STEPS_H
#define SKEIN_AGENT_CORE_API_NEXT_STEPS_H

#include "agent/core/api/api_priv.h"

/* Adds "next_step" to the findings that have one. Call it on the leader. policies is the list of
 * leader_status(), after decisions_add(). */
void next_steps_add(const struct api_context *c, const json_t *policies, json_t *health);
/* The same for an agent that has no leader. */
void next_steps_add_without_leader(const struct api_context *c, json_t *health);

/* Returns the new step for any violated placement rule. */
json_t *next_step_for_rules(const struct api_context *c, const json_t *policies);

#endif
