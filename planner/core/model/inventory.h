/* inventory.h - everything that belongs to a VM, and what each kind of migration does with it.
 * Pure.
 *
 * The items come from libvirt's domain schema and from the state that its QEMU driver keeps outside
 * the definition (see qemuDomainUndefineFlags and qemuDomainRemoveInactiveCommon).
 * agent/io/libvirt/transfer.c transfers the items that this table assigns to Skein. Requests and
 * plans name items in "accept_loss". tests/lint/inventory.sh --write generates
 * docs/reference/vm-inventory.md from the table. Never rename an item: signed plans contain it. */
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

/* id, name, description;
 * handling for LIVE, COPY, OFFLINE and POOL;
 * the reason code of a refusal, and whether a request may accept the loss instead;
 * what happens on the source; what happens on the destination. */
#define INVENTORY(X)                                                                               \
    X(MEMORY, "memory", "Memory and device state of a running or paused VM", LIBVIRT, LIBVIRT,     \
      NONE, NONE, DEVICE, false, "A VM with a device that QEMU cannot migrate is refused.",        \
      "The CPU, machine type and QEMU version must be compatible.")                                \
    X(RUN_STATE, "run-state", "Whether the VM is running or paused", LIBVIRT, LIBVIRT, NONE, NONE, \
      VM_NOT_RUNNING, false,                                                                       \
      "A VM that a user paused stays paused if the migration fails. A VM that is paused for "      \
      "another reason (I/O error, watchdog, guest suspend) or has crashed is refused.",            \
      "A paused VM arrives paused.")                                                               \
    X(DEFINITION, "definition", "The running and the persistent definition, including metadata",   \
      LIBVIRT, LIBVIRT, LIBVIRT, NONE, STALE_DEFINITION, false, "The definition is removed.",      \
      "An old definition of the same VM is replaced. The migration is refused if the old "         \
      "definition has another name, snapshots, checkpoints or a managed save image.")              \
    X(NEXT_START, "next-start",                                                                    \
      "Disks, networks, files and devices that only the persistent definition of a running VM "    \
      "uses",                                                                                      \
      VERIFIED, VERIFIED, NONE, NONE, NEXT_START, true,                                            \
      "A local disk or host device that only the persistent definition uses is refused.",          \
      "Everything else that the next start needs must exist.")                                     \
    X(AUTOSTART, "autostart", "Whether the VM starts with its host", SKEIN, SKEIN, SKEIN, NONE,    \
      OK, false, "The flag is removed with the definition.",                                       \
      "The flag is set to the source's value, also if an old definition had another value.")       \
    X(MANAGED_SAVE, "managed-save", "The saved memory of a suspended VM (virsh managedsave)",      \
      NONE, NONE, SKEIN, NONE, STALE_STATE, false, "The image is deleted after the migration.",    \
      "The host must be able to restore the image. Every kind of migration is refused if the "     \
      "host has an old image under the VM's name.")                                                \
    X(CHECKPOINTS, "checkpoints", "Checkpoints for incremental backups", SKEIN, SKEIN, SKEIN,      \
      REFUSED, CHECKPOINTS, true, "The metadata is removed with the definition.",                  \
      "The checkpoints are redefined. Their bitmaps are stored in the disk images.")               \
    X(SNAPSHOTS, "snapshots", "Metadata of libvirt snapshots, and the current snapshot", SKEIN,    \
      REFUSED, SKEIN, NONE, SNAPSHOTS, true,                                                       \
      "The VM is refused unless all disk and memory files of all snapshots are on shared "         \
      "storage. The metadata is removed for the migration, and restored if the migration fails.",  \
      "The snapshots are redefined.")                                                              \
    X(NVRAM, "nvram", "UEFI variables, such as boot entries and Secure Boot keys", LIBVIRT,        \
      LIBVIRT, SKEIN, NONE, NVRAM_IN_USE, false,                                                   \
      "A local file stays. It is replaced if the VM returns.",                                     \
      "An old file of this VM is replaced. The migration is refused if another VM uses the path.") \
    X(TPM_STATE, "tpm-state", "The state of an emulated TPM", LIBVIRT, LIBVIRT, REFUSED, NONE,     \
      TPM, false,                                                                                  \
      "libvirt deletes local state after the migration. A shut-off VM is refused unless its "      \
      "state is on shared storage.",                                                               \
      "swtpm must be installed. A live migration replaces old state.")                             \
    X(SECRETS, "secrets", "Secrets for disk encryption, storage authentication and the TPM",       \
      VERIFIED, VERIFIED, VERIFIED, NONE, SECRET, false, "The secrets stay.",                      \
      "Each secret must be defined. The values are compared immediately before the migration, "    \
      "unless a secret is private.")                                                               \
    X(NETWORK_FILTERS, "network-filters", "Network filters, including the filters they refer to",  \
      VERIFIED, VERIFIED, VERIFIED, NONE, NWFILTER_DIFFERS, true, "The filters stay.",             \
      "A filter of the same name must have the same rules. UUIDs are ignored.")                    \
    X(NETWORKS, "networks", "Isolation and VLAN tags of virtual networks and their port groups",   \
      VERIFIED, VERIFIED, VERIFIED, NONE, NETWORK_DIFFERS, true, "The networks stay.",             \
      "A network of the same name must have the same isolation and VLAN tags.")                    \
    X(LOCKS, "locks", "Disk locks and leases of libvirt's lock manager", LIBVIRT, LIBVIRT, NONE,   \
      NONE, LOCK_MANAGER, false, "The locks are released.",                                        \
      "Both hosts must use the same lock manager.")                                                \
    X(JOBS, "jobs", "A running backup, dump, snapshot or block job", REFUSED, REFUSED, NONE,       \
      REFUSED, JOB_RUNS, false,                                                                    \
      "A new request is refused, and an approved migration waits for the end of the job.", "-")    \
    X(INTERNAL_SNAPSHOTS, "internal-snapshots", "Snapshots inside a qcow2 image", NONE, REFUSED,   \
      NONE, REFUSED, OK, true, "-", "-")                                                           \
    X(BITMAPS, "bitmaps", "Dirty bitmaps inside a qcow2 image", NONE, LIBVIRT, NONE, REFUSED, OK,  \
      true, "-", "-")                                                                              \
    X(THIN_PROVISIONING, "thin-provisioning", "Unallocated regions of a disk image", NONE, SKEIN,  \
      NONE, SKEIN, OK, true, "-", "-")                                                             \
    X(DESTINATION_FILES, "destination-files", "Existing files at the paths of copied disks", NONE, \
      REFUSED, NONE, NONE, OK, true, "-", "-")

enum inventory_item {

#define X(id, name, text, live, copy, offline, pool, code, acceptable, source, destination)        \
    ITEM_##id,
    INVENTORY(X)
#undef X
        ITEM_COUNT
};

typedef uint32_t inventory_set; /* bit N stands for item N */
_Static_assert(ITEM_COUNT <= 32, "inventory_set needs one bit per item");

static inline inventory_set inventory_bit(enum inventory_item item)
{
    return UINT32_C(1) << item;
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
