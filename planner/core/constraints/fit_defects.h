/* fit_defects.h - refuses a live migration that fails between the versions of two hosts. Pure.
 *
 * This is not one of fit_next()'s checks, because those also apply to restarts, and to hosts as
 * libvirt describes them, without the fixes that an admin has declared. */
#ifndef SKEIN_PLANNER_CORE_CONSTRAINTS_FIT_DEFECTS_H
#define SKEIN_PLANNER_CORE_CONSTRAINTS_FIT_DEFECTS_H

#include "planner/core/constraints/fit.h"

/* Returns the QEMU version that the VM has while it runs on this host, or NULL. A VM keeps its QEMU
 * through an upgrade of the package, until it migrates or restarts. */
static inline const char *fit_running_qemu(const struct model *m, const struct model_vm *vm,
                                           const struct model_host *host)
{
    bool has_own_version =
        vm->qemu != NULL && vm->home != MODEL_NONE && host == &m->hosts[vm->home];
    return has_own_version ? vm->qemu : host->qemu;
}

/* Returns true if the VM's definition says that it runs without KVM. */
bool fit_defects_is_emulated(const struct model_vm *vm);

/* Returns FIT_OK, FIT_VERSION_DEFECT, or FIT_CPU_MODEL (passthrough.h). ret may be NULL. */
enum fit_code fit_defects_check(const struct model *m, const struct model_vm *vm, int source,
                                int destination, struct fit_refusal *ret);

/* Refuses to copy the VM's disks on this host, to another host or pool, if QEMU can lose a write.
 * libvirt cannot resume a guest during a migration, so a pause for only the start of the copy is
 * not possible. */
enum fit_code fit_defects_check_copy(const struct model *m, const struct model_vm *vm, int source,
                                     struct fit_refusal *ret);

#endif
