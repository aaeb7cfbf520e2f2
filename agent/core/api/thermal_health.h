/* thermal_health.h - the health findings about cooling. Pure. */
#ifndef SKEIN_AGENT_CORE_API_THERMAL_HEALTH_H
#define SKEIN_AGENT_CORE_API_THERMAL_HEALTH_H

#include "agent/core/api/api_priv.h"

void api_check_thermal(const struct api_context *c, json_t *health);

#endif
