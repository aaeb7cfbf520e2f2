/* reception_health.h - findings about hosts that cannot receive VMs, or lack a libvirt hook. */
#ifndef SKEIN_AGENT_CORE_API_RECEPTION_HEALTH_H
#define SKEIN_AGENT_CORE_API_RECEPTION_HEALTH_H

#include "agent/core/api/api_priv.h"

void api_check_reception(const struct api_context *c, json_t *health);

#endif
