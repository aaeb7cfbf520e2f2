/* pools.h - the storage pools and the VMs' disks in the health, the VM list and the metrics. */
#ifndef SKEIN_AGENT_CORE_API_POOLS_H
#define SKEIN_AGENT_CORE_API_POOLS_H

#include "agent/core/api/api_priv.h"

/* Adds the findings about pools that take no disks, or are filling up. */
void api_check_pools(const struct api_context *c, json_t *health);

/* Adds the sizes of their disks to the VMs of a listing. */
void api_add_vm_disks(const struct api_context *c, json_t *vms);

#endif
