#include "planner/core/model/defects.h"

#include <ctype.h>
#include <string.h>

#include "proto/base/err.h"
#include "proto/base/texts.h"
#include "proto/base/util.h"

/* docs/reference/qemu-defects.md has the same rows. */
static const struct defect defects[DEFECT_COUNT] = {
    [QEMU_TLS_KEY_UPDATE] =
        {
            .versions = {{"0", "10.1"}},
            .effect = "a TLS migration on one connection can crash the VM after 32 GiB",
            .reference = "QEMU issue 1937",
            .response = "Skein uses parallel connections; add --parallel to virsh migrate --tls",
        },
    [QEMU_ZSTD_ZERO_PAGES] =
        {
            .versions = {{"9.0", "10.0"}},
            .effect = "zstd compression can corrupt the guest's memory",
            .reference = "QEMU commit cdc3970f8597",
            .response = "Skein does not use zstd",
        },
    [QEMU_MIRROR_LOSES_WRITES] =
        {
            .name = "mirror-writes",
            .versions = {{"8.2", "10.0.9"}, {"10.1", "10.1.5"}, {"10.2", "10.2.2"}},
            .effect = "a disk copy can miss a write that the guest makes as the copy starts",
            .reference = "QEMU issue 3273",
            .response = "upgrade QEMU and restart the VM, declare a backported fix in "
                        "migration.fixed_defects, or migrate the VM while it is paused or shut off",
            .needs_upgrade = true,
        },
    [QEMU_MIRROR_ALLOCATES_HOLES] =
        {
            .versions = {{"9.1", NULL}},
            .effect = "a disk copy allocates the holes of a raw image without discard='unmap'",
            .reference = "QEMU commit d05ae948",
            .response = "Skein refuses a copy that would not stay sparse",
        },
    [QEMU_SYNCHRONOUS_MIRROR_CRASHES] =
        {
            .name = "synchronous-mirror",
            .versions = {{"10.1", "10.1.5"}},
            .effect = "a disk copy with synchronous writes can crash the VM",
            .reference = "QEMU commit 4a7b1bd18d2e",
            .response = "Skein does not use synchronous writes",
        },
    [QEMU_MULTIFD_FROM_OLDER] =
        {
            .name = "multifd-from-older",
            .versions = {{"9.2", "9.2.1"}},
            .effect = "an incoming migration on parallel connections from QEMU 8 or older fails",
            .reference = "QEMU issue 2720",
            .response = "upgrade QEMU to 9.2.1 or later",
            .needs_upgrade = true,
        },
    [QEMU_MULTIFD_CLEANUP_CRASHES] =
        {
            .name = "multifd-cleanup",
            .versions = {{"9.0", "9.2"}},
            .effect = "an incoming migration on parallel connections can crash QEMU",
            .reference = "QEMU commit 4ce5622908",
            .response = "upgrade QEMU to 9.2.1 or later",
            .needs_upgrade = true,
        },
    [QEMU_VIRTIO_QUEUE_SIZE] =
        {
            .name = "virtio-queue-size",
            .versions = {{"11.1", NULL}},
            .effect = "virtio devices from QEMU 10.0.13 or a later 10.0 release fail to load",
            .reference = "QEMU 10.0.13, \"virtio-mmio: fix QUEUE_NUM_MAX\"",
            .response = "use QEMU 10.0, or shut the VM down and use --mode offline",
        },
    [QEMU_DISKS_STAY_INACTIVE] =
        {
            .versions = {{"0", "10.0"}},
            .effect = "a migration that fails during the switchover can leave the disks inactive",
            .reference = "QEMU commit 8597af76153a",
            .response = "Skein reactivates the disks",
        },
    [QEMU_RDMA_RETURN_PATH] =
        {
            .versions = {{"0", "8.0"}},
            .effect = "a migration over RDMA fails",
            .reference = "QEMU commit a5382214d8",
            .response = "Skein refuses --rdma",
        },
    [QEMU_EMULATION_LOSES_WRITES] =
        {
            .name = "emulated-writes",
            .versions = {{"0", "9.0"}},
            .effect = "a migration can lose memory writes of a guest that runs without KVM",
            .reference = "QEMU commit 03bfc2188f06",
            .response = "run the VM with KVM or on QEMU 9.0 or later, migrate it while it is "
                        "paused or shut off, or accept the risk in migration.fixed_defects",
        },
    [QEMU_HIDES_ARCH_CAPABILITIES] =
        {
            .program = DEFECT_IN_QEMU,
            .versions = {{"10.1", NULL}},
            .effect = "an AMD host no longer lists the emulated arch-capabilities features, which "
                      "older machine types still get",
            .reference = "libvirt 12.5 release notes",
            .response = "Skein counts these features for machine types up to 10.0",
        },
    [LIBVIRT_POSTCOPY_RECOVERY] =
        {
            .name = "postcopy-recovery",
            .program = DEFECT_IN_LIBVIRT,
            .versions = {{"0", "8.5"}, {"11.2", "11.4"}},
            .effect = "an incoming post-copy migration cannot recover from a lost connection",
            .reference = "libvirt 11.4 release notes",
            .response = "use pre-copy, or upgrade libvirt to 11.4 or later",
        },
    [LIBVIRT_TOPOLOGY_FLAGS] =
        {
            .name = "topology-flags",
            .program = DEFECT_IN_LIBVIRT,
            .versions = {{"0", "11.10"}},
            .effect =
                "a VM with several vCPUs in a socket cannot migrate from other versions to QEMU 10",
            .reference = "libvirt 11.10 release notes",
            .response = "upgrade libvirt to 11.10 or later (Debian 13: trixie-backports), or shut "
                        "the VM down and use --mode offline",
        },
    [LIBVIRT_VMX_FLAGS] =
        {
            .name = "vmx-flags",
            .program = DEFECT_IN_LIBVIRT,
            .versions = {{"9.10", "10.2"}},
            .effect = "a VM with the CPU flag vmx cannot migrate between different versions",
            .reference = "libvirt 10.2 release notes",
            .response = "upgrade libvirt to 10.2 or later, or declare a backported fix in "
                        "migration.fixed_defects",
        },
    [LIBVIRT_ROOT_SQUASH] =
        {
            .name = "root-squash",
            .program = DEFECT_IN_LIBVIRT,
            .versions = {{"10.1", "10.4"}},
            .effect = "a migration can fail if a disk is on NFS with root_squash",
            .reference = "libvirt 10.4 release notes",
            .response = "upgrade libvirt to 10.4 or later",
            .needs_upgrade = true,
        },
    [LIBVIRT_DISK_TLS_NAME] =
        {
            .program = DEFECT_IN_LIBVIRT,
            .versions = {{"0", "10.3"}},
            .effect = "a disk copy beside parallel connections fails to verify the certificate",
            .reference = "libvirt 10.3 release notes",
            .response = "Skein always passes the destination's TLS name",
        },
    [LIBVIRT_SHUTDOWN_CRASHES] =
        {
            .program = DEFECT_IN_LIBVIRT,
            .versions = {{"0", "10.5"}},
            .effect = "the daemon can crash if a guest shuts down during its migration",
            .reference = "libvirt 10.5 release notes",
            .response = "Skein determines the outcome after the daemon has restarted",
        },
};

/* The machine types of Ubuntu and Enterprise Linux are named after the distribution's release. */
static const struct {
    const char *release, *qemu;
} named_machines[] = {
    {"-oracular", "9.0"}, {"-plucky", "9.2"},   {"-questing", "10.1"}, {"-resolute", "10.2"},
    {"-rhel9.6", "9.1"},  {"-rhel10.0", "9.1"}, {"-rhel9.8", "10.1"},  {"-rhel10.2", "10.1"},
};

const struct defect *defect_get(enum defect_id id)
{
    REQUIRE(id < DEFECT_COUNT);
    return &defects[id];
}

bool defect_is_in_version(enum defect_id id, const char *version)
{
    const struct defect *defect = defect_get(id);
    if (version == NULL)
        return false;
    for (size_t i = 0; i < DEFECT_RANGES_MAX && defect->versions[i].first != NULL; i++) {
        const char *fixed = defect->versions[i].fixed;
        if (strverscmp(version, defect->versions[i].first) >= 0 &&
            (fixed == NULL || strverscmp(version, fixed) < 0))
            return true;
    }
    return false;
}

static const char *version_on(const struct defect *defect, const struct defect_host *host)
{
    return defect->program == DEFECT_IN_LIBVIRT ? host->libvirt : host->qemu;
}

struct defect_host defect_host_running(const struct defect_host *host, const char *qemu)
{
    if (qemu == NULL || text_is(qemu, host->qemu))
        return *host;
    return (struct defect_host){.qemu = qemu, .libvirt = host->libvirt};
}

bool defect_may_affect(enum defect_id id, const struct defect_host *host)
{
    const struct defect *defect = defect_get(id);
    if (defect->name != NULL && texts_contain_n(host->fixed, host->n_fixed, defect->name))
        return false;
    const char *version = version_on(defect, host);
    return version == NULL || defect_is_in_version(id, version);
}

bool defect_affects(enum defect_id id, const struct defect_host *host)
{
    return version_on(defect_get(id), host) != NULL && defect_may_affect(id, host);
}

char *defect_describe(enum defect_id id, const struct defect_host *host)
{
    const struct defect *defect = defect_get(id);
    const char *program = defect->program == DEFECT_IN_LIBVIRT ? "libvirt" : "QEMU";
    const char *version = version_on(defect, host);
    if (version == NULL)
        return xasprintf("the %s version is unknown, and with some versions %s", program,
                         defect->effect);
    return xasprintf("with %s %s, %s", program, version, defect->effect);
}

bool defect_qemu_lacks(const char *const *offers, size_t n_offers, const char *feature)
{
    return texts_contain_n(offers, n_offers, QEMU_OFFER_LISTED) &&
           !texts_contain_n(offers, n_offers, feature);
}

const char *defect_qemu_of_machine(const char *machine)
{
    const char *dash = machine != NULL ? strrchr(machine, '-') : NULL;
    if (dash == NULL)
        return NULL;
    if (isdigit((unsigned char)dash[1]) && strchr(dash, '.') != NULL) /* such as "pc-q35-10.1" */
        return dash + 1;
    for (size_t i = 0; i < ARRAY_SIZE(named_machines); i++)
        if (strstr(machine, named_machines[i].release) != NULL)
            return named_machines[i].qemu;
    return NULL;
}
