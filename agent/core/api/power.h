/* power.h - GET /v1/power, which says why each host is awake, and the finding of a missed night. */
#ifndef SKEIN_AGENT_CORE_API_POWER_H
#define SKEIN_AGENT_CORE_API_POWER_H

#include "agent/core/api/api_priv.h"

api_show api_show_power;
void api_add_missed_night_finding(const struct api_context *c, json_t *health);

#endif
