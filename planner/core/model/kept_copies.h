/* kept_copies.h - what a move saves because its destination has kept a copy of the disks. Pure. */
#ifndef SKEIN_PLANNER_CORE_MODEL_KEPT_COPIES_H
#define SKEIN_PLANNER_CORE_MODEL_KEPT_COPIES_H

#include "planner/core/model/migration.h"
#include "planner/core/model/model.h"

/* Returns true if this migration sends only the blocks of the file that differ. */
bool kept_copies_apply(const struct model_file *file, const struct migration_choice *how);

/* These return the data that the host is expected to have already. */
int64_t kept_copies_file_mib(const struct model_file *file, const struct model_host *host);
int64_t kept_copies_vm_mib(const struct model_vm *vm, const struct model_host *host);

/* Returns how much more a move to this host sends than a move to the host with the best copies. */
int64_t kept_copies_forgone_mib(const struct model_vm *vm, const struct model_host *host);

#endif
