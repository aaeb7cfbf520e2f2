/* host.h - what the host has, through libvirt: capability, pools, networks. */
#ifndef SKEIN_AGENT_IO_LIBVIRT_HOST_HOST_H
#define SKEIN_AGENT_IO_LIBVIRT_HOST_HOST_H

#include <libvirt/libvirt.h>

#include "agent/io/definition/xml.h"
#include "proto/base/units.h"
#include "proto/codec.h"

struct host_pool {
    struct pool_xml xml;
    bool shared;
    char *fault; /* why it takes no disks (host/storage/pool_records.h), or NULL */
};

struct host_pools {
    struct host_pool *items;
    size_t n;
    char *mounts; /* as they were then, "" when unreadable */
    bool far;     /* another host's: nothing of this machine says anything about them */
};

void host_pools_done(struct host_pools *pools);

/* Where a path of that host leads, as far as that can be seen from here. The caller frees it. */
char *host_follow(const struct host_pools *pools, const char *path);

/* What changes with an upgrade only: architecture, CPU, machine types, sizes of memory, versions.
 * Some 100 ms. The caller frees it. */
int host_capability(virConnectPtr conn, bool is_local, Skein__HostCapability **ret,
                    struct err *err);
/* Like host_capability(), but the checks of concurrent migrations share a result for 5 s. */
int host_recent_capability(virConnectPtr conn, Skein__HostCapability **ret, struct err *err);
/* Returns all features of the guest's CPU, or NULL. Equal CPUs share a result for 5 s. */
Skein__HostCapability *host_expand_guest_cpu(virConnectPtr conn, const struct domain_xml *d);
void host_capability_drop(Skein__HostCapability **p); /* frees *p and sets it to NULL */

/* What the host at that end calls itself; NULL: it does not say. The caller frees it. */
char *host_name(virConnectPtr conn);

/* Adds to cap the storage pools and the shared file systems, and says the pools to put disks to.
 * far_mounts: see hypervisor_conf. */
int host_storage(virConnectPtr conn, const char *far_mounts, Skein__HostCapability *cap,
                 struct host_pools *ret, struct err *err);

/* The same without a capability. */
int host_pools_read(virConnectPtr conn, struct host_pools *ret, struct err *err);

/* The path of a volume, or NULL. The caller frees it. */
char *host_volume_path(virConnectPtr conn, const char *pool, const char *volume);

/* Adds to cap the shared file systems of this table of mounts. */
void host_add_mounts(const char *mounts, Skein__HostCapability *cap);

/* How many of its huge pages are free, where that is known. */
void host_free_pages(virConnectPtr conn, Skein__HostCapability *cap);

/* Adds to cap what changes while the host runs: storage, networks, free pages and free memory of
 * the nodes; and says the pools to put disks to. */
int host_resources(virConnectPtr conn, const char *far_mounts, Skein__HostCapability *cap,
                   struct host_pools *ret, struct err *err);

/* What else VMs may want of it: as its libvirt says, also to others; and what only this very host
 * knows of itself. Each query of another host takes a round trip, so secrets, filters and pools are
 * left out if vm is not NULL and needs none of them. */
void host_offers(virConnectPtr conn, const Skein__VmDetail *vm, Skein__HostCapability *cap);
/* Like host_offers() for any VM, with pools that have been read already. */
void host_offers_with_pools(virConnectPtr conn, const struct host_pools *pools,
                            Skein__HostCapability *cap);
void host_offers_own(const struct host_pools *pools, Skein__HostCapability *cap);
/* The kernel lists sockets slowly, so this does nothing for a VM without a fixed port. */
void host_offer_busy_ports(const Skein__VmDetail *vm, Skein__HostCapability *cap);
bool host_pool_has_path(const struct pool_xml *pool, const char *path); /* path may be NULL */

/* Adds to d->vm what it needs beyond what its definition says by itself. home: what this host has.
 */
void libvirt_describe(virDomainPtr dom, const char *text, const Skein__HostCapability *home,
                      const struct host_pools *pools, struct domain_xml *d);

/* Returns true if the path is on a shared file system that this libvirt version treats as local. */
bool libvirt_mistakes_for_local(const struct host_pools *pools, unsigned long libvirt,
                                const char *path);
/* Disks on a shared file system that libvirt of that version refuses to move. */
void libvirt_describe_mounts(const struct host_pools *pools, unsigned long libvirt,
                             struct domain_xml *d);

/* Names of the VMs that Pacemaker runs. */
struct pacemaker {
    char **vms;
    size_t n;
    int64_t cib, states; /* when its files were changed, in ns; 0: there are none */
};

void pacemaker_read(struct pacemaker *p); /* again where it was changed */
void pacemaker_parse(const char *cib, struct pacemaker *p);
void pacemaker_done(struct pacemaker *p);

/* A VM that would leave, looked at anew, with its host. */
struct subject {
    struct domain_xml d;
    struct host_pools pools;
    Skein__HostCapability *host;
    char *text;   /* its definition */
    char **start; /* shut off: what it needs of the host where it is started, as vm->needs */
    size_t n_start;
};

int subject_read(virDomainPtr dom, struct subject *ret, struct err *err);
void subject_done(struct subject *s);

#define DEVICE_LOCK_REMEDY                                                                         \
    "set scsi_lockspace_dir, lvm_lockspace_dir or, for NVMe and RBD, file_lockspace_dir in "       \
    "qemu-lockd.conf to a shared directory"

#define DEVICE_NAME_REMEDY                                                                         \
    "give the VM a whole disk or a linear volume, and assign the disk an NAA or EUI identifier"

/* What stands behind the VM's disks that are block devices. */
void host_find_devices(virConnectPtr conn, struct domain_xml *d);
/* How large the disks of another host's VM are, as its libvirt says. */
void host_size_disks(virDomainPtr dom, struct domain_xml *d);
/* Adds them to what other hosts are told of the VM. */
void host_tell_devices(const struct domain_xml *d, Skein__VmDetail *vm);

/* The shared devices that this host sees. */
struct host_devices {
    char **ids;
    size_t n;
    uint64_t names; /* device_names() at that time */
    msec at;        /* monotonic; 0: never */
};

/* Looks again where devices have come or gone, or it was long ago. */
void host_devices_read(struct host_devices *d, msec now);
void host_devices_done(struct host_devices *d);
/* Adds them to cap's storage, which stays sorted. */
void host_add_devices(const struct host_devices *d, Skein__HostCapability *cap);
bool host_shares_device(const char *path); /* a block device that other hosts may see, too */
/* At the destination: is what it has under the disk's name (NULL: no block device) what the source
 * has? ERR_INCOMPATIBLE. A disk that is on the source only must not be the same, as it is copied.
 */
int host_check_device(const Skein__BlockDisk *disk, const struct device *here, struct err *err);
/* Does this host have the VM's block devices, under the same names? ERR_INCOMPATIBLE. */
int host_admit_devices(virConnectPtr conn, const Skein__VmDetail *vm, struct err *err);

/* Does a lock that other hosts see guard this disk against a second running copy? */
bool host_disk_locked(const struct domain_xml *d, const struct domain_disk *disk);

/* Is it on a shared device that hosts cannot tell from others? */
bool host_disk_unnamed(const struct domain_disk *disk);

/* The storage that this disk needs, by name. Of a shared block device it is the device's identity.
 * It is "" where the VM needs no storage of the host: a network disk without a pool, which QEMU
 * reaches from anywhere or else refuses in time; a local file outside of all pools. A shared file
 * system without a pool is named by where it is mounted. */
void host_disk_place(const struct host_pools *pools, const struct domain_disk *disk, char *name,
                     size_t size, bool *ret_shared);
/* Returns a name for the disk's image, for use in a message. `place` holds the result of
 * host_disk_place(), and may be overwritten. */
const char *host_get_disk_image_display_name(const struct domain_disk *disk,
                                             char place[CODEC_NAME_MAX + 1]);

/* MiB that must be copied if this local disk is to move; at least 1. */
uint64_t host_disk_mib(const struct domain_disk *disk);

struct host_memory {
    uint64_t total_mib, available_mib;
};

/* local: the connection is to this very machine. */
int host_memory(virConnectPtr conn, bool local, struct host_memory *ret, struct err *err);

#endif
