/* fit_storage.h - the part of fit.h that checks a VM's storage on the destination h. */
#ifndef SKEIN_PLANNER_CORE_CONSTRAINTS_FIT_STORAGE_H
#define SKEIN_PLANNER_CORE_CONSTRAINTS_FIT_STORAGE_H

#include "planner/core/constraints/fit.h"

bool fit_storage_is_local(const struct model_host *h, const char *name);

/* Checks the VM's shared storage. *item is the index of the next storage to check. */
enum fit_code fit_check_storage(const struct model *m, const struct model_vm *vm,
                                const struct model_host *h, const struct model_host *from,
                                int *item, struct fit_refusal *ret);
enum fit_code fit_check_local_disk(const struct model *m, const struct model_vm *vm,
                                   const struct model_host *h, const struct model_host *from,
                                   bool copy_storage, struct fit_refusal *ret);
/* Checks that h's pools have space for this VM's copies alone. A search counts the space itself. */
enum fit_code fit_check_copy_space(const struct model *m, const struct model_vm *vm,
                                   const struct model_host *h, struct fit_refusal *ret);
/* The same, but the copies must also leave the headroom for thin disks (storage_rule.h). */
enum fit_code fit_check_copy_headroom(const struct model *m, const struct model_vm *vm,
                                      const struct model_host *h, struct fit_refusal *ret);

/* Like fit_mount(), but with the server's address instead of its name, if that is known. */
const char *fit_storage_get_address(const struct model_host *h, const char *storage);

#endif
