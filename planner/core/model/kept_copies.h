/* kept_copies.h - what a move saves because its destination has kept a copy of the disks. Pure. */
#ifndef SKEIN_PLANNER_CORE_MODEL_KEPT_COPIES_H
#define SKEIN_PLANNER_CORE_MODEL_KEPT_COPIES_H

#include "planner/core/model/migration.h"
#include "planner/core/model/model.h"

/* Until a VM has returned to a host once, this share of its disks is assumed to change in a day. */
#define KEPT_COPIES_DAILY_CHANGE_PERMILLE 50

/* Returns the VM's files. If the snapshot lists none, *whole stands for all local disks. */
const struct model_file *kept_copies_list_files(const struct model_vm *vm, struct model_file *whole,
                                                int *ret_n);

/* Returns true if this migration sends only the blocks of the file that differ. */
bool kept_copies_apply(const struct model_file *file, const struct migration_choice *how);
/* Returns true if a host keeps copies of all local disks when the VM leaves it. */
bool kept_copies_are_made(const struct model_vm *vm);

/* These return the data that the host is expected to have already. */
int64_t kept_copies_file_mib(const struct model_file *file, const struct model_host *host);
int64_t kept_copies_vm_mib(const struct model_vm *vm, const struct model_host *host);
/* The same for the best copy of each file, on whichever host. */
int64_t kept_copies_best_mib(const struct model_vm *vm);

/* Returns how much more a move to this host sends than a move to the host with the best copies. */
int64_t kept_copies_forgone_mib(const struct model_vm *vm, const struct model_host *host);

#endif
