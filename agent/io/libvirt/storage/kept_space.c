#include "agent/io/libvirt/storage/kept_space.h"

#include <sys/stat.h>
#include <sys/statvfs.h>

#include "agent/core/storage/verbatim.h"
#include "agent/io/host/storage/kept_copies.h"
#include "agent/io/host/storage/mounts.h"
#include "agent/io/host/storage/patch.h"
#include "agent/io/host/storage/patch_receiver.h"
#include "agent/io/libvirt/host/file_patch.h"
#include "agent/io/libvirt/host/pool_list.h"
#include "planner/core/model/storage_rule.h"
#include "proto/base/clock.h"
#include "proto/base/fd.h"
#include "proto/base/log.h"
#include "proto/base/texts.h"

#define LIFETIME_MS (30 * (msec)86400000) /* a monthly update still finds its copies */
/* Thin disks may exceed their pool many times over, but cannot grow by more between two scans. */
#define GROWTH_MAX_MIB ((uint64_t)32 << 10)
#define COPIES_REPORTED 512 /* keeps a report within one frame */

bool kept_space_can_keep_copies(const struct host_pools *pools, const struct host_pool *pool)
{
    if (pools->far || pool->shared || !pool_holds_files(&pool->xml))
        return false;
    return !mounts_is_on_hung_fuse(pools->mounts, pool->xml.path);
}

static void list_copies(const struct host_pools *pools, struct kept_copies *ret)
{
    for (const struct host_pool *p = pools->items; p < pools->items + pools->n; p++)
        if (kept_space_can_keep_copies(pools, p))
            kept_copies_list(p->xml.path, ret);
}

static bool is_on(const char *path, dev_t device)
{
    struct stat st;
    return path != NULL && stat(path, &st) == 0 && st.st_dev == device;
}

uint64_t kept_space_count_mib(const struct host_pools *pools, const struct host_pool *pool)
{
    _cleanup_(kept_copies_done) struct kept_copies copies = {0};
    uint64_t bytes = 0;
    if (kept_space_can_keep_copies(pools, pool))
        list_copies(pools, &copies);
    for (const struct kept_copy *c = copies.items; c < copies.items + copies.n; c++)
        if (is_on(pool->xml.path, c->device))
            bytes += c->bytes;
    return bytes >> 20;
}

static bool delete_copy(const struct kept_copy *copy, const char *why)
{
    struct err err;
    const struct kept_deletion how = {.reason = why, .waits = true};
    int rc = kept_copies_delete(copy->path, &how, &err);
    if (rc < 0)
        log_warn("%s", err.msg);
    return rc > 0;
}

void kept_space_make_room(const struct host_pools *pools, const struct host_pool *pool,
                          uint64_t free_mib, const char *arriving)
{
    _cleanup_(kept_copies_done) struct kept_copies copies = {0};
    struct statvfs fs;
    if (!kept_space_can_keep_copies(pools, pool) || statvfs(pool->xml.path, &fs) < 0)
        return;
    list_copies(pools, &copies);
    free_mib += (uint64_t)storage_reserve_mib((int64_t)(fs.f_blocks * fs.f_frsize >> 20));
    /* The freed space is counted here, because some file systems report it only later. */
    uint64_t bytes = (uint64_t)fs.f_bavail * fs.f_frsize;
    for (const struct kept_copy *c = copies.items; c < copies.items + copies.n; c++)
        if (text_is(arriving, c->uuid) && is_on(pool->xml.path, c->device))
            bytes += c->bytes;
    for (const struct kept_copy *c = copies.items; c < copies.items + copies.n; c++) {
        if (bytes >> 20 >= free_mib)
            return;
        if (text_is(arriving, c->uuid) || !is_on(pool->xml.path, c->device))
            continue;
        if (delete_copy(c, "its space was needed"))
            bytes += c->bytes;
    }
}

void kept_space_delete_unwanted(const Skein__UnwantedCopies *unwanted)
{
    for (size_t i = 0; i < unwanted->n_copies; i++) {
        struct err err;
        const Skein__KeptCopy *copy = unwanted->copies[i];
        const struct kept_deletion how = {.reason = or_empty(copy->reason)};
        if (kept_copies_delete(or_empty(copy->path), &how, &err) < 0)
            log_warn("%s", err.msg);
    }
}

/* ---- at every scan ---- */

/* Returns the space that the thin disks on the device can still take. */
static uint64_t count_growth_mib(const Skein__HostDetail *detail, dev_t device)
{
    uint64_t mib = 0;
    for (size_t i = 0; i < detail->n_vms; i++) {
        const Skein__VmDetail *vm = detail->vms[i];
        const struct migration_choice *full_copy = verbatim_choose_full_copy(vm);
        for (size_t k = 0; k < vm->n_disks; k++) {
            const Skein__DiskImage *disk = vm->disks[k];
            uint64_t capacity_mib = disk->capacity_bytes >> 20;
            if (disk_is_copied(disk, full_copy) && !disk->device && is_on(disk->path, device))
                mib += capacity_mib - MIN(disk->allocated_mib, capacity_mib);
        }
    }
    return mib;
}

static void keep_headroom(const struct host_pools *pools, const struct host_pool *pool,
                          const Skein__HostDetail *detail)
{
    struct stat st;
    if (stat(pool->xml.path, &st) < 0)
        return;
    uint64_t growth_mib = MIN(count_growth_mib(detail, st.st_dev), GROWTH_MAX_MIB);
    kept_space_make_room(pools, pool, growth_mib, NULL);
}

static void report_copy(const struct kept_copy *copy, Skein__HostCapability *cap)
{
    if (cap->n_kept_copies == COPIES_REPORTED || !codec_text_ok(copy->path, CODEC_TEXT_MAX))
        return;
    Skein__KeptCopy *k = codec_new_message(&skein__kept_copy__descriptor);
    k->path = xstrdup(copy->path);
    k->name = xstrdup(strrchr(copy->disk, '/') + 1);
    k->uuid = xstrdup(copy->uuid);
    CODEC_SET(k, size_mib, (copy->bytes + (1 << 20) - 1) >> 20);
    CODEC_SET(k, since_ms, (uint64_t)copy->since);
    CODEC_SET(k, incomplete, copy->is_incomplete);
    ARRAY_PUSH(cap->kept_copies, cap->n_kept_copies, k);
}

void kept_space_scan(const struct host_pools *pools, const Skein__HostDetail *detail,
                     Skein__HostCapability *ret)
{
    _cleanup_(kept_copies_done) struct kept_copies before = {0}, after = {0};
    list_copies(pools, &before);
    if (before.n == 0)
        return;
    for (const struct kept_copy *c = before.items; c < before.items + before.n; c++)
        if (clock_wall() - c->since >= LIFETIME_MS)
            delete_copy(c, "it was not used for 30 days");
    for (const struct host_pool *p = pools->items; p < pools->items + pools->n; p++)
        if (kept_space_can_keep_copies(pools, p))
            keep_headroom(pools, p, detail);
    list_copies(pools, &after);
    for (const struct kept_copy *c = after.items; c < after.items + after.n; c++)
        report_copy(c, ret);
}

void kept_space_remove_spools(virConnectPtr conn, const struct host_pools *pools)
{
    for (const struct host_pool *p = pools->items; p < pools->items + pools->n; p++) {
        if (!kept_space_can_keep_copies(pools, p))
            continue;
        _cleanup_(freep) char *store = xasprintf("%s/" KEPT_COPIES_DIRECTORY, p->xml.path);
        if (!kept_copies_is_private(store))
            continue;
        FOR_EACH_DIR_ENTRY (entry, dir, store) {
            _cleanup_(freep) char *spool = xasprintf("%s/%s", store, entry->d_name);
            if (ends_with(spool, PATCH_SPOOL_SUFFIX) && patch_receiver_remove_spool(spool))
                file_patch_remove_pool(conn, spool);
        }
        rmdir(store); /* only if it is empty */
    }
}
