#include "agent/core/storage/pool_usage.h"

#include "agent/core/storage/disk_check_priv.h"
#include "planner/core/model/storage_rule.h"
#include "proto/base/texts.h"
#include "proto/base/units.h"

bool pool_usage_counts(const Skein__DiskImage *disk)
{
    return !disk->read_only && disk->has_capacity_bytes;
}

void pool_usage_add_disk(struct pool_usage *usage, const Skein__DiskImage *disk)
{
    int64_t capacity = sat_add(sat_signed(disk->capacity_bytes), (1 << 20) - 1) >> 20;
    bool is_thin = !disk->device && disk->has_allocated_mib;
    int64_t allocated = is_thin ? sat_signed(disk->allocated_mib) : capacity;
    usage->capacity_mib = sat_add(usage->capacity_mib, capacity);
    usage->allocated_mib = sat_add(usage->allocated_mib, allocated);
    usage->growth_mib = sat_add(usage->growth_mib, MAX(capacity - allocated, 0));
}

static bool holds(const char *directory, const Skein__DiskImage *disk)
{
    const char *path = disk->logical_volume != NULL ? disk->logical_volume : disk->path;
    return directory != NULL && path != NULL && disk_is_in_directory(path, directory);
}

/* A host appends the offers of the form "directory:POOL PATH" last. */
const Skein__Pool *pool_usage_find_pool(const Skein__HostCapability *host,
                                        const Skein__DiskImage *disk)
{
    for (size_t i = host->n_offers; i-- > 0;) {
        const char *offer = host->offers[i], *directory;
        if (!starts_with(offer, "directory:") || (directory = strstr(offer, " /")) == NULL)
            continue;
        if (!holds(directory + 1, disk))
            continue;
        const char *start = offer + strlen("directory:");
        _cleanup_(freep) char *name = xasprintf("%.*s", (int)(directory - start), start);
        return FIND_POINTER_BY_TEXT(host->storage, host->n_storage, name, name);
    }
    return NULL;
}

void pool_usage_add_vms(struct pool_usage *usage, const Skein__HostCapability *host,
                        const Skein__Pool *pool, Skein__VmDetail *const *vms, size_t n_vms)
{
    const char *directory = disk_find_pool_directory(host, pool->name);
    for (size_t i = 0; i < n_vms; i++) {
        const Skein__VmDetail *vm = vms[i];
        if (vm->n_disks == 0 && texts_contain_n(vm->storage, vm->n_storage, pool->name))
            usage->has_unknown = true;
        for (size_t k = 0; k < vm->n_disks; k++)
            if (pool_usage_counts(vm->disks[k]) && holds(directory, vm->disks[k]))
                pool_usage_add_disk(usage, vm->disks[k]);
    }
}

bool pool_usage_is_short(const Skein__Pool *pool)
{
    if (!pool->has_free_mib || !pool->has_total_mib)
        return false;
    return sat_signed(pool->free_mib) <
           storage_headroom_mib(sat_signed(pool->total_mib), INT64_MAX);
}

enum pool_fill pool_usage_judge(const Skein__Pool *pool, const struct pool_usage *usage)
{
    int64_t free_mib = sat_signed(pool->free_mib);
    if (!pool_usage_is_short(pool))
        return POOL_FILL_OK;
    /* Disks that are fully allocated keep working in a full pool. */
    if (usage->growth_mib == 0 && !usage->has_unknown)
        return POOL_FILL_OK;
    /* Other files, or another pool on the same file system, can take the rest. */
    if (free_mib < storage_reserve_mib(sat_signed(pool->total_mib)))
        return POOL_FILL_BELOW_RESERVE;
    return usage->growth_mib > free_mib ? POOL_FILL_LOW : POOL_FILL_OK;
}
