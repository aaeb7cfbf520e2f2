/* thermal_health.h - the health findings about cooling. Pure. */
#ifndef SKEIN_AGENT_CORE_API_THERMAL_HEALTH_H
#define SKEIN_AGENT_CORE_API_THERMAL_HEALTH_H

#include "agent/core/api/api_priv.h"

#define THERMAL_NOISE_CELSIUS 3 /* a temperature must rise by more than this to count as worse */

void api_check_thermal(const struct api_context *c, json_t *health);

/* Whether a cooling failure has spread, reached its limit or heated up between two extents. */
bool thermal_incident_is_worse(int64_t extent, int64_t earlier);

#endif
