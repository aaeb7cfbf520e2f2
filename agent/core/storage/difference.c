#include "agent/core/storage/difference.h"

#include "agent/core/storage/verbatim.h"
#include "proto/base/texts.h"

static const char *judge_disk(const Skein__DiskImage *disk)
{
    /* An overlay needs a file system, and a device cannot follow a disk that grows. */
    if (disk->device || disk->path == NULL)
        return "a disk is not a file";
    /* The destination's live definition would have to name the file instead. */
    if (disk->pool != NULL)
        return "a disk is defined as a volume";
    /* The overlay would hold the guest's writes in plain text. */
    if (disk->encrypted)
        return "a disk is encrypted";
    /* A full copy merges the layers. */
    if (disk->n_reads > 0)
        return "a disk has a backing file";
    /* QEMU refuses to migrate a bitmap that the copy already contains. */
    if (disk->bitmaps > 0 || disk->checkpoints)
        return "a disk has checkpoints or bitmaps";
    if (disk->snapshots > 0)
        return "a disk has internal snapshots";
    if (!text_is(disk->format, "raw") && !text_is(disk->format, "qcow2"))
        return "a disk is neither raw nor qcow2";
    return NULL;
}

const char *difference_find_obstacle(const Skein__VmDetail *vm, const struct migration_choice *how)
{
    const char *obstacle = migration_find_difference_obstacle(how);
    for (size_t i = 0; i < vm->n_disks && obstacle == NULL; i++)
        if (disk_is_copied(vm->disks[i], how))
            obstacle = judge_disk(vm->disks[i]);
    if (obstacle != NULL)
        return obstacle;
    /* Their metadata names files and layers. */
    if (texts_contain_n(vm->state_items, vm->n_state_items, inventory_name(ITEM_SNAPSHOTS)))
        return "it has snapshots";
    /* Its disks may be inactive, and QEMU then refuses to merge the overlay of a failed move. */
    if (vm->paused_by_user)
        return "it is paused";
    if (vm->overlay_obstacle == NULL)
        return "its host does not send differences";
    return vm->overlay_obstacle[0] != '\0' ? vm->overlay_obstacle : NULL;
}

int difference_check_preparation(const Skein__VmDetail *vm, struct err *err)
{
    const struct migration_choice *how = verbatim_choose_full_copy(vm);
    const char *name = or_empty(vm->name);
    size_t n_local = 0;
    if (vm->pending)
        return err_set(err, ERR_UNAVAILABLE, "the disks of VM %s are not known yet", name);
    if (vm->state != SKEIN__VM_STATE__VM_RUNNING)
        return err_set(err, ERR_INCOMPATIBLE, "VM %s is not running, so it needs no prepared copy",
                       name);
    for (size_t i = 0; i < vm->n_disks; i++)
        n_local += disk_is_copied(vm->disks[i], how);
    if (n_local == 0)
        return err_set(err, ERR_INCOMPATIBLE, "VM %s has no local disk", name);
    const char *obstacle = difference_find_obstacle(vm, how);
    if (obstacle != NULL)
        return err_set(err, ERR_INCOMPATIBLE, "a move of VM %s would not use a copy, because %s",
                       name, obstacle);
    return 0;
}
