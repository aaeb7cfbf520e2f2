/* status_definitions.h - health findings for definitions that a VM has left on another host. */
#ifndef SKEIN_AGENT_CORE_API_STATUS_DEFINITIONS_H
#define SKEIN_AGENT_CORE_API_STATUS_DEFINITIONS_H

#include "agent/core/api/api_priv.h"

void api_add_definition_findings(const struct api_context *c, json_t *health);

#endif
