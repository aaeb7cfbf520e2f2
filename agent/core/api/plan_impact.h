/* plan_impact.h - what a plan costs, stops and deletes, for the user who decides on it. Pure. */
#ifndef SKEIN_AGENT_CORE_API_PLAN_IMPACT_H
#define SKEIN_AGENT_CORE_API_PLAN_IMPACT_H

#include "agent/core/api/api_priv.h"

/* Returns the member "impact" of GET /v1/plans/ID. body is the plan's body as JSON. */
json_t *plan_impact(const struct api_context *c, const struct plan *plan, const json_t *body);

#endif
