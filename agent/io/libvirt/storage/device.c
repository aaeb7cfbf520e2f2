/* device.c - VMs' disks that are block devices: what they are on the host that
 * the VM leaves, and whether the one that it comes to has the same under the same name. */

#include "agent/io/config/libvirt_conf.h"
#include "agent/io/host/probe.h"
#include "agent/io/libvirt/host/host.h"
#include "agent/io/libvirt/libvirt.h"
#include "proto/base/order.h"
#include "proto/base/texts.h"
#include "proto/codec.h"

#define SYSFS "/sys"
#define DEVICES_PERIOD 600000 /* a device that took another's name is found by then */

char *host_volume_path(virConnectPtr conn, const char *pool, const char *volume)
{
    _cleanup_pool_ virStoragePoolPtr p = virStoragePoolLookupByName(conn, pool);
    _cleanup_volume_ virStorageVolPtr v = p != NULL ? virStorageVolLookupByName(p, volume) : NULL;
    return v != NULL ? virStorageVolGetPath(v) : NULL;
}

static bool is_locked(const struct device *device)
{
    _cleanup_(freep) char *mounts = probe_mounts();
    return libvirt_locks_devices(LIBVIRT_CONF_DIRECTORY, mounts, device);
}

/* ---- where the VM is ---- */

void host_find_devices(virConnectPtr conn, struct domain_xml *d)
{
    d->locked_by_lease = d->locked_by_lease && libvirt_has_lock_manager(LIBVIRT_CONF_DIRECTORY);
    for (size_t i = 0; i < d->n_disks; i++) {
        struct device found;
        struct domain_disk *disk = &d->disks[i];
        bool volume = disk->kind == DISK_VOLUME && disk->pool != NULL && disk->volume != NULL;
        _cleanup_(freep) char *of_pool =
            volume ? host_volume_path(conn, disk->pool, disk->volume) : NULL;
        const char *path = disk->kind == DISK_BLOCK ? disk->path : of_pool;
        if (path == NULL || !device_find(SYSFS, path, &found))
            continue;
        free(disk->device);
        disk->device = xmemdup(&found, sizeof found);
        disk->device_locked = found.shared && is_locked(&found);
    }
}

void host_size_disks(virDomainPtr dom, struct domain_xml *d)
{
    for (size_t i = 0; i < d->n_disks; i++) {
        virDomainBlockInfo info = {0};
        struct domain_disk *disk = &d->disks[i];
        if (disk->kind == DISK_NETWORK || disk->target == NULL)
            continue;
        disk->bytes = 1;
        if (virDomainGetBlockInfo(dom, disk->target, &info, 0) == 0)
            disk->bytes = MAX(info.physical, 1ULL);
    }
}

bool host_shares_device(const char *path)
{
    struct device found;
    return device_find(SYSFS, path, &found) && found.shared;
}

void host_tell_devices(const struct domain_xml *d, Skein__VmDetail *vm)
{
    for (size_t i = 0; i < d->n_disks; i++) {
        const struct domain_disk *disk = &d->disks[i];
        if (disk->device == NULL || disk->device->id[0] == '\0' || disk->target == NULL)
            continue;
        Skein__BlockDisk *b = codec_new_message(&skein__block_disk__descriptor);
        b->target = xstrdup(disk->target);
        b->path = copy_or_null(disk->path);
        b->pool = copy_or_null(disk->pool);
        b->volume = copy_or_null(disk->volume);
        b->device = xstrdup(disk->device->id);
        CODEC_SET(b, sectors, disk->device->sectors);
        CODEC_SET(b, shared, disk->device->shared);
        CODEC_SET(b, locked, disk->device_locked && !d->locked_by_lease);
        ARRAY_PUSH(vm->block_disks, vm->n_block_disks, b);
    }
}

/* ---- the host's ---- */

void host_devices_done(struct host_devices *d)
{
    texts_free(d->ids, d->n);
    *d = (struct host_devices){0};
}

void host_devices_read(struct host_devices *d, msec now)
{
    uint64_t names = device_names(SYSFS);
    if (d->at != 0 && names == d->names && now - d->at < DEVICES_PERIOD)
        return;
    host_devices_done(d);
    d->ids = device_list(SYSFS, &d->n);
    d->names = names;
    d->at = MAX(now, (msec)1);
}

DEFINE_TEXT_ORDER(compare_pools, Skein__Pool *, ->name)

void host_add_devices(const struct host_devices *d, Skein__HostCapability *cap)
{
    if (d->n == 0)
        return;
    cap->storage = xrealloc(cap->storage, cap->n_storage + d->n, sizeof *cap->storage);
    for (size_t i = 0; i < d->n; i++) {
        Skein__Pool *p = cap->storage[cap->n_storage++] =
            codec_new_message(&skein__pool__descriptor);
        p->name = xstrdup(d->ids[i]);
        p->has_shared = p->shared = 1;
    }
    qsort(cap->storage, cap->n_storage, sizeof *cap->storage, compare_pools);
}

/* ---- where it comes to ---- */

/* Another host says the path: it is looked at below /dev only. Volumes are where libvirt here has
 * them. */
static bool find_here(virConnectPtr conn, const Skein__BlockDisk *disk, struct device *ret)
{
    if (disk->pool != NULL && disk->volume != NULL) {
        _cleanup_(freep) char *path = host_volume_path(conn, disk->pool, disk->volume);
        return path != NULL && device_find(SYSFS, path, ret);
    }
    return disk->path != NULL && starts_with(disk->path, "/dev/") &&
           strstr(disk->path, "/../") == NULL && device_find(SYSFS, disk->path, ret);
}

int host_check_device(const Skein__BlockDisk *disk, const struct device *here, struct err *err)
{
    const char *target = disk->target != NULL ? disk->target : "?";
    const char *path = disk->path != NULL     ? disk->path
                       : disk->volume != NULL ? disk->volume
                                              : "no name";
    const char *there = or_empty(disk->device);
    bool same = here != NULL && here->id[0] != '\0' && strcmp(here->id, there) == 0;
    if (!disk->shared)
        return !same ? 0
                     : err_set(err, ERR_INCOMPATIBLE,
                               "DEVICE_SAME: disk %s (%s) is the same device on both hosts (%s), "
                               "and would be copied onto itself; access the device through "
                               "multipath, so that Skein recognizes it as shared",
                               target, path, there);
    if (here == NULL)
        return err_set(err, ERR_INCOMPATIBLE,
                       "DEVICE_ABSENT: disk %s: the destination has no block device %s; map %s to "
                       "the destination and rescan, or activate the volume (lvchange -ay)",
                       target, path, there);
    if (!same && here->id[0] == '\0')
        return err_set(err, ERR_INCOMPATIBLE,
                       "DEVICE_DIFFERS: disk %s: %s cannot be identified on the destination: %s",
                       target, path, here->why);
    if (!same)
        return err_set(
            err, ERR_INCOMPATIBLE,
            "DEVICE_DIFFERS: disk %s: %s is %s on the destination, but %s on the source; use a "
            "path in /dev/disk/by-id, or give the multipath map the same alias on all hosts",
            target, path, here->id, there);
    if (here->sectors != disk->sectors)
        return err_set(err, ERR_INCOMPATIBLE,
                       "DEVICE_SIZE: disk %s: %s has %llu sectors on the destination, but %llu on "
                       "the source; rescan the device, or refresh the volume (lvchange --refresh)",
                       target, path, (unsigned long long)here->sectors,
                       (unsigned long long)disk->sectors);
    return 0;
}

int host_admit_devices(virConnectPtr conn, const Skein__VmDetail *vm, struct err *err)
{
    for (size_t i = 0; i < vm->n_block_disks; i++) {
        struct device here;
        const Skein__BlockDisk *disk = vm->block_disks[i];
        bool found = find_here(conn, disk, &here);
        if (host_check_device(disk, found ? &here : NULL, err) < 0)
            return -(int)err->code;
        if (found && disk->locked && !is_locked(&here))
            return err_set(err, ERR_INCOMPATIBLE,
                           "NO_DISK_LOCK: disk %s is locked on the source, but libvirt on the "
                           "destination would not lock it; " DEVICE_LOCK_REMEDY,
                           disk->target != NULL ? disk->target : "?");
    }
    return 0;
}
