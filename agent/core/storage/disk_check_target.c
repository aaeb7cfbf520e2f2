/* disk_check_target.c - decides what a destination does with the file at a copy's path. */
#include <inttypes.h>

#include "agent/core/storage/disk_check_priv.h"
#include "agent/core/storage/verbatim.h"
#include "planner/core/constraints/needs.h"
#include "proto/base/texts.h"

static bool fits(const struct disk_move *move, const Skein__DiskImage *disk,
                 const Skein__DiskFile *file)
{
    const Skein__DiskLayer *backing = disk_copy_backing(disk, move->how);
    bool same_backing =
        file->backing == NULL
            ? backing == NULL
            : disk->n_reads > 0 && disk_text_equals(file->backing, disk->reads[0]->path);
    return disk_text_equals(file->format, disk->format) &&
           file->capacity_bytes == disk->capacity_bytes && file->encrypted == disk->encrypted &&
           same_backing;
}

bool disk_must_be_saved(const struct disk_move *move, const Skein__DiskFile *file)
{
    return file != NULL && file->kept_for_site && !file->blank &&
           !disk_move_accepts(move, ITEM_DESTINATION_FILES);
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
    bool own = file->owner != NULL && disk_text_equals(file->owner, move->vm->uuid) &&
               (!file->kept_for_site || move->how->between_sites);
    bool may_destroy = own || disk_move_accepts(move, ITEM_DESTINATION_FILES);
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
            "pool; define and start a pool in that directory (virsh pool-define-as)",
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
    bool own = file != NULL && file->owner != NULL && disk_text_equals(file->owner, move->vm->uuid);
    if (creates && (file == NULL || (own && !file->kept_for_site))) {
        *ret = file == NULL ? DISK_CREATE : DISK_REPLACE;
        return 0;
    }
    *ret = DISK_REUSE;
    if (disk_move_accepts(move, ITEM_DESTINATION_FILES))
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
    if (disk_check_growth(move, disk, err) < 0)
        return -(int)err->code;
    if (target->file != NULL)
        return check_file(move, disk, target, ret, err);
    *ret = DISK_CREATE;
    return target->in_pool
               ? 0
               : disk_refuse(err, FIT_DISK_NO_POOL, move, disk,
                             "%s has no active storage pool in the directory of %s; define and "
                             "start a pool "
                             "there (virsh pool-define-as), or create a blank %s image of %" PRIu64
                             " bytes",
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
    const char *directory = layer->pool != NULL ? disk_find_pool_directory(to, layer->pool) : NULL;
    bool creates =
        target->in_pool && texts_contain_n(to->offers, to->n_offers, MIGRATION_ACCEPTS_FILES);
    bool own = file != NULL && file->owner != NULL &&
               disk_text_equals(file->owner, move->vm->uuid) && !file->kept_for_site;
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
