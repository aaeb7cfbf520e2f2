/* arrivals.h - the VMs that are on their way to a host. Pure.
 *
 * A host with an arrival is not empty, although it reports no running VM. The voters refuse a
 * permit towards a closed host, so Skein adds no arrival after a cordon or a drain is committed. */
#ifndef SKEIN_AGENT_CORE_API_ARRIVALS_H
#define SKEIN_AGENT_CORE_API_ARRIVALS_H

#include "agent/core/api/api.h"

/* Returns a new list of {"vm", "uuid", "host"}, with each VM once for each host. If `host` is NULL,
 * the list covers all hosts. Only the leader knows all arrivals. */
json_t *api_list_arrivals(const struct api_context *c, const char *host);

#endif
