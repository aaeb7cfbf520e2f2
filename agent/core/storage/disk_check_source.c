/* disk_check_source.c - refuses a copy that would lose a part of the disk, on any destination. */
#include <inttypes.h>

#include "agent/core/base/hv_needs.h"
#include "agent/core/storage/disk_check_priv.h"
#include "agent/core/storage/verbatim.h"
#include "planner/core/constraints/needs.h"
#include "proto/base/texts.h"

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
        if (disk_text_equals(disk->target, of) && disk->encrypted &&
            disk_is_copied(disk, move->how))
            return true;
    }
    return false;
}

int disk_check_secrets(const struct disk_move *move, const Skein__HostCapability *to,
                       struct err *err)
{
    for (size_t i = 0; i < move->vm->n_needs && !disk_move_accepts(move, ITEM_SECRETS); i++) {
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

int disk_check_thin(const struct disk_move *move, const Skein__DiskImage *disk, uint64_t copy_mib,
                    const char *cause, struct err *err)
{
    uint64_t data = disk_data_mib(disk, move->how);
    if (copy_mib <= data + GROWTH_TOLERATED_MIB || disk_move_accepts(move, ITEM_THIN_PROVISIONING))
        return 0;
    return disk_refuse(err, FIT_DISK_LOSS, move, disk,
                       "the thin image would grow from %" PRIu64 " MiB to as much as %" PRIu64
                       " MiB, because %s; use --accept-loss thin-provisioning",
                       data, copy_mib, cause);
}

int disk_check_growth(const struct disk_move *move, const Skein__DiskImage *disk, struct err *err)
{
    const char *cause = "the shared file system does not report holes";
    if (disk_fills_capacity(disk) && disk->encrypted)
        cause = "a raw LUKS copy stores encrypted zeros";
    else if (disk_fills_capacity(disk))
        cause = "QEMU 9.1 and later keep the holes of a raw image only with discard='unmap' and "
                "libvirt 10.9 or later";
    return disk_check_thin(move, disk, disk_copy_mib(disk, move->how), cause, err);
}

static int check_losses(const struct disk_move *move, const Skein__DiskImage *disk, struct err *err)
{
    bool pool_move = move->how->mode == MIGRATE_STORAGE;
    if (migration_is_verbatim_copy(move->how)) /* it loses nothing */
        return verbatim_check_source(move, disk, err);
    if (disk->snapshots > 0 && !disk_move_accepts(move, ITEM_INTERNAL_SNAPSHOTS))
        return disk_refuse(
            err, FIT_DISK_LOSS, move, disk,
            "the copy would lack the image's internal snapshots (%u); %sdelete the "
            "snapshots, or use --accept-loss internal-snapshots, which keeps the old file",
            disk->snapshots, pool_move ? "" : "shut the VM down and migrate it then, ");
    if (pool_move && disk->checkpoints && !disk_move_accepts(move, ITEM_CHECKPOINTS))
        return disk_refuse(
            err, FIT_DISK_LOSS, move, disk,
            "a move to another pool loses the bitmaps of the disk's backup checkpoints; "
            "delete the checkpoints (virsh checkpoint-delete), or use --accept-loss "
            "checkpoints");
    if (disk->bitmaps > 0 && !disk_move_accepts(move, ITEM_BITMAPS))
        return disk_refuse(
            err, FIT_DISK_LOSS, move, disk,
            "the copy would lack the dirty bitmaps that belong to no libvirt checkpoint (%u); "
            "remove the bitmaps, or use --accept-loss bitmaps, which keeps the old file",
            disk->bitmaps);
    return disk_check_growth(move, disk, err);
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
    if (text_is(feature, DISK_MISSING_FILE))
        return disk_refuse(err, FIT_DISK_UNSUPPORTED, move, disk,
                           "its file does not exist on the VM's host; mount the file system of its "
                           "pool (see skein status), or restore the file");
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
            is_taken = is_taken || disk_text_equals(other->reads[k]->path, path);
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
        if (disk_text_equals(move->vm->disks[i]->target, target))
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
            !site_map_find(move->map->pools, false, pool + 1, mapped) ||
            disk_text_equals(pool + 1, mapped))
            continue;
        bool at_next_start = need[5] == NEED_NEXT_START;
        const char *of = need + 5 + at_next_start;
        _cleanup_(freep) char *target = xasprintf("%.*s", (int)(pool - of), of);
        if (at_next_start ? disk_move_accepts(move, ITEM_NEXT_START) : copies_target(move, target))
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
