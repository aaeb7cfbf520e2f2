#include "agent/io/libvirt/storage/kept_prepare.h"

#include <inttypes.h>
#include <sys/stat.h>
#include <sys/statvfs.h>

#include "agent/core/storage/difference.h"
#include "agent/core/storage/verbatim.h"
#include "agent/io/host/storage/kept_copies.h"
#include "agent/io/host/storage/patch_receiver.h"
#include "agent/io/libvirt/host/pool_list.h"
#include "agent/io/libvirt/storage/disks.h"
#include "agent/io/libvirt/storage/kept_space.h"
#include "planner/core/model/storage_rule.h"

struct target {
    const Skein__DiskImage *disk;
    struct statvfs fs;
    uint64_t missing_mib; /* that the kept copy will grow by */
};

static int find_target(const struct host_pools *pools, const struct hv_move *move,
                       const Skein__DiskImage *disk, struct target *ret, struct err *err)
{
    const struct host_pool *pool = leftovers_pool_of(pools, disk->path);
    if (pool == NULL || !kept_space_can_keep_copies(pools, pool))
        return err_set_cause(err, ERR_INCOMPATIBLE, "DISK_NO_POOL",
                             "DISK_NO_POOL: %s has no active local pool in the directory of %s; "
                             "define a pool there (virsh pool-define-as)",
                             move->to, disk->path);
    if (!kept_copies_can_add(disk->path, move->uuid) || statvfs(pool->xml.path, &ret->fs) < 0)
        return err_set(err, ERR_INCOMPATIBLE,
                       "%s cannot keep copies in %s; the directory must belong to root", move->to,
                       pool->xml.path);
    uint64_t kept_mib = kept_copies_measure(disk->path, move->uuid) >> 20;
    ret->disk = disk;
    ret->missing_mib = disk->allocated_mib - MIN(kept_mib, disk->allocated_mib);
    return 0;
}

/* Pools can share a file system. */
static int check_space(const struct hv_move *move, const struct target *targets, size_t n,
                       struct err *err)
{
    for (const struct target *t = targets; t < targets + n; t++) {
        int64_t needed_mib = 0;
        for (const struct target *other = targets; other < targets + n; other++)
            if (other->fs.f_fsid == t->fs.f_fsid)
                needed_mib = sat_add(needed_mib, sat_signed(other->missing_mib));
        int64_t usable_mib = storage_usable_mib((int64_t)(t->fs.f_bavail * t->fs.f_frsize >> 20),
                                                (int64_t)(t->fs.f_blocks * t->fs.f_frsize >> 20));
        if (needed_mib > usable_mib)
            return err_set_cause(err, ERR_CAPACITY, CAUSE_NO_SPACE,
                                 "the copy of VM %s needs %" PRId64
                                 " MiB on the file system of %s, "
                                 "but %s has %" PRId64 " MiB beyond its reserve; free some space, "
                                 "or delete other copies (skein copies --delete)",
                                 move->vm, needed_mib, t->disk->path, move->to, usable_mib);
    }
    return 0;
}

static int start_receivers(const struct hv_move *move, const struct target *targets, size_t n,
                           struct err *err)
{
    if (leftovers_lock(err) < 0)
        return -(int)err->code;
    int rc = patch_receiver_stop(move->uuid, err);
    for (size_t i = 0; i < n && rc == 0; i++)
        if (patch_receiver_start_kept(targets[i].disk->path, move->uuid, err) < 0)
            rc = err_wrap(err, "the kept copy of %s", targets[i].disk->path);
    leftovers_unlock();
    return rc;
}

static int receive_in_pools(const struct host_pools *pools, const struct hv_move *move,
                            const Skein__VmDetail *vm, struct err *err)
{
    _cleanup_(freep) struct target *targets = xcalloc(vm->n_disks, sizeof *targets);
    size_t n = 0;
    for (size_t i = 0; i < vm->n_disks; i++) {
        if (!disk_is_copied(vm->disks[i], verbatim_choose_full_copy(vm)))
            continue;
        if (find_target(pools, move, vm->disks[i], &targets[n], err) < 0)
            return -(int)err->code;
        n++;
    }
    if (check_space(move, targets, n, err) < 0)
        return -(int)err->code;
    return start_receivers(move, targets, n, err);
}

int kept_prepare_receive(struct libvirt *lv, const struct hv_move *move, const Skein__VmDetail *vm,
                         struct err *err)
{
    _cleanup_call_ struct libvirt_call call = {0};
    _cleanup_(host_pools_done) struct host_pools pools = {0};
    Skein__HostCapability *cap = NULL;
    if (difference_check_preparation(vm, err) < 0 || libvirt_begin(lv, &call, err) < 0)
        return -(int)err->code;
    int rc = host_recent_capability(call.conn, &cap, err);
    if (rc == 0)
        rc = host_resources(call.conn, NULL, cap, &pools, err);
    skein__host_capability__free_unpacked(cap, NULL);
    return rc < 0 ? rc : receive_in_pools(&pools, move, vm, err);
}
