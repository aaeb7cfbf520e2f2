/* capacity_health.h - findings about saturated hosts, wake-ups and standbys. Leader only. */
#ifndef SKEIN_AGENT_CORE_API_CAPACITY_HEALTH_H
#define SKEIN_AGENT_CORE_API_CAPACITY_HEALTH_H

#include "agent/core/api/api_priv.h"

void api_add_capacity_findings(const struct api_context *c, json_t *health);

#endif
