/* inventory.h - everything that belongs to a VM, and what each kind of migration does with it.
 * Pure.
 *
 * The items come from libvirt's domain schema and from the state that its QEMU driver keeps outside
 * the definition (see qemuDomainUndefineFlags and qemuDomainRemoveInactiveCommon), followed by what
 * a VM takes from its host. agent/io/libvirt/migration/transfer.c transfers the items that this
 * table assigns to Skein. Requests and plans name items in "accept_loss". tests/lint/inventory.sh
 * --write generates docs/reference/vm-inventory.md from the table. Never rename an item: signed
 * plans contain it. */
#ifndef SKEIN_PLANNER_CORE_MODEL_INVENTORY_H
#define SKEIN_PLANNER_CORE_MODEL_INVENTORY_H

#include <stdbool.h>
#include <stdint.h>

#include "proto/refusals.h"

enum inventory_mode {
    INVENTORY_LIVE,    /* running or paused, all disks shared; pre-copy or post-copy */
    INVENTORY_COPY,    /* running or paused, local disks are copied */
    INVENTORY_OFFLINE, /* shut off */
    INVENTORY_POOL,    /* the VM stays, and one disk moves to another pool */
    INVENTORY_MODE_COUNT
};

enum inventory_handling {
    HANDLING_LIBVIRT,  /* libvirt transfers the item */
    HANDLING_SKEIN,    /* Skein transfers the item */
    HANDLING_VERIFIED, /* the destination must have the same item already */
    HANDLING_REFUSED,  /* a VM that has the item is refused */
    HANDLING_NONE      /* the migration does not affect the item, or the item cannot exist */
};

/* id, name, description; handling for LIVE, COPY, OFFLINE and POOL; the reason code of a refusal,
 * and whether a request may accept the loss instead; what happens on the source; what happens on
 * the destination. */
#define INVENTORY(X)                                                                               \
    X(MEMORY, "memory", "Memory and device state of a running or paused VM", LIBVIRT, LIBVIRT,     \
      NONE, NONE, DEVICE, false,                                                                   \
      "Skein refuses to migrate a VM with a device that QEMU cannot migrate.",                     \
      "The CPU, machine type and QEMU version must be compatible.")                                \
    X(RUN_STATE, "run-state", "Whether the VM is running or paused", LIBVIRT, LIBVIRT, NONE, NONE, \
      VM_NOT_RUNNING, false,                                                                       \
      "A VM that a user paused stays paused if the migration fails. Skein refuses to migrate a "   \
      "VM that has crashed or is paused for another reason (I/O error, watchdog, guest suspend).", \
      "A paused VM arrives paused.")                                                               \
    X(DEFINITION, "definition", "The running and the persistent definition, including metadata",   \
      LIBVIRT, LIBVIRT, LIBVIRT, NONE, STALE_DEFINITION, false, "The definition is removed.",      \
      "An old definition of the same VM is replaced. The migration is refused if the old "         \
      "definition has another name, snapshots, checkpoints or a managed save image.")              \
    X(NEXT_START, "next-start",                                                                    \
      "Disks, networks, files and devices that only the persistent definition of a running VM "    \
      "uses, and the local files that a shut-off VM needs to start, such as its kernel",           \
      VERIFIED, VERIFIED, VERIFIED, NONE, NEXT_START, true,                                        \
      "The migration is refused if only the persistent definition uses a local disk or host "      \
      "device.",                                                                                   \
      "All other resources that the VM needs at its next start must exist on the destination "     \
      "host.")                                                                                     \
    X(AUTOSTART, "autostart", "Whether the VM starts with its host", SKEIN, SKEIN, SKEIN, NONE,    \
      OK, false, "The autostart flag is removed with the definition.",                             \
      "The autostart flag is set to its value on the source host, even if an old definition had "  \
      "another value.")                                                                            \
    X(MANAGED_SAVE, "managed-save", "The saved memory of a suspended VM (virsh managedsave)",      \
      NONE, NONE, SKEIN, NONE, STALE_STATE, false, "The image is deleted after the migration.",    \
      "The destination host must be able to restore the image. Every kind of migration is "        \
      "refused if that host has an old managed save image under the VM's name.")                   \
    X(CHECKPOINTS, "checkpoints", "Checkpoints for incremental backups", SKEIN, SKEIN, SKEIN,      \
      REFUSED, CHECKPOINTS, true, "The metadata is removed with the definition.",                  \
      "The checkpoints are redefined. Their bitmaps are stored in the disk images.")               \
    X(SNAPSHOTS, "snapshots", "Metadata of libvirt snapshots, and the current snapshot", SKEIN,    \
      REFUSED, SKEIN, NONE, SNAPSHOTS, true,                                                       \
      "A live migration is refused unless all disk and memory files of all snapshots are on "      \
      "shared storage. An offline migration copies the local files. The snapshot metadata is "     \
      "removed for the migration, and restored if the migration fails.",                           \
      "The snapshots are redefined.")                                                              \
    X(NVRAM, "nvram", "UEFI variables, such as boot entries and Secure Boot keys", SKEIN, SKEIN,   \
      SKEIN, NONE, NVRAM_IN_USE, false,                                                            \
      "A local NVRAM file stays on the source host, and is replaced if the VM returns.",           \
      "An old NVRAM file of this VM is replaced. The migration is refused if another VM uses the " \
      "same path.")                                                                                \
    X(TPM_STATE, "tpm-state", "The state of an emulated TPM", LIBVIRT, LIBVIRT, REFUSED, NONE,     \
      TPM, false,                                                                                  \
      "libvirt deletes local TPM state after the migration. A shut-off VM is migrated only if "    \
      "its TPM state is on shared storage. A running VM with shared state needs swtpm 0.8 or "     \
      "later.",                                                                                    \
      "swtpm must be installed. A live migration replaces any old local state. Shared state must " \
      "be on the same storage, and Skein protects it from libvirt's cleanup after a failure.")     \
    X(SECRETS, "secrets", "Secrets for disk encryption, storage authentication and the TPM",       \
      VERIFIED, VERIFIED, VERIFIED, NONE, SECRET, true, "The secrets stay.",                       \
      "Each secret must be defined with the same value. A private secret cannot be compared, so "  \
      "a disk copy or offline migration must accept it. The old disk file is then kept.")          \
    X(NETWORK_FILTERS, "network-filters", "Network filters, including the filters they refer to",  \
      VERIFIED, VERIFIED, VERIFIED, NONE, NWFILTER_DIFFERS, true, "The filters stay.",             \
      "A filter of the same name must have the same rules. UUIDs are ignored.")                    \
    X(NETWORKS, "networks", "Isolation and VLAN tags of virtual networks and their port groups",   \
      VERIFIED, VERIFIED, VERIFIED, NONE, NETWORK_DIFFERS, true, "The networks stay.",             \
      "A network of the same name must have the same isolation, VLAN tags and gateway, and "       \
      "a working uplink if the source has one.")                                                   \
    X(LOCKS, "locks", "Disk locks and leases of libvirt's lock manager", LIBVIRT, LIBVIRT, NONE,   \
      NONE, LOCK_MANAGER, false, "The locks are released.",                                        \
      "Both hosts must use the same lock manager.")                                                \
    X(JOBS, "jobs", "A running backup, dump, snapshot or block job", REFUSED, REFUSED, NONE,       \
      REFUSED, JOB_RUNS, false,                                                                    \
      "A new migration request is refused. A migration that is already approved waits until the "  \
      "job ends.",                                                                                 \
      "-")                                                                                         \
    X(DISK_CONTENTS, "disk-contents",                                                              \
      "The data of a writable disk in a raw or qcow2 file, or in a logical volume", VERIFIED,      \
      LIBVIRT, SKEIN, LIBVIRT, LOCAL_DISK, false,                                                  \
      "After a copy, the source file is deleted if it is local, in a storage pool and unused. "    \
      "Otherwise the file is kept, and skein leftovers lists it.",                                 \
      "A disk that is not copied must be on the same shared storage. An incomplete copy is "       \
      "deleted.")                                                                                  \
    X(DESTINATION_FILES, "destination-files",                                                      \
      "Existing files and devices at the paths of copied disks", NONE, REFUSED, REFUSED, NONE,     \
      DISK_EXISTS, true,                                                                           \
      "With --accept-loss destination-files, the disk's file on the source host is kept.",         \
      "The copy may overwrite a blank image, or an unchanged file that the same VM left behind. "  \
      "A file that another VM or image uses is never overwritten. An offline migration replaces "  \
      "only the VM's own leftovers.")                                                              \
    X(BACKING_FILES, "backing-files", "The backing files of a disk", VERIFIED, LIBVIRT, SKEIN,     \
      LIBVIRT, FILE_DIFFERS, false, "Backing files are never deleted.",                            \
      "A full live copy merges the backing chain into one image. A local backing file must have "  \
      "the same checksum on both hosts if the disk is not copied, or if the copy is incremental. " \
      "A disk copy sends a missing backing file of up to 256 MiB below a shared disk. An offline " \
      "migration sends any missing backing file.")                                                 \
    X(READ_ONLY_FILES, "read-only-files",                                                          \
      "Read-only disks, and media in CD-ROM and floppy drives", VERIFIED, SKEIN, SKEIN, LIBVIRT,   \
      FILE_DIFFERS, false,                                                                         \
      "A file stays on the source host, unless a pool move or a disk copy has moved it and no "    \
      "other VM uses it.",                                                                         \
      "A local file must have the same path and checksum on both hosts. A disk copy sends a "      \
      "missing file of up to 256 MiB, or of any size for a shut-off VM.")                          \
    X(ENCRYPTION, "encryption", "LUKS encryption of a raw or qcow2 image", NONE, SKEIN, SKEIN,     \
      SKEIN, DISK_UNSUPPORTED, false,                                                              \
      "The copy is refused if the image uses another encryption format or cipher, has additional " \
      "key slots, or is unencrypted with an encrypted backing file.",                              \
      "The copy is encrypted with the same secret.")                                               \
    X(THIN_PROVISIONING, "thin-provisioning", "Unallocated regions of a disk image", NONE, SKEIN,  \
      SKEIN, LIBVIRT, DISK_LOSS, true,                                                             \
      "A copy that would store more than 32 MiB of zeros is refused. This affects sparse raw "     \
      "images with LUKS encryption, raw images without discard='unmap' on QEMU 9.1 and later, "    \
      "and shared file systems without support for holes.",                                        \
      "The copy is sparse. The destination needs free space for the uncompressed data of the "     \
      "whole backing chain.")                                                                      \
    X(INTERNAL_SNAPSHOTS, "internal-snapshots", "Snapshots inside a qcow2 image", NONE, REFUSED,   \
      SKEIN, REFUSED, DISK_LOSS, true,                                                             \
      "With --accept-loss internal-snapshots, the disk's file on the source host is kept.",        \
      "An existing file that contains snapshots is overwritten only with --accept-loss "           \
      "destination-files.")                                                                        \
    X(BITMAPS, "bitmaps", "Dirty bitmaps inside a qcow2 image that belong to no checkpoint", NONE, \
      REFUSED, SKEIN, REFUSED, DISK_LOSS, true,                                                    \
      "With --accept-loss bitmaps, the disk's file on the source host is kept.", "-")              \
    X(IMAGE_OPTIONS, "image-options",                                                              \
      "The format, cluster size and subclusters of an image, and its security labels", NONE,       \
      SKEIN, SKEIN, LIBVIRT, DISK_UNSUPPORTED, false,                                              \
      "The copy is refused if the image is neither raw nor qcow2, or uses an unknown qcow2 "       \
      "feature.",                                                                                  \
      "A live copy uses qcow2 version 3, and is not compressed.")                                  \
    X(DATA_FILES, "data-files", "The external data file of a qcow2 image", VERIFIED, REFUSED,      \
      VERIFIED, REFUSED, DISK_UNSUPPORTED, false, "A data file must be on shared storage.", "-")   \
    X(SOURCE_OPTIONS, "source-options",                                                            \
      "Slices, reservations, passed file descriptors, SCSI passthrough, and any unknown part of "  \
      "a disk's definition",                                                                       \
      LIBVIRT, REFUSED, LIBVIRT, REFUSED, DISK_UNSUPPORTED, false,                                 \
      "A disk with such a setting is neither copied nor deleted.", "-")                            \
    X(SHAREABLE_DISKS, "shareable-disks", "Disks that several VMs write to", VERIFIED, REFUSED,    \
      VERIFIED, REFUSED, DISK_UNSUPPORTED, false, "The disk must be on shared storage.", "-")      \
    X(BLOCK_DEVICES, "block-devices", "Disks that are block devices", VERIFIED, LIBVIRT, SKEIN,    \
      LIBVIRT, DEVICE_DIFFERS, false, "Only a copied logical volume is deleted.",                  \
      "A shared device must have the same identity and size on both hosts. Skein creates logical " \
      "volumes. A copy to another local device requires --accept-loss destination-files.")         \
    X(NETWORK_DISKS, "network-disks",                                                              \
      "Disks that QEMU reaches over the network, such as RBD, iSCSI and NBD", LIBVIRT, LIBVIRT,    \
      LIBVIRT, REFUSED, NO_DISK_LOCK, false,                                                       \
      "The VM needs a lease, an exception or storage.unlocked allow, because RBD's exclusive "     \
      "lock does not stop a second writer.",                                                       \
      "The secrets and configuration files must exist.")                                           \
    X(OPEN_IMAGES, "open-images", "The files and devices that QEMU has open as disks and media",   \
      VERIFIED, VERIFIED, NONE, VERIFIED, OPEN_IMAGES, true,                                       \
      "The path of each image must still lead to the file that QEMU has open. A request can "      \
      "accept an image that Skein cannot verify, but not one that was replaced.",                  \
      "QEMU opens each path again.")                                                               \
    X(CONSOLE, "console",                                                                          \
      "The authentication, TLS and listen address that consoles and serial ports take from "       \
      "qemu.conf",                                                                                 \
      VERIFIED, VERIFIED, VERIFIED, NONE, CONSOLE_WEAKER, true,                                    \
      "The host's settings count, and those with which the VM was started. What the definition "   \
      "sets itself migrates with it.",                                                             \
      "No setting may be weaker.")                                                                 \
    X(CONFINEMENT, "confinement",                                                                  \
      "QEMU's user, security driver, sandbox and other limits from qemu.conf", VERIFIED, VERIFIED, \
      VERIFIED, NONE, CONFINEMENT_WEAKER, true,                                                    \
      "The host's settings count, and the user and sandbox with which the VM was started.",        \
      "No setting may be weaker.")                                                                 \
    X(HOST_SETTINGS, "host-settings", "Settings of qemu.conf that must be equal", VERIFIED,        \
      VERIFIED, VERIFIED, NONE, SETTING_DIFFERS, false, "-",                                       \
      "nbd_tls must be equal, unless each NBD disk sets tls itself.")                              \
    X(SWTPM, "swtpm", "The abilities of swtpm that the VM's TPM uses", VERIFIED, VERIFIED, NONE,   \
      NONE, TPM, false, "-",                                                                       \
      "swtpm must support the TPM's version, encryption, profile, state file and shared state.")   \
    X(WRITABLE_MOUNTS, "writable-mounts",                                                          \
      "Write access to the shared file systems of disks, UEFI variables and TPM state", VERIFIED,  \
      VERIFIED, VERIFIED, NONE, STORAGE, false, "-",                                               \
      "The file system must not be mounted read-only.")                                            \
    X(FORWARDING, "forwarding", "A bridge port that forwards the guest's packets at once",         \
      VERIFIED, VERIFIED, NONE, NONE, FORWARDING_DELAY, false, "-",                                \
      "Spanning tree must not block a new port for more than 4 seconds, unless the network is in " \
      "network.movable or the request has --accept-loss networks.")                                \
    X(FILE_ATTRIBUTES, "file-attributes",                                                          \
      "The owner, group, mode, ACL and preallocation of files that are copied", SKEIN, SKEIN,      \
      SKEIN, SKEIN, FILE_ATTRIBUTES, true, "-",                                                    \
      "Users and groups are mapped by name. A copy that would lose its owner, group or ACL is "    \
      "refused.")                                                                                  \
    X(HOST_DEVICES, "host-devices",                                                                \
      "An optional USB device, a serial or parallel port, or a smart card reader of the host "     \
      "that "                                                                                      \
      "the VM is using",                                                                           \
      REFUSED, REFUSED, NONE, NONE, HOST_DEVICES, true,                                            \
      "The device stays on the source host, so the VM does too.",                                  \
      "With --accept-loss host-devices, the VM gets the destination's device of the same ID or "   \
      "path. Only an optional USB device may be missing.")

enum inventory_item {

#define X(id, name, text, live, copy, offline, pool, code, acceptable, source, destination)        \
    ITEM_##id,
    INVENTORY(X)
#undef X
        ITEM_COUNT
};

/* Bit N stands for item N. Items beyond the width have no bit, so their loss cannot be accepted. */
typedef uint64_t inventory_set;
#define INVENTORY_SET_BITS 64

static inline inventory_set inventory_bit(enum inventory_item item)
{
    return (unsigned)item < INVENTORY_SET_BITS ? UINT64_C(1) << item : 0;
}

static inline bool inventory_has(inventory_set set, enum inventory_item item)
{
    return (set & inventory_bit(item)) != 0;
}

const char *inventory_name(enum inventory_item item);
enum inventory_handling inventory_handling(enum inventory_item item, enum inventory_mode mode);

/* Adds the named item to *accepted. ERR_INVALID, with the valid names, if there is no such item or
 * its loss cannot be accepted. */
int inventory_accept(const char *name, inventory_set *accepted, struct err *err);

/* Does accepting these losses lift a refusal with this code? */
bool inventory_lifts(inventory_set accepted, enum fit_code code);

#endif
