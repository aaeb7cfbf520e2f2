/* device.h - which block device stands behind a path, so that two hosts can tell whether they see
 * the same one. All of it is read from sysfs (mostly "/sys"), nothing from the device itself.
 *
 * A device is shared where it is reached over a network (Fibre Channel, iSCSI, NVMe over fabrics,
 * RBD; without an identity DRBD, NBD and their like) or is a multipath map; a logical volume, where
 * what it lies on is. Its identity is
 *  - of a disk what the device says of itself and the kernel keeps (wwid): a registered NAA or EUI
 *    name, or a UUID. Vendor's texts (t10., nvme.), names given locally (NAA 3) and those without a
 *    vendor are the same on different devices, and therefore none;
 *  - of an RBD image the ids of cluster, pool and image;
 *  - of a multipath map that of its paths, which must agree: not the map's name or UUID, which is
 *    configuration;
 *  - of a logical volume its UUID together with the identities of the disks below: a snapshot that
 *    the array makes of a volume group has the same UUIDs on other disks.
 * Thin, cached, mirrored volumes and snapshots keep metadata that only one host may write; what
 * else the device mapper makes of a shared device is not known to be the same on two hosts. */
#ifndef SKEIN_AGENT_IO_HOST_STORAGE_DEVICE_H
#define SKEIN_AGENT_IO_HOST_STORAGE_DEVICE_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#define DEVICES_MAX 1024 /* shared ones that a host tells of: some 40 bytes each to the planner */

struct device {
    bool shared; /* other hosts may see it, too */
    bool partition;
    bool volume;   /* of LVM */
    bool scsi;     /* a SCSI disk, or a multipath map of SCSI disks */
    char id[192];  /* "naa.600…"; "vg-lv:HEX"; "": it has none that can be relied on */
    char why[160]; /* shared, without an id: why */
    /* Set only for a plain local logical volume (no snapshots; not thin, cached or mirrored), which
     * lvcreate can reproduce. For any other device, these are "" and 0. */
    char volume_path[264]; /* "/dev/VG/LV" */
    char volume_uuid[33];
    uint64_t written; /* sectors written since the volume was activated */

    uint64_t sectors; /* of 512 bytes; 0: not known */
};

/* name: the kernel's, "dm-3". A device that is not there is not shared, and has no id. */
void device_identify(const char *sysfs, const char *name, struct device *ret);

/* False: path is no block device here. */
bool device_find(const char *sysfs, const char *path, struct device *ret);

/* Identities of the shared devices that nothing on this host is built upon, sorted, at most
 * DEVICES_MAX. The caller frees them and the array. */
char **device_list(const char *sysfs, size_t *ret_n);

/* Changes when a device comes or goes: the list of a thousand takes a third of a second, this some
 * milliseconds. */
uint64_t device_names(const char *sysfs);

#endif
