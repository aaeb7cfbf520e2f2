#include "agent/core/storage/verbatim.h"

#include "proto/base/texts.h"
#include "proto/base/util.h"

const struct migration_choice *verbatim_choose_full_copy(const Skein__VmDetail *vm)
{
    static const struct migration_choice live = {.storage = MIGRATE_STORAGE_ALL};
    static const struct migration_choice offline = {.mode = MIGRATE_OFFLINE,
                                                    .storage = MIGRATE_STORAGE_ALL};
    return vm->state == SKEIN__VM_STATE__VM_STOPPED ? &offline : &live;
}

Skein__DiskImage *verbatim_image_at(const Skein__VmDetail *vm, size_t i)
{
    if (i < vm->n_disks)
        return vm->disks[i];
    return i - vm->n_disks < vm->n_snapshot_files ? vm->snapshot_files[i - vm->n_disks] : NULL;
}

int verbatim_check_source(const struct disk_move *move, const Skein__DiskImage *disk,
                          struct err *err)
{
    if (disk->device && disk->logical_volume == NULL)
        return disk_refuse(err, FIT_DISK_UNSUPPORTED, move, disk,
                           "%s is a block device that Skein cannot create; start the VM (virsh "
                           "start --paused is enough), and migrate it live",
                           or_empty(disk->path));
    for (size_t i = 0; i < disk->n_reads; i++) {
        const Skein__DiskLayer *layer = disk->reads[i];
        if (layer->shared || layer->of_snapshot)
            continue;
        if (!disk_copy_includes_read_only_file(disk, layer, move->how))
            return disk_refuse(err, FIT_DISK_UNSUPPORTED, move, disk,
                               "its backing file %s is missing or is not a regular file; check the "
                               "disk (qemu-img info --backing-chain)",
                               or_empty(layer->path));
    }
    return 0;
}

/* No option allows overwriting a foreign file. It could be the original itself, on shared storage
 * that Skein does not recognize, and no QEMU holds a lock that would reveal this. */
int verbatim_check_target(const struct disk_move *move, const Skein__DiskImage *disk,
                          const struct disk_target *target, enum disk_preparation *ret,
                          struct err *err)
{
    const Skein__DiskFile *file = target->file;
    if (file != NULL && (file->kept_for_site || !text_is(file->owner, or_empty(move->vm->uuid))))
        return disk_refuse(err, FIT_DISK_EXISTS, move, disk,
                           "%s already exists on %s, and an offline migration overwrites nothing; "
                           "move that file away",
                           disk->path, move->to);
    if (!target->in_pool)
        return disk_refuse(err, FIT_DISK_NO_POOL, move, disk,
                           "%s has no active storage pool in the directory of %s; define a pool "
                           "there (virsh pool-define-as)",
                           move->to, disk->path);
    *ret = file == NULL ? DISK_CREATE : DISK_REPLACE;
    return 0;
}

int verbatim_check_path(const struct disk_move *move, const Skein__DiskImage *disk,
                        const char *path, struct err *err)
{
    const char *own = disk->logical_volume != NULL ? disk->logical_volume : or_empty(disk->path);
    if (strcmp(own, path) == 0 || (disk->n_reads == 0 && move->vm->n_snapshot_files == 0))
        return 0;
    return disk_refuse(err, FIT_DISK_NO_POOL, move, disk,
                       "the copy on %s would be %s, but its backing files or snapshots need the "
                       "path %s; give the pool the same directory on both hosts",
                       move->to, path, own);
}
