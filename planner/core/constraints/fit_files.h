/* fit_files.h - checks whether a destination can receive the files of a disk copy (see fit.h).
 *
 * Each file keeps its path, or its pool if the VM refers to the file as a pool volume. Copies
 * between sites are checked in fit_sites.h and site_waves.c instead. */
#ifndef SKEIN_PLANNER_CORE_CONSTRAINTS_FIT_FILES_H
#define SKEIN_PLANNER_CORE_CONSTRAINTS_FIT_FILES_H

#include "planner/core/constraints/fit.h"

/* Returns the local pool in which the host would create the file, or NULL. */
const struct model_storage *fit_files_find_pool(const struct model_file *file,
                                                const struct model_host *h);

bool fit_vm_has_read_only_file(const struct model_vm *vm);
/* Returns true if a disk copy would send this file, because the host has no identical file. */
bool fit_copy_would_send_file(const struct model_vm *vm, const struct model_file *file,
                              const struct model_host *h);
/* Returns true if migrating the VM to host h requires copying a disk or a read-only file. */
bool fit_vm_needs_file_copy(const struct model_vm *vm, const struct model_host *from,
                            const struct model_host *h);

/* Refuses a copy within a site if the host has no pool for a file, or if an agent has reported that
 * it would refuse the copy. */
enum fit_code fit_check_file_copies(const struct model_vm *vm, const struct model_host *from,
                                    const struct model_host *h, struct fit_refusal *ret);
/* Returns true if `need` asks for a read-only file that a disk copy can send to the host. */
bool fit_disk_copy_provides_required_file(const struct model_vm *vm, const struct model_need *need,
                                          const struct model_host *from,
                                          const struct model_host *h);

/* Drops the VM's file checks that the user has waived with --accept-loss. */
void fit_files_drop_user_waived_checks(struct model_vm *vm, inventory_set accepted);

/* Refuses a copy into a pool that has a fault. */
enum fit_code fit_files_refuse_pool(const struct model_storage *pool, const struct model_host *h,
                                    struct fit_refusal *ret);

#endif
