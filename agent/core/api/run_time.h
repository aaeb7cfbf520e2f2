/* run_time.h - until when the VMs run that a user starts. Pure. */
#ifndef SKEIN_AGENT_CORE_API_RUN_TIME_H
#define SKEIN_AGENT_CORE_API_RUN_TIME_H

#include "agent/core/api/api_priv.h"

/* Appends the effects with the code "runs-until" (plan_impact.h), if the plan is a user's start. */
void run_time_add_effects(const struct api_context *c, const struct plan *plan, json_t *effects);

#endif
