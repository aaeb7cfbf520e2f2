/* vm_count.h - the number of active VMs in the cluster. Pure. */
#ifndef SKEIN_AGENT_CORE_API_VM_COUNT_H
#define SKEIN_AGENT_CORE_API_VM_COUNT_H

#include "agent/core/api/api.h"

/* The two hosts of a migration report at different times, so their own counts can include the VM
 * twice or not at all. The leader counts such a VM once. */
int64_t api_count_active_vms(const struct api_context *c);

#endif
