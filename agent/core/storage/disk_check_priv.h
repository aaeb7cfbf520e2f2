/* disk_check_priv.h - what the files that implement disk_check.h share. */
#ifndef SKEIN_AGENT_CORE_STORAGE_DISK_CHECK_PRIV_H
#define SKEIN_AGENT_CORE_STORAGE_DISK_CHECK_PRIV_H

#include "agent/core/storage/disk_check.h"
#include "proto/base/texts.h"
#include "proto/base/util.h"

#define GROWTH_TOLERATED_MIB 32 /* a copy that grows by less still counts as thin */
#define ACCEPT_FILES "skein migrate --accept-loss destination-files"

/* Messages come from other hosts, so every string in them can be absent. */
static inline bool disk_text_equals(const char *a, const char *b)
{
    return strcmp(or_empty(a), or_empty(b)) == 0;
}

static inline bool disk_move_accepts(const struct disk_move *move, enum inventory_item item)
{
    return inventory_has(move->how->accepted, item);
}

/* ---- disk_copy.c ---- */

/* Returns the directory of the host's storage pool, or NULL. */
const char *disk_find_pool_directory(const Skein__HostCapability *host, const char *pool);
/* Returns true if a live copy allocates the disk's whole capacity. */
bool disk_fills_capacity(const Skein__DiskImage *disk);
/* The size of a copy that is fully allocated. */
uint64_t disk_full_mib(const Skein__DiskImage *disk);
/* The size of a copy that stores no zeros. */
uint64_t disk_data_mib(const Skein__DiskImage *disk, const struct migration_choice *how);

/* ---- disk_check_source.c ---- */

/* Refuses a copy of copy_mib that is much larger than the disk's data, and names the cause. */
int disk_check_thin(const struct disk_move *move, const Skein__DiskImage *disk, uint64_t copy_mib,
                    const char *cause, struct err *err);
/* Applies disk_check_thin() to a copy to another host. */
int disk_check_growth(const struct disk_move *move, const Skein__DiskImage *disk, struct err *err);

#endif
