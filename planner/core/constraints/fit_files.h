/* fit_files.h - the part of fit.h that checks where the files of a disk copy would be created.
 *
 * Each file keeps its path, or its pool if the VM refers to the file as a pool volume. The mappings
 * and refusals between sites are in fit_sites.h and site_waves.c. */
#ifndef SKEIN_PLANNER_CORE_CONSTRAINTS_FIT_FILES_H
#define SKEIN_PLANNER_CORE_CONSTRAINTS_FIT_FILES_H

#include "planner/core/constraints/fit.h"

/* The local pool in which the host would create the file, or NULL. */
const struct model_storage *fit_files_find_pool(const struct model_file *file,
                                                const struct model_host *h);

bool fit_files_has_read_only(const struct model_vm *vm);
/* Would a disk copy send this file, because the host has no identical one? */
bool fit_files_would_send(const struct model_vm *vm, const struct model_file *file,
                          const struct model_host *h);
/* Does a migration that may copy disks have anything to copy? */
bool fit_files_need_copy(const struct model_vm *vm, const struct model_host *from,
                         const struct model_host *h);

/* Refuses a copy within a site for which the host has no pool, or which an agent would refuse. */
enum fit_code fit_files_check(const struct model_vm *vm, const struct model_host *from,
                              const struct model_host *h, struct fit_refusal *ret);
/* Returns true if the need is a read-only file that a disk copy can send to the host. */
bool fit_files_satisfy_need(const struct model_vm *vm, const struct model_need *need,
                            const struct model_host *from, const struct model_host *h);

/* Part of fit_accept_losses(). If destination-files is accepted, a disk needs no pool. */
void fit_files_accept_losses(struct model_vm *vm, inventory_set accepted);

#endif
