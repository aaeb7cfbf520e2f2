/* lower_pools.h - one resource for each pool that disks are copied to. Pure.
 *
 * LOWER_DISK alone is the free space of a host's fullest pool, so a small pool for cloud-init
 * images would keep a large disk out of another pool. If the snapshot lists the files of all local
 * disks, and they are in several pools, these resources replace LOWER_DISK. */
#ifndef SKEIN_PLANNER_CORE_CONSTRAINTS_LOWER_POOLS_H
#define SKEIN_PLANNER_CORE_CONSTRAINTS_LOWER_POOLS_H

#include "planner/core/constraints/lower.h"

/* Appends the resources from l->first_pool on, if any. Requires l->disk_kinds. */
void lower_pools_add(struct lower *l);
/* Moves the VM's demand from LOWER_DISK to the pools. */
void lower_pools_set_demand(const struct lower *l, const struct model_vm *vm, int64_t *demand);
/* The free space in MiB of that resource on the host. */
int64_t lower_pools_free_mib(const struct lower *l, const struct model_host *h, int resource);

#endif
