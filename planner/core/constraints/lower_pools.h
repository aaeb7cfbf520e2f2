/* lower_pools.h - models each storage pool that receives disk copies as a separate resource. Pure.
 *
 * LOWER_DISK is only the free space of a host's fullest pool, so a small pool for cloud-init images
 * would wrongly block a large disk that goes to another pool. The resources of this module replace
 * LOWER_DISK if the snapshot lists the files of all local disks and they span several pools. */
#ifndef SKEIN_PLANNER_CORE_CONSTRAINTS_LOWER_POOLS_H
#define SKEIN_PLANNER_CORE_CONSTRAINTS_LOWER_POOLS_H

#include "planner/core/constraints/lower.h"

/* Adds a resource for each pool, from index l->first_pool. l->disk_kinds must be filled first. */
void lower_add_storage_pool_resources(struct lower *l);
/* Returns the space that the plan may take from a pool of this resource. A user's migration, a
 * return and an emergency leave the reserve, and all other plans leave headroom for thin disks
 * (storage_rule.h). */
int64_t lower_get_usable_space_mib(const struct lower *l, const struct model_storage *pool,
                                   int resource);
/* Moves the VM's demand from LOWER_DISK to the pools. */
void lower_set_vm_storage_pool_demand(const struct lower *l, const struct model_vm *vm,
                                      int64_t *demand);
/* Returns the host's free space, in MiB, in the pool that the resource stands for. */
int64_t lower_get_storage_pool_free_mib(const struct lower *l, const struct model_host *h,
                                        int resource);

#endif
