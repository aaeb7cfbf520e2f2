/* defects.h - known defects of QEMU and libvirt that affect migrations, and how Skein responds.
 * Pure.
 *
 * The planner consults the table when it chooses hosts and settings, and the doctor reports from
 * it. Versions are upstream versions, so an admin must declare a fix that a distribution has
 * backported (migration.fixed_defects). */
#ifndef SKEIN_PLANNER_CORE_MODEL_DEFECTS_H
#define SKEIN_PLANNER_CORE_MODEL_DEFECTS_H

#include <stdbool.h>
#include <stddef.h>

enum defect_id {
    QEMU_TLS_KEY_UPDATE,
    QEMU_ZSTD_ZERO_PAGES,
    QEMU_MIRROR_LOSES_WRITES,
    QEMU_MIRROR_ALLOCATES_HOLES,
    QEMU_SYNCHRONOUS_MIRROR_CRASHES,
    QEMU_MULTIFD_FROM_OLDER,
    QEMU_MULTIFD_CLEANUP_CRASHES,
    QEMU_VIRTIO_QUEUE_SIZE,
    QEMU_DISKS_STAY_INACTIVE,
    QEMU_RDMA_RETURN_PATH,
    QEMU_EMULATION_LOSES_WRITES,
    QEMU_HIDES_ARCH_CAPABILITIES,
    LIBVIRT_POSTCOPY_RECOVERY,
    LIBVIRT_TOPOLOGY_FLAGS,
    LIBVIRT_VMX_FLAGS,
    LIBVIRT_ROOT_SQUASH,
    LIBVIRT_DISK_TLS_NAME,
    LIBVIRT_SHUTDOWN_CRASHES,
    DEFECT_COUNT
};

enum defect_program { DEFECT_IN_QEMU, DEFECT_IN_LIBVIRT };

#define DEFECT_RANGES_MAX 3

struct defect {
    const char *name; /* for migration.fixed_defects; NULL: a fix cannot be declared */
    enum defect_program program;

    struct {
        const char *first; /* the first affected version; NULL ends the list */
        const char *fixed; /* the first version that is no longer affected; NULL: none yet */
    } versions[DEFECT_RANGES_MAX];

    const char *effect;
    const char *reference; /* the upstream issue, commit or release note */
    const char *response;  /* what Skein does, or what the operator must do */
    bool needs_upgrade;    /* the doctor reports it on every affected host */
};

/* The software of one host. Versions are like "9.1.0", or NULL if they are unknown. */
struct defect_host {
    const char *qemu, *libvirt;
    const char *const *fixed; /* the names of the defects that an admin has declared fixed */
    size_t n_fixed;
};

/* These borrow from a struct model_host and from a HostCapability message. */
#define DEFECT_HOST(h)                                                                             \
    (&(const struct defect_host){(h)->qemu, (h)->libvirt, (h)->fixed_defects.items,                \
                                 (size_t)(h)->fixed_defects.n})
#define DEFECT_REPORTED_HOST(c)                                                                    \
    (&(const struct defect_host){(c)->qemu, (c)->libvirt, (const char *const *)(c)->fixed_defects, \
                                 (c)->n_fixed_defects})

const struct defect *defect_get(enum defect_id id);

/* Returns the software of a VM on this host whose process has the version `qemu`, or NULL if that
 * is unknown. Declared fixes apply only to the installed version. Use it for defects of QEMU. */
struct defect_host defect_host_running(const struct defect_host *host, const char *qemu);

/* Returns false if the version is unknown, so the caller decides what that means. */
bool defect_is_in_version(enum defect_id id, const char *version);

/* Returns true if the host reports an affected version, and no fix is declared. */
bool defect_affects(enum defect_id id, const struct defect_host *host);

/* Also returns true if the version is unknown. Use it before anything that the defect breaks. */
bool defect_may_affect(enum defect_id id, const struct defect_host *host);

/* Returns "with PROGRAM VERSION, EFFECT" for an affected host. The caller frees it. */
char *defect_describe(enum defect_id id, const struct defect_host *host);

/* Returns the oldest QEMU version that has this machine type. Returns NULL if that is unknown, as
 * it is for the distributions' own types before QEMU 9. The result may point into `machine`. */
const char *defect_qemu_of_machine(const char *machine);

/* A host that knows the optional features of its QEMU build lists them in its offers. */
#define QEMU_OFFER_LISTED "qemu:"
#define QEMU_OFFER_RDMA "qemu:rdma"
#define QEMU_OFFER_ZSTD "qemu:zstd"

/* Returns false if the host lists no features, as before 0.6.0. QEMU then rejects a missing feature
 * before the migration starts, which does not harm the VM. */
bool defect_qemu_lacks(const char *const *offers, size_t n_offers, const char *feature);

#endif
