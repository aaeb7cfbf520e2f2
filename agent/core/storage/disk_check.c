#include "agent/core/storage/disk_check.h"

#include <inttypes.h>
#include <stdio.h>

#include "agent/core/base/hv_needs.h"
#include "agent/core/storage/verbatim.h"
#include "planner/core/constraints/needs.h"
#include "planner/core/model/storage_rule.h"
#include "proto/base/format.h"
#include "proto/base/texts.h"
#include "proto/base/util.h"
#include "proto/codec.h"

#define MIB (UINT64_C(1) << 20)
#define GROWTH_TOLERATED_MIB 32 /* a copy that grows by less still counts as thin */
#define ACCEPT_FILES "skein migrate --accept-loss destination-files"

/* Messages come from other hosts, so every string in them can be absent. */
static bool equal(const char *a, const char *b)
{
    return strcmp(or_empty(a), or_empty(b)) == 0;
}

bool disk_is_copied(const Skein__DiskImage *disk, const struct migration_choice *how)
{
    if (how->mode == MIGRATE_STORAGE)
        return equal(how->disks, disk->target);
    return how->storage != MIGRATE_STORAGE_NONE && !disk->shared && !disk->read_only &&
           !disk->shareable &&
           (how->disks[0] == '\0' || list_has_word(how->disks, ',', or_empty(disk->target)));
}

bool disk_copy_includes_read_only_file(const Skein__DiskImage *disk, const Skein__DiskLayer *layer,
                                       const struct migration_choice *how)
{
    bool is_local_file = !layer->shared && or_empty(layer->path)[0] == '/' && layer->size_bytes > 0;
    if (how->storage == MIGRATE_STORAGE_NONE || !is_local_file)
        return false;
    /* A verbatim copy keeps the whole chain. A snapshot's file is copied like a disk. */
    if (migration_is_verbatim_copy(how))
        return !layer->of_snapshot;
    /* A live copy merges or reuses the backing files of the disks that it copies. */
    return (disk->shared || disk->read_only) && layer->size_bytes <= DISK_SENT_FILE_MAX;
}

bool disk_read_only_file_may_be_deleted(const Skein__DiskLayer *layer)
{
    return !layer->backing && layer->size_bytes <= DISK_SENT_FILE_MAX;
}

uint64_t disk_read_only_file_mib(const Skein__DiskLayer *layer)
{
    return layer->has_allocated_mib ? layer->allocated_mib
                                    : layer->size_bytes / MIB + (layer->size_bytes % MIB != 0);
}

bool disk_copy_has_read_only_files(const Skein__VmDetail *vm, const struct migration_choice *how)
{
    for (size_t i = 0; i < vm->n_disks; i++)
        for (size_t k = 0; k < vm->disks[i]->n_reads; k++)
            if (disk_copy_includes_read_only_file(vm->disks[i], vm->disks[i]->reads[k], how))
                return true;
    return false;
}

bool disk_is_raw_file(const Skein__DiskImage *disk)
{
    return equal(disk->format, "raw") && !disk->encrypted && !disk->device;
}

static const char *pool_directory(const Skein__HostCapability *host, const char *pool)
{
    const struct site_map_host offers = {"", (const char *const *)host->offers, host->n_offers};
    return site_map_directory_of(&offers, pool);
}

/* Returns the directory of the volume's storage pool on the destination, after site mapping. */
static const char *volume_directory(const struct disk_move *move, const char *pool,
                                    const Skein__HostCapability *to)
{
    char mapped[SITE_MAP_NAME_SIZE];
    if (move->map != NULL && site_map_find(move->map->pools, false, pool, mapped))
        return pool_directory(to, mapped);
    return pool_directory(to, pool);
}

Skein__DiskImage disk_describe_dest_image(const struct disk_move *move,
                                          const Skein__DiskImage *disk,
                                          const Skein__HostCapability *to)
{
    Skein__DiskImage copy = *disk;
    const char *path = disk->logical_volume != NULL ? disk->logical_volume : or_empty(disk->path);
    const char *directory = disk->pool != NULL ? volume_directory(move, disk->pool, to) : NULL;
    if (directory != NULL && path[0] == '/')
        copy.path = xasprintf("%s%s", directory, strrchr(path, '/'));
    else
        copy.path = site_map_path(move->map, path);
    if (!disk->discards && migration_qemu_allocates_sparse_holes(to->qemu))
        copy.fills_holes = 1;
    return copy;
}

bool disk_uses_path(const Skein__VmDetail *vm, const char *path)
{
    for (size_t i = 0; verbatim_image_at(vm, i) != NULL; i++) {
        const Skein__DiskImage *disk = verbatim_image_at(vm, i);
        if (equal(disk->path, path) ||
            (disk->logical_volume != NULL && equal(disk->logical_volume, path)))
            return true;
        for (size_t k = 0; k < disk->n_reads; k++)
            if (equal(disk->reads[k]->path, path))
                return true;
    }
    return false;
}

bool disk_is_copy(const char *path, const char *copy)
{
    const char *name = strrchr(or_empty(path), '/');
    return name != NULL && strcmp(copy[0] == '/' ? path : name + 1, copy) == 0;
}

const Skein__DiskLayer *disk_copy_backing(const Skein__DiskImage *disk,
                                          const struct migration_choice *how)
{
    return how->storage == MIGRATE_STORAGE_INCREMENTAL && disk->n_reads > 0 ? disk->reads[0] : NULL;
}

/* Encrypted zeros are data, and a raw image has no other way to record an unused block. */
static bool fills_capacity(const Skein__DiskImage *disk)
{
    return equal(disk->format, "raw") && (disk->encrypted || disk->fills_holes);
}

/* qcow2 tables and a LUKS header come on top of the capacity. */
static uint64_t full_mib(const Skein__DiskImage *disk)
{
    uint64_t capacity = disk->capacity_bytes / MIB + (disk->capacity_bytes % MIB != 0);
    return MAX(MAX(capacity, disk->allocated_mib), UINT64_C(1));
}

/* The size of a copy that stores no zeros. */
static uint64_t data_mib(const Skein__DiskImage *disk, const struct migration_choice *how)
{
    uint64_t data = disk->allocated_mib + disk->compressed_mib;
    if (disk_copy_backing(disk, how) == NULL)
        data += disk->backing_mib;
    return disk->has_allocated_mib ? MIN(MAX(data, UINT64_C(1)), full_mib(disk)) : full_mib(disk);
}

uint64_t disk_copy_mib(const Skein__DiskImage *disk, const struct migration_choice *how)
{
    if (migration_is_verbatim_copy(how))
        return disk->device ? full_mib(disk) : MAX(disk->allocated_mib, UINT64_C(1));
    uint64_t zeros = disk->zeros_mib;
    if (disk_copy_backing(disk, how) == NULL)
        zeros += disk->backing_zeros_mib;
    return fills_capacity(disk) ? full_mib(disk) : MIN(data_mib(disk, how) + zeros, full_mib(disk));
}

uint64_t disk_growth_mib(const Skein__DiskImage *disk, const struct migration_choice *how)
{
    return full_mib(disk) - MIN(disk_copy_mib(disk, how), full_mib(disk));
}

bool disk_needs_sparse_copy(const Skein__DiskImage *disk, const struct migration_choice *how)
{
    if (migration_is_verbatim_copy(how))
        return false;
    return disk_is_raw_file(disk) && !disk->discards &&
           full_mib(disk) > data_mib(disk, how) + GROWTH_TOLERATED_MIB;
}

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

static bool accepts(const struct disk_move *move, enum inventory_item item)
{
    return inventory_has(move->how->accepted, item);
}

/* ---- private secrets ---- */

/* QEMU opens a disk that is not copied before a live migration ends, so a wrong value fails safely.
 * A copy is instead encrypted with the destination's value, and an offline migration opens nothing.
 */
static bool trusts_secret(const struct disk_move *move, const char *of)
{
    if (move->how->mode == MIGRATE_OFFLINE)
        return true;
    for (size_t i = 0; i < move->vm->n_disks && move->how->mode != MIGRATE_STORAGE; i++) {
        const Skein__DiskImage *disk = move->vm->disks[i];
        if (equal(disk->target, of) && disk->encrypted && disk_is_copied(disk, move->how))
            return true;
    }
    return false;
}

int disk_check_secrets(const struct disk_move *move, const Skein__HostCapability *to,
                       struct err *err)
{
    for (size_t i = 0; i < move->vm->n_needs && !accepts(move, ITEM_SECRETS); i++) {
        const char *need = move->vm->needs[i], *at = strchr(need, '@'), *name = strchr(need, ':');
        bool on_source = strncmp(need, "unverified@", 11) == 0;
        if (name == NULL || (!on_source && (to == NULL || strncmp(need, "secret@", 7) != 0)))
            continue;
        _cleanup_(freep) char *of = xasprintf("%.*s", (int)(name - at - 1), at + 1);
        _cleanup_(freep) char *offer = xasprintf("private%s", name);
        if (!trusts_secret(move, of) ||
            (!on_source && !texts_contain_n(to->offers, to->n_offers, offer)))
            continue;
        return err_set_cause(err, ERR_INCOMPATIBLE, "SECRET",
                             "SECRET: secret %s (%s of VM %s) is private, so Skein cannot compare "
                             "its values, and with another value %s; make sure that both hosts "
                             "have the same value, then use --accept-loss secrets",
                             name + 1, of, or_empty(move->vm->name),
                             move->how->mode == MIGRATE_OFFLINE
                                 ? "the VM would not start"
                                 : "the copy would get another passphrase");
    }
    return 0;
}

/* ---- the source ---- */

static int check_thin(const struct disk_move *move, const Skein__DiskImage *disk, uint64_t copy_mib,
                      const char *cause, struct err *err)
{
    uint64_t data = data_mib(disk, move->how);
    if (copy_mib <= data + GROWTH_TOLERATED_MIB || accepts(move, ITEM_THIN_PROVISIONING))
        return 0;
    return disk_refuse(err, FIT_DISK_LOSS, move, disk,
                       "the thin image would grow from %" PRIu64 " MiB to as much as %" PRIu64
                       " MiB, because %s; use --accept-loss thin-provisioning",
                       data, copy_mib, cause);
}

static int check_growth(const struct disk_move *move, const Skein__DiskImage *disk, struct err *err)
{
    const char *cause = "the shared file system does not report holes";
    if (fills_capacity(disk) && disk->encrypted)
        cause = "a raw LUKS copy stores encrypted zeros";
    else if (fills_capacity(disk))
        cause = "QEMU 9.1 and later keep the holes of a raw image only with discard='unmap' and "
                "libvirt 10.9 or later";
    return check_thin(move, disk, disk_copy_mib(disk, move->how), cause, err);
}

static int check_losses(const struct disk_move *move, const Skein__DiskImage *disk, struct err *err)
{
    bool pool_move = move->how->mode == MIGRATE_STORAGE;
    if (migration_is_verbatim_copy(move->how)) /* it loses nothing */
        return verbatim_check_source(move, disk, err);
    if (disk->snapshots > 0 && !accepts(move, ITEM_INTERNAL_SNAPSHOTS))
        return disk_refuse(
            err, FIT_DISK_LOSS, move, disk,
            "the copy would lack the image's internal snapshots (%u); %sdelete the "
            "snapshots, or use --accept-loss internal-snapshots, which keeps the old file",
            disk->snapshots, pool_move ? "" : "shut the VM down and migrate it then, ");
    if (pool_move && disk->checkpoints && !accepts(move, ITEM_CHECKPOINTS))
        return disk_refuse(
            err, FIT_DISK_LOSS, move, disk,
            "a move to another pool loses the bitmaps of the disk's backup checkpoints; "
            "delete the checkpoints (virsh checkpoint-delete), or use --accept-loss "
            "checkpoints");
    if (disk->bitmaps > 0 && !accepts(move, ITEM_BITMAPS))
        return disk_refuse(
            err, FIT_DISK_LOSS, move, disk,
            "the copy would lack the dirty bitmaps that belong to no libvirt checkpoint (%u); "
            "remove the bitmaps, or use --accept-loss bitmaps, which keeps the old file",
            disk->bitmaps);
    return check_growth(move, disk, err);
}

static int check_supported(const struct disk_move *move, const Skein__DiskImage *disk,
                           struct err *err)
{
    const Skein__DiskLayer *backing = disk_copy_backing(disk, move->how);
    const char *feature = disk->unsupported;
    if (feature == NULL && move->how->mode == MIGRATE_STORAGE)
        feature = disk->unsupported_in_pool_move;
    if (feature == NULL && backing != NULL && (backing->path == NULL || backing->format == NULL))
        feature = "a network backing store in an incremental copy";
    if (feature == NULL && disk->path == NULL)
        feature = "a source that is not a file or a block device";
    /* An incremental copy of a volume fails, because the destination's libvirt looks for the target
     * file before it has resolved the volume's path. */
    if (feature == NULL && disk->pool != NULL && move->how->storage == MIGRATE_STORAGE_INCREMENTAL)
        return disk_refuse(err, FIT_DISK_UNSUPPORTED, move, disk,
                           "libvirt cannot copy a disk with type='volume' incrementally; use "
                           "--copy-storage=all");
    if (feature == NULL)
        return 0;
    return disk_refuse(err, FIT_DISK_UNSUPPORTED, move, disk,
                       "Skein does not copy a disk with %s; move the disk by hand", feature);
}

/* A mapping can give two files of a VM the same path. */
static int check_mapped_path(const struct disk_move *move, const Skein__DiskImage *disk,
                             struct err *err)
{
    _cleanup_(freep) char *path = site_map_path(move->map, disk->path);
    bool is_taken = false;
    if (disk->device && disk->pool == NULL && strcmp(path, disk->path) != 0)
        return disk_refuse(err, FIT_DISK_UNSUPPORTED, move, disk,
                           "Skein cannot map the block device %s to %s; define the disk with "
                           "type='volume'",
                           disk->path, path);
    for (size_t i = 0; i < move->vm->n_disks && strcmp(path, disk->path) != 0; i++) {
        const Skein__DiskImage *other = move->vm->disks[i];
        _cleanup_(freep) char *there = site_map_path(
            disk_is_copied(other, move->how) ? move->map : NULL, or_empty(other->path));
        is_taken = is_taken || (other != disk && strcmp(there, path) == 0);
        for (size_t k = 0; k < other->n_reads; k++)
            is_taken = is_taken || equal(other->reads[k]->path, path);
    }
    if (!is_taken)
        return 0;
    return disk_refuse(
        err, FIT_DISK_IN_USE, move, disk,
        "the disk is mapped to %s, where the VM has another file; move one of the two "
        "disks to another path (skein migrate --storage)",
        path);
}

static bool copies_target(const struct disk_move *move, const char *target)
{
    for (size_t i = 0; i < move->vm->n_disks; i++)
        if (equal(move->vm->disks[i]->target, target))
            return disk_is_copied(move->vm->disks[i], move->how);
    return false;
}

/* Only a copied volume gets the mapped pool. Any other volume, such as a CD-ROM image, would keep
 * the name of a pool that nothing has checked on the destination. */
static int check_mapped_pools(const struct disk_move *move, struct err *err)
{
    char mapped[SITE_MAP_NAME_SIZE];
    for (size_t i = 0; move->map != NULL && move->vm->n_disks > 0 && i < move->vm->n_needs; i++) {
        const char *need = move->vm->needs[i], *pool = strchr(need, ':');
        if (strncmp(need, "pool@", 5) != 0 || pool == NULL ||
            !site_map_find(move->map->pools, false, pool + 1, mapped) || equal(pool + 1, mapped))
            continue;
        bool at_next_start = need[5] == NEED_NEXT_START;
        const char *of = need + 5 + at_next_start;
        _cleanup_(freep) char *target = xasprintf("%.*s", (int)(pool - of), of);
        if (at_next_start ? accepts(move, ITEM_NEXT_START) : copies_target(move, target))
            continue;
        return err_set_cause(err, ERR_INCOMPATIBLE, "DISK_UNSUPPORTED",
                             "DISK_UNSUPPORTED: disk %s of VM %s%s is in pool %s, which is mapped "
                             "to %s, but the disk is not copied; eject or detach the disk, or move "
                             "it to shared storage",
                             target, or_empty(move->vm->name),
                             at_next_start ? " (persistent definition)" : "", pool + 1, mapped);
    }
    return 0;
}

int disk_check_source(const struct disk_move *move, struct err *err)
{
    for (size_t i = 0; verbatim_image_at(move->vm, i) != NULL; i++) {
        const Skein__DiskImage *disk = verbatim_image_at(move->vm, i);
        if (disk_is_copied(disk, move->how) &&
            (check_supported(move, disk, err) < 0 || check_losses(move, disk, err) < 0 ||
             check_mapped_path(move, disk, err) < 0))
            return -(int)err->code;
    }
    return check_mapped_pools(move, err) < 0 ? -(int)err->code
                                             : disk_check_secrets(move, NULL, err);
}

/* ---- the destination ---- */

static bool fits(const struct disk_move *move, const Skein__DiskImage *disk,
                 const Skein__DiskFile *file)
{
    const Skein__DiskLayer *backing = disk_copy_backing(disk, move->how);
    bool same_backing = file->backing == NULL
                            ? backing == NULL
                            : disk->n_reads > 0 && equal(file->backing, disk->reads[0]->path);
    return equal(file->format, disk->format) && file->capacity_bytes == disk->capacity_bytes &&
           file->encrypted == disk->encrypted && same_backing;
}

bool disk_must_be_saved(const struct disk_move *move, const Skein__DiskFile *file)
{
    return file != NULL && file->kept_for_site && !file->blank &&
           !accepts(move, ITEM_DESTINATION_FILES);
}

int disk_check_saving(const struct disk_move *move, const Skein__HostCapability *to,
                      struct err *err)
{
    _cleanup_(freep) char *offer = xasprintf(DISK_SAVING_OFFER, or_empty(move->vm->uuid));
    if (to == NULL || !texts_contain_n(to->offers, to->n_offers, offer))
        return 0;
    return err_set(err, ERR_UNAVAILABLE,
                   "VM %s waits until %s has saved the VM's kept disk under another name",
                   or_empty(move->vm->name), move->to);
}

/* An incremental copy leaves the other clusters of its target as they are, so it needs a blank
 * target. A full copy overwrites every byte. */
static int check_file(const struct disk_move *move, const Skein__DiskImage *disk,
                      const struct disk_target *target, enum disk_preparation *ret, struct err *err)
{
    const Skein__DiskFile *file = target->file;
    bool own = file->owner != NULL && equal(file->owner, move->vm->uuid) &&
               (!file->kept_for_site || move->how->between_sites);
    bool may_destroy = own || accepts(move, ITEM_DESTINATION_FILES);
    bool full = disk_copy_backing(disk, move->how) == NULL;
    *ret = DISK_REUSE;
    if (file->blank && fits(move, disk, file) && (file->owner == NULL || own))
        return 0;
    if (!may_destroy && !file->blank)
        return disk_refuse(
            err, FIT_DISK_EXISTS, move, disk,
            "%s already exists on %s and would be overwritten; move that file away, or "
            "use " ACCEPT_FILES " to overwrite it",
            disk->path, move->to);
    if (may_destroy && target->in_pool) {
        *ret = DISK_REPLACE;
        return 0;
    }
    if (disk_must_be_saved(move, file))
        return disk_refuse(
            err, FIT_DISK_NO_POOL, move, disk,
            "%s has kept %s, and can save that file under another name only in a storage "
            "pool; create a pool in that directory (virsh pool-create-as)",
            move->to, disk->path);
    if (may_destroy && full && fits(move, disk, file))
        return 0;
    return disk_refuse(err, FIT_DISK_EXISTS, move, disk,
                       "%s already exists on %s, but is not a blank %s%s image of %" PRIu64
                       " bytes%s; move that file away, and create a matching image",
                       disk->path, move->to, disk->encrypted ? "encrypted " : "",
                       or_empty(disk->format), disk->capacity_bytes,
                       full ? "" : " with the same backing file");
}

/* Checks the target of a block device and chooses how to prepare it. Skein can create only logical
 * volumes, and a host reports only the devices in its storage pools. */
static int check_device(const struct disk_move *move, const Skein__DiskImage *disk,
                        const struct disk_target *target, enum disk_preparation *ret,
                        struct err *err)
{
    const Skein__DiskFile *file = target->file;
    bool creates = disk->logical_volume != NULL && target->in_pool;
    bool own = file != NULL && file->owner != NULL && equal(file->owner, move->vm->uuid);
    if (creates && (file == NULL || (own && !file->kept_for_site))) {
        *ret = file == NULL ? DISK_CREATE : DISK_REPLACE;
        return 0;
    }
    *ret = DISK_REUSE;
    if (accepts(move, ITEM_DESTINATION_FILES))
        return 0;
    if (file != NULL)
        return disk_refuse(
            err, FIT_DISK_EXISTS, move, disk,
            "the copy would overwrite the block device %s on %s; remove the device, or "
            "check that it holds no data and use " ACCEPT_FILES,
            disk->path, move->to);
    if (disk->logical_volume != NULL)
        return disk_refuse(
            err, FIT_DISK_NO_POOL, move, disk,
            "%s has no active pool in which to create the logical volume %s; define a "
            "pool of the type logical for that volume group (virsh pool-define-as)",
            move->to, disk->path);
    return disk_refuse(
        err, FIT_DISK_EXISTS, move, disk,
        "Skein creates only linear logical volumes with raw contents; make sure that %s "
        "has a block device %s that may be overwritten, then use " ACCEPT_FILES,
        move->to, disk->path);
}

int disk_check_target(const struct disk_move *move, const Skein__DiskImage *disk,
                      const struct disk_target *target, enum disk_preparation *ret, struct err *err)
{
    if (target->used_by != NULL)
        return disk_refuse(
            err, FIT_DISK_IN_USE, move, disk,
            "%s on %s is in use by %s; move one of the two disks to another path (skein "
            "migrate --storage)",
            disk->path, move->to, target->used_by);
    if (migration_is_verbatim_copy(move->how))
        return verbatim_check_target(move, disk, target, ret, err);
    if (disk->device)
        return check_device(move, disk, target, ret, err);
    if (check_growth(move, disk, err) < 0)
        return -(int)err->code;
    if (target->file != NULL)
        return check_file(move, disk, target, ret, err);
    *ret = DISK_CREATE;
    return target->in_pool
               ? 0
               : disk_refuse(
                     err, FIT_DISK_NO_POOL, move, disk,
                     "%s has no active storage pool in the directory of %s; create a pool there "
                     "(virsh pool-create-as), or create a blank %s image of %" PRIu64 " bytes",
                     move->to, disk->path, or_empty(disk->format), disk->capacity_bytes);
}

static const char *offered_digest(const Skein__HostCapability *host, const char *path)
{
    _cleanup_(freep) char *start = xasprintf("digest:%s ", path);
    size_t n = strlen(start);
    for (size_t i = 0; i < host->n_offers; i++)
        if (strncmp(host->offers[i], start, n) == 0 && strchr(host->offers[i] + n, ' ') == NULL)
            return host->offers[i] + n;
    return NULL;
}

static bool is_absent(const Skein__HostCapability *host, const char *path)
{
    _cleanup_(freep) char *absent = xasprintf("absent:%s", path);
    return texts_contain_n(host->offers, host->n_offers, absent);
}

/* If the destination can neither create the file nor verify its checksum, this check passes. The
 * general compatibility check then decides whether the VM can run without the file. */
int disk_check_read_only_file_copy(const struct disk_move *move, const Skein__DiskImage *disk,
                                   const Skein__DiskLayer *layer, const struct disk_target *target,
                                   const Skein__HostCapability *to, enum disk_preparation *ret,
                                   struct err *err)
{
    const Skein__DiskFile *file = target->file;
    const char *directory = layer->pool != NULL ? pool_directory(to, layer->pool) : NULL;
    bool creates =
        target->in_pool && texts_contain_n(to->offers, to->n_offers, MIGRATION_ACCEPTS_FILES);
    bool own = file != NULL && file->owner != NULL && equal(file->owner, move->vm->uuid) &&
               !file->kept_for_site;
    *ret = DISK_REUSE;
    if (directory != NULL && !disk_is_in_directory(layer->path, directory))
        return disk_refuse(
            err, FIT_DISK_NO_POOL, move, disk,
            "the read-only volume %s is in pool %s, which has the directory %s on %s; "
            "give the pool the same directory on both hosts",
            layer->path, layer->pool, directory, move->to);
    if (creates && target->used_by == NULL && (own || is_absent(to, layer->path))) {
        *ret = own ? DISK_REPLACE : DISK_CREATE;
        return 0;
    }
    if (creates && is_absent(to, layer->path))
        return disk_refuse(
            err, FIT_DISK_IN_USE, move, disk,
            "%s is missing on %s, but %s would read it there; give one of the two VMs "
            "another file",
            layer->path, move->to, target->used_by);
    /* The general check does not cover the backing files of a disk that is copied. */
    if (disk_is_copied(disk, move->how) && is_absent(to, layer->path))
        return disk_refuse(err, FIT_DISK_NO_POOL, move, disk,
                           "%s has no active storage pool in the directory of the backing file %s; "
                           "define a pool there (virsh pool-define-as), or copy that file first",
                           move->to, layer->path);
    enum fit_code code = needs_compare_digests(
        layer->digest != NULL ? layer->digest : NEEDS_DIGEST_NONE, offered_digest(to, layer->path));
    if (code == FIT_CHECKSUM_PENDING)
        return disk_refuse(err, code, move, disk,
                           "the checksum of %s is not ready; try again shortly", layer->path);
    if (code != FIT_OK)
        return disk_refuse(
            err, code, move, disk,
            "%s has another file at %s, which Skein does not overwrite; move that file "
            "away, or give the VM's file another name",
            move->to, layer->path);
    return 0;
}

static int check_layer(const struct disk_move *move, const Skein__DiskImage *disk,
                       const Skein__DiskLayer *layer, const Skein__HostCapability *to,
                       struct err *err)
{
    enum fit_code code = FIT_FILE_DIFFERS;
    if (layer->digest != NULL && !is_absent(to, layer->path))
        code = needs_compare_digests(layer->digest, offered_digest(to, layer->path));
    if (code == FIT_CHECKSUM_PENDING)
        return disk_refuse(
            err, code, move, disk,
            "the checksum of the disk's backing file %s is not ready; try again shortly",
            layer->path);
    if (code != FIT_OK)
        return disk_refuse(
            err, code, move, disk,
            "an incremental copy needs an identical backing file %s on %s; copy that "
            "file first, or use --copy-storage=all",
            layer->path, move->to);
    return 0;
}

int disk_check_backing(const struct disk_move *move, const Skein__HostCapability *to,
                       struct err *err)
{
    for (size_t i = 0; i < move->vm->n_disks; i++) {
        const Skein__DiskImage *disk = move->vm->disks[i];
        if (!disk_is_copied(disk, move->how) || disk_copy_backing(disk, move->how) == NULL)
            continue;
        for (size_t k = 0; k < disk->n_reads; k++)
            if (!disk->reads[k]->shared && disk->reads[k]->path != NULL &&
                check_layer(move, disk, disk->reads[k], to, err) < 0)
                return -(int)err->code;
    }
    return 0;
}

/* ---- before approval ---- */

bool disk_is_in_directory(const char *path, const char *directory)
{
    size_t n = strlen(directory);
    return strncmp(path, directory, n) == 0 && path[n] == '/' && strchr(path + n + 1, '/') == NULL;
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
        if (!equal(vms[i]->uuid, move->vm->uuid) && disk_uses_path(vms[i], path))
            target.used_by = *ret_user = xasprintf("another VM, %s", or_empty(vms[i]->name));
    for (size_t i = 0; i < to->n_disk_files; i++)
        if (equal(to->disk_files[i]->path, path))
            target.file = to->disk_files[i];
    for (size_t i = 0; i < to->n_pool_directories; i++)
        target.in_pool = target.in_pool || disk_is_in_directory(path, to->pool_directories[i]);
    return target;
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
    if (migration_is_verbatim_copy(move->how)) {
        if (verbatim_check_path(move, original, path, err) < 0)
            return -(int)err->code;
        return disk_check_target(move, disk, &target, &preparation, err);
    }
    /* A host reports only some of the files outside its pools. It checks the others itself. */
    if (target.file == NULL && accepts(move, ITEM_DESTINATION_FILES))
        target.in_pool = true;
    if (!to->checks_disks && user == NULL && !accepts(move, ITEM_DESTINATION_FILES))
        return disk_refuse(
            err, FIT_DISK_EXISTS, move, disk,
            "the agent on %s is too old to check whether %s already exists; upgrade that "
            "agent, or check the path yourself and use " ACCEPT_FILES,
            move->to, disk->path);
    return disk_check_target(move, disk, &target, &preparation, err);
}

/* The planner checks the space for a copy to another host. */
static int check_pool_move(const struct disk_move *move, const Skein__HostCapability *host,
                           struct err *err)
{
    const Skein__DiskImage *disk = NULL;
    for (size_t i = 0; i < move->vm->n_disks; i++)
        if (disk_is_copied(move->vm->disks[i], move->how))
            disk = move->vm->disks[i];
    if (disk == NULL)
        return err_set(err, ERR_NOT_FOUND, "VM %s has no disk %s; try: virsh domblklist",
                       or_empty(move->vm->name), move->how->disks);
    for (size_t i = 0; i < host->n_storage; i++) {
        const Skein__Pool *pool = host->storage[i];
        if (!equal(pool->name, move->how->pool))
            continue;
        bool fills = pool->no_holes && equal(disk->format, "raw");
        uint64_t needed = fills ? full_mib(disk) : disk_copy_mib(disk, move->how);
        if (check_thin(move, disk, needed, "the pool's file system may not support hole punching",
                       err) < 0)
            return -(int)err->code;
        int64_t total = sat_signed(pool->total_mib);
        if (pool->has_free_mib &&
            storage_usable_mib(sat_signed(pool->free_mib), total) < sat_signed(needed))
            return disk_refuse(err, FIT_STORAGE_SPACE, move, disk,
                               "the copy needs %" PRIu64 " MiB, but pool %s has %" PRIu64
                               " MiB free, of which %" PRId64 " MiB must stay free",
                               needed, pool->name, pool->free_mib, storage_reserve_mib(total));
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
        return check_pool_move(move, to, err);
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
    const char *directory = pool_directory(host, pool);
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
                  a->n_leftovers != b->n_leftovers;
    for (size_t i = 0; i < a->n_disk_files && !differ; i++)
        differ = !codec_equal(&a->disk_files[i]->base, &b->disk_files[i]->base);
    for (size_t i = 0; i < a->n_offers && !differ; i++)
        differ = strcmp(a->offers[i], b->offers[i]) != 0;
    return differ;
}
