/* disk_check.c - applies the checks of a disk copy to the hosts' reports, before the approval. */
#include <inttypes.h>
#include <stdio.h>

#include "agent/core/storage/disk_check_priv.h"
#include "agent/core/storage/pool_usage.h"
#include "agent/core/storage/verbatim.h"
#include "planner/core/model/pool_fault.h"
#include "planner/core/model/storage_rule.h"
#include "proto/base/format.h"
#include "proto/base/texts.h"
#include "proto/base/units.h"
#include "proto/codec.h"

int disk_refuse(struct err *err, enum fit_code code, const struct disk_move *move,
                const Skein__DiskImage *disk, const char *fmt, ...)
{
    char why[ERR_MSG_MAX];
    FORMAT_ARGS(why, sizeof why, fmt);
    const char *name = fit_code_name(code);
    return err_set_cause(err, code == FIT_CHECKSUM_PENDING ? ERR_UNAVAILABLE : ERR_INCOMPATIBLE,
                         name, "%s: cannot copy disk %s of VM %s: %s", name, or_empty(disk->target),
                         or_empty(move->vm->name), why);
}

/* Describes `path` as the destination reports it. The result points to the string *ret_user, which
 * the caller frees after it has used the result. */
static struct disk_target reported_target(const struct disk_move *move, const char *path,
                                          const Skein__HostCapability *to,
                                          Skein__VmDetail *const *vms, size_t n_vms,
                                          char **ret_user)
{
    struct disk_target target = {0};
    for (size_t i = 0; i < n_vms && target.used_by == NULL; i++)
        if (!disk_text_equals(vms[i]->uuid, move->vm->uuid) && disk_uses_path(vms[i], path))
            target.used_by = *ret_user = xasprintf("another VM, %s", or_empty(vms[i]->name));
    for (size_t i = 0; i < to->n_disk_files; i++)
        if (disk_text_equals(to->disk_files[i]->path, path))
            target.file = to->disk_files[i];
    for (size_t i = 0; i < to->n_pool_directories; i++)
        target.in_pool = target.in_pool || disk_is_in_directory(path, to->pool_directories[i]);
    return target;
}

static int refuse_pool(const struct disk_move *move, const Skein__DiskImage *disk, const char *pool,
                       const char *fault, struct err *err)
{
    return disk_refuse(err, FIT_STORAGE, move, disk, "pool %s on %s takes no disks: %s", pool,
                       move->to, fault);
}

static int check_pool(const struct disk_move *move, const Skein__DiskImage *copy,
                      const Skein__HostCapability *to, struct err *err)
{
    for (size_t i = 0; i < to->n_offers; i++) {
        struct pool_fault fault;
        if (!pool_fault_parse(to->offers[i], &fault))
            continue;
        const char *directory = disk_find_pool_directory(to, fault.pool);
        if (directory != NULL && disk_is_in_directory(copy->path, directory))
            return refuse_pool(move, copy, fault.pool, fault.text, err);
    }
    return 0;
}

static int check_reported_files(const struct disk_move *move, const Skein__DiskImage *disk,
                                const Skein__HostCapability *to, Skein__VmDetail *const *vms,
                                size_t n_vms, struct err *err)
{
    for (size_t i = 0; i < disk->n_reads; i++) {
        const Skein__DiskLayer *layer = disk->reads[i];
        _cleanup_(freep) char *user = NULL;
        enum disk_preparation preparation;
        if (!disk_copy_includes_read_only_file(disk, layer, move->how))
            continue;
        const struct disk_target target = reported_target(move, layer->path, to, vms, n_vms, &user);
        if (disk_check_read_only_file_copy(move, disk, layer, &target, to, &preparation, err) < 0)
            return -(int)err->code;
    }
    return 0;
}

static int check_reported(const struct disk_move *move, const Skein__DiskImage *original,
                          const Skein__HostCapability *to, Skein__VmDetail *const *vms,
                          size_t n_vms, struct err *err)
{
    const Skein__DiskImage copy = disk_describe_dest_image(move, original, to), *disk = &copy;
    _cleanup_(freep) char *path = copy.path;
    _cleanup_(freep) char *user = NULL;
    struct disk_target target = reported_target(move, path, to, vms, n_vms, &user);
    enum disk_preparation preparation;
    if (check_pool(move, disk, to, err) < 0)
        return -(int)err->code;
    if (migration_is_verbatim_copy(move->how)) {
        if (verbatim_check_path(move, original, path, err) < 0)
            return -(int)err->code;
        return disk_check_target(move, disk, &target, &preparation, err);
    }
    /* A host reports only some of the files outside its pools. It checks the others itself. */
    if (target.file == NULL && disk_move_accepts(move, ITEM_DESTINATION_FILES))
        target.in_pool = true;
    if (!to->checks_disks && user == NULL && !disk_move_accepts(move, ITEM_DESTINATION_FILES))
        return disk_refuse(err, FIT_DISK_EXISTS, move, disk,
                           "%s has not reported whether %s already exists; try again, or check the "
                           "path yourself and use " ACCEPT_FILES,
                           move->to, disk->path);
    return disk_check_target(move, disk, &target, &preparation, err);
}

/* A move out of an even fuller pool makes a pause less likely, so it keeps less free. */
static int64_t get_space_to_keep_mib(const Skein__HostCapability *host,
                                     const Skein__DiskImage *disk, const Skein__Pool *pool,
                                     int64_t growth_mib)
{
    const Skein__Pool *source = pool_usage_find_pool(host, disk);
    int64_t total_mib = sat_signed(pool->total_mib);
    if (source != NULL && source->has_free_mib)
        growth_mib = MIN(growth_mib, sat_signed(source->free_mib));
    return storage_headroom_mib(total_mib, growth_mib);
}

/* The planner checks the space for a copy to another host. */
static int check_pool_move(const struct disk_move *move, const Skein__HostCapability *host,
                           Skein__VmDetail *const *vms, size_t n_vms, struct err *err)
{
    const Skein__DiskImage *disk = NULL;
    for (size_t i = 0; i < move->vm->n_disks; i++)
        if (disk_is_copied(move->vm->disks[i], move->how))
            disk = move->vm->disks[i];
    if (disk == NULL)
        return err_set(err, ERR_NOT_FOUND, "VM %s has no disk %s; try: virsh domblklist",
                       or_empty(move->vm->name), move->how->disks);
    const char *fault = pool_fault_find(host->offers, host->n_offers, move->how->pool);
    if (fault != NULL)
        return refuse_pool(move, disk, move->how->pool, fault, err);
    for (size_t i = 0; i < host->n_storage; i++) {
        const Skein__Pool *pool = host->storage[i];
        if (!disk_text_equals(pool->name, move->how->pool))
            continue;
        bool fills = pool->no_holes && disk_text_equals(disk->format, "raw");
        uint64_t needed = fills ? disk_full_mib(disk) : disk_copy_mib(disk, move->how);
        if (disk_check_thin(move, disk, needed,
                            "the pool's file system may not support hole punching", err) < 0)
            return -(int)err->code;
        struct pool_usage after = {
            .growth_mib = sat_signed(disk_full_mib(disk) - MIN(needed, disk_full_mib(disk)))};
        pool_usage_add_vms(&after, host, pool, vms, n_vms);
        int64_t kept = get_space_to_keep_mib(host, disk, pool, after.growth_mib);
        if (pool->has_free_mib && sat_signed(pool->free_mib) < sat_add(sat_signed(needed), kept))
            return disk_refuse(err, FIT_STORAGE_SPACE, move, disk,
                               "the copy needs %" PRIu64 " MiB, but pool %s has %" PRIu64
                               " MiB free, of which %" PRId64 " MiB must stay free",
                               needed, pool->name, pool->free_mib, kept);
    }
    _cleanup_(freep) char *hung = xasprintf("hung:%s", move->how->pool);
    if (texts_contain_n(host->offers, host->n_offers, hung))
        return disk_refuse(err, FIT_STORAGE_HUNG, move, disk,
                           "pool %s does not respond; check its file server", move->how->pool);
    return 0;
}

int disk_check_move(const struct disk_move *move, const Skein__HostCapability *to,
                    Skein__VmDetail *const *vms, size_t n_vms, struct err *err)
{
    if (disk_check_source(move, err) < 0 || disk_check_secrets(move, to, err) < 0)
        return -(int)err->code;
    if (to == NULL || move->vm->n_disks == 0) /* older agents and the simulator list no disks */
        return 0;
    if (move->how->mode == MIGRATE_STORAGE)
        return check_pool_move(move, to, vms, n_vms, err);
    for (size_t i = 0; verbatim_image_at(move->vm, i) != NULL; i++) {
        const Skein__DiskImage *disk = verbatim_image_at(move->vm, i);
        if (check_reported_files(move, disk, to, vms, n_vms, err) < 0 ||
            (disk_is_copied(disk, move->how) &&
             check_reported(move, disk, to, vms, n_vms, err) < 0))
            return -(int)err->code;
    }
    return disk_check_backing(move, to, err);
}

static bool is_in_pool(const char *path, const Skein__HostCapability *host, const char *pool)
{
    const char *directory = disk_find_pool_directory(host, pool);
    return directory != NULL && disk_is_in_directory(path, directory);
}

int disk_check_choice(const struct disk_move *move, const Skein__HostCapability *to,
                      struct err *err)
{
    static const struct migration_choice all = {.storage = MIGRATE_STORAGE_ALL};
    const struct migration_choice *how = move->how;
    size_t named = how->disks[0] != '\0', copied = 0;
    for (const char *c = how->disks; *c != '\0'; c++)
        named += *c == ',';
    for (size_t i = 0; i < move->vm->n_disks; i++) {
        const Skein__DiskImage *disk = move->vm->disks[i];
        bool chosen = disk_is_copied(disk, how);
        copied += chosen;
        if (how->mode == MIGRATE_STORAGE && chosen && to != NULL &&
            is_in_pool(or_empty(disk->path), to, how->pool))
            return err_set(err, ERR_CONFLICT, "disk %s of VM %s is already in pool %s", how->disks,
                           or_empty(move->vm->name), how->pool);
        if (how->mode != MIGRATE_STORAGE && named > 0 && !chosen && disk_is_copied(disk, &all))
            return err_set_cause(err, ERR_INCOMPATIBLE, "LOCAL_DISK",
                                 "LOCAL_DISK: disk %s of VM %s is also on local storage; add it to "
                                 "--disks, or omit --disks to copy all local disks",
                                 or_empty(disk->target), or_empty(move->vm->name));
    }
    if (how->mode != MIGRATE_STORAGE && move->vm->n_disks > 0 && copied < named)
        return err_set(
            err, ERR_CONFLICT,
            "--disks %s must name only local, writable disks of VM %s; try: virsh domblklist",
            how->disks, or_empty(move->vm->name));
    return 0;
}

bool disk_facts_differ(const Skein__HostCapability *a, const Skein__HostCapability *b)
{
    if (a == NULL || b == NULL || !b->checks_disks)
        return false;
    bool differ = a->n_disk_files != b->n_disk_files || a->n_offers != b->n_offers ||
                  a->n_leftovers != b->n_leftovers || a->n_kept_copies != b->n_kept_copies;
    differ = differ || a->n_deleted_copies != b->n_deleted_copies;
    for (size_t i = 0; i < a->n_kept_copies && !differ; i++)
        differ = !codec_equal(&a->kept_copies[i]->base, &b->kept_copies[i]->base);
    for (size_t i = 0; i < a->n_disk_files && !differ; i++)
        differ = !codec_equal(&a->disk_files[i]->base, &b->disk_files[i]->base);
    for (size_t i = 0; i < a->n_offers && !differ; i++)
        differ = strcmp(a->offers[i], b->offers[i]) != 0;
    return differ;
}
