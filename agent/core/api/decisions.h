/* decisions.h - each policy's decision: the worker's code (planner/core/plan/decision.h), together
 * with what has become of it. It is derived from the last evaluation and the replicated state. */
#ifndef SKEIN_AGENT_CORE_API_DECISIONS_H
#define SKEIN_AGENT_CORE_API_DECISIONS_H

#include "agent/core/api/api_priv.h"

/* Adds "decision" to each policy and each shadow of a result of leader_status(). */
void decisions_add(const struct api_context *c, json_t *duty);

#endif
