/* policy_conflicts.h - finds policies that undo each other, from the plans that have run. */
#ifndef SKEIN_AGENT_CORE_API_POLICY_CONFLICTS_H
#define SKEIN_AGENT_CORE_API_POLICY_CONFLICTS_H

#include "agent/core/api/api_priv.h"

void api_add_policy_conflict_findings(const struct api_context *c, json_t *health);

#endif
