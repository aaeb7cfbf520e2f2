/* network_health.h - health findings about the guests' networks. Pure. */
#ifndef SKEIN_AGENT_CORE_API_NETWORK_HEALTH_H
#define SKEIN_AGENT_CORE_API_NETWORK_HEALTH_H

#include "agent/core/api/api_priv.h"

/* Only the leader knows the VMs of all hosts, so only the leader calls this. */
void api_check_networks(const struct api_context *c, json_t *health);

#endif
