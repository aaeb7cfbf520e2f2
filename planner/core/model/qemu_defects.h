/* qemu_defects.h - known defects of QEMU that affect migrations, and how Skein responds. Pure.
 *
 * The planner consults the table when it chooses settings, and the doctor reports from it.
 * Versions are upstream versions, so a fix that a distribution has backported is not recognised. */
#ifndef SKEIN_PLANNER_CORE_MODEL_QEMU_DEFECTS_H
#define SKEIN_PLANNER_CORE_MODEL_QEMU_DEFECTS_H

#include <stdbool.h>

enum qemu_defect_id {
    QEMU_TLS_KEY_UPDATE,
    QEMU_ZSTD_ZERO_PAGES,
    QEMU_MIRROR_LOSES_WRITES,
    QEMU_MIRROR_ALLOCATES_HOLES,
    QEMU_SYNCHRONOUS_MIRROR_CRASHES,
    QEMU_MULTIFD_FROM_OLDER,
    QEMU_DISKS_STAY_INACTIVE,
    QEMU_RDMA_RETURN_PATH,
    QEMU_EMULATION_LOSES_WRITES,
    QEMU_DEFECT_COUNT
};

#define QEMU_DEFECT_RANGES_MAX 3

struct qemu_defect {
    struct {
        const char *first; /* the first affected version; NULL ends the list */
        const char *fixed; /* the first version that is no longer affected; NULL: none yet */
    } versions[QEMU_DEFECT_RANGES_MAX];

    const char *effect;
    const char *reference; /* the upstream issue or commit */
    const char *response;  /* what Skein does, or what the operator must do */
    bool needs_upgrade;    /* Skein has no workaround */
};

const struct qemu_defect *qemu_defect_get(enum qemu_defect_id id);

/* `version` is like "9.1.0". Returns false if it is NULL, so the caller decides what an unknown
 * version means. */
bool qemu_has_defect(const char *version, enum qemu_defect_id id);

#endif
