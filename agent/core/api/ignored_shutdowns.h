/* ignored_shutdowns.h - reports the guests that ignore Skein's request to shut down. */
#ifndef SKEIN_AGENT_CORE_API_IGNORED_SHUTDOWNS_H
#define SKEIN_AGENT_CORE_API_IGNORED_SHUTDOWNS_H

#include "agent/core/api/api_priv.h"

void api_add_ignored_shutdowns(const struct api_context *c, json_t *health);

#endif
