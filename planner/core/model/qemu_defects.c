#include "planner/core/model/qemu_defects.h"

#include <string.h>

#include "proto/base/err.h"

/* docs/reference/qemu-defects.md has the same rows. */
static const struct qemu_defect defects[QEMU_DEFECT_COUNT] = {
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
            .versions = {{"8.2", "10.0.9"}, {"10.1", "10.1.5"}, {"10.2", "10.2.2"}},
            .effect = "a disk copy can miss a write that the guest makes as the copy starts",
            .reference = "QEMU issue 3273",
            .response =
                "upgrade QEMU and restart the VM, or pause the VM before you copy its disks",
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
            .versions = {{"10.1", "10.1.5"}},
            .effect = "a disk copy with synchronous writes can crash the VM",
            .reference = "QEMU commit 4a7b1bd18d2e",
            .response = "Skein does not use synchronous writes",
        },
    [QEMU_MULTIFD_FROM_OLDER] =
        {
            .versions = {{"9.2", "9.2.1"}},
            .effect = "an incoming migration on parallel connections from QEMU 8 or older fails",
            .reference = "QEMU issue 2720",
            .response = "upgrade QEMU to 9.2.1 or later",
            .needs_upgrade = true,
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
            .versions = {{"0", "9.0"}},
            .effect = "a migration can lose memory writes of a guest that runs without KVM",
            .reference = "QEMU commit 03bfc2188f06",
            .response = "use KVM; skein doctor reports NO_KVM",
        },
};

const struct qemu_defect *qemu_defect_get(enum qemu_defect_id id)
{
    REQUIRE(id < QEMU_DEFECT_COUNT);
    return &defects[id];
}

bool qemu_has_defect(const char *version, enum qemu_defect_id id)
{
    const struct qemu_defect *defect = qemu_defect_get(id);
    if (version == NULL)
        return false;
    for (size_t i = 0; i < QEMU_DEFECT_RANGES_MAX && defect->versions[i].first != NULL; i++) {
        const char *fixed = defect->versions[i].fixed;
        if (strverscmp(version, defect->versions[i].first) >= 0 &&
            (fixed == NULL || strverscmp(version, fixed) < 0))
            return true;
    }
    return false;
}
