/* pool_usage.h - which disks a storage pool holds, and whether it is filling up. Pure. */
#ifndef SKEIN_AGENT_CORE_STORAGE_POOL_USAGE_H
#define SKEIN_AGENT_CORE_STORAGE_POOL_USAGE_H

#include <stdbool.h>
#include <stdint.h>

#include "proto/codec.h"

/* The sum of some writable disks. */
struct pool_usage {
    int64_t capacity_mib, allocated_mib;
    int64_t growth_mib; /* the space that the thin disks can still take */
    bool has_unknown;   /* a VM has not described its disks, which may be thin */
};

/* In ascending order of urgency. */
enum pool_fill {
    POOL_FILL_OK,
    POOL_FILL_LOW,           /* space is getting short, and the thin disks can outgrow it */
    POOL_FILL_BELOW_RESERVE, /* the pool has thin disks, and less space than a copy would leave */
};

/* Returns true if the disk is writable, and its size is known. */
bool pool_usage_counts(const Skein__DiskImage *disk);
void pool_usage_add_disk(struct pool_usage *usage, const Skein__DiskImage *disk);

/* Returns the pool of the disk's host that holds the disk, or NULL. */
const Skein__Pool *pool_usage_find_pool(const Skein__HostCapability *host,
                                        const Skein__DiskImage *disk);

/* Adds the disks that these VMs of the host have in the pool. */
void pool_usage_add_vms(struct pool_usage *usage, const Skein__HostCapability *host,
                        const Skein__Pool *pool, Skein__VmDetail *const *vms, size_t n_vms);

/* Returns false if the pool is fine whatever it holds. */
bool pool_usage_is_short(const Skein__Pool *pool);
enum pool_fill pool_usage_judge(const Skein__Pool *pool, const struct pool_usage *usage);

#endif
