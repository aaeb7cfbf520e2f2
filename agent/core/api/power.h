/* power.h - GET /v1/power, which says why each host is awake, and the finding of a missed night. */
#ifndef SKEIN_AGENT_CORE_API_POWER_H
#define SKEIN_AGENT_CORE_API_POWER_H

#include "agent/core/api/api_priv.h"

api_show api_show_power;
/* Returns true while the drain of a wake test has not been undone. */
bool api_wake_test_is_unfinished(const struct state *state, const char *host);
void api_add_missed_night_finding(const struct api_context *c, json_t *health);

#endif
