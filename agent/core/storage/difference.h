/* difference.h - decides whether a running VM moves by the difference between its disks and their
 * copies, or by QEMU's full mirror. Pure. The leader and both hosts apply the same rule. */
#ifndef SKEIN_AGENT_CORE_STORAGE_DIFFERENCE_H
#define SKEIN_AGENT_CORE_STORAGE_DIFFERENCE_H

#include "agent/core/storage/disk_check.h"

/* Returns why the VM's local disks must be mirrored in full, or NULL. The text is static, or
 * borrowed from the VM. The setting storage.keep_copies is left to the caller. */
const char *difference_find_obstacle(const Skein__VmDetail *vm, const struct migration_choice *how);

/* Refuses unless a copy that is prepared now would speed up the VM's next move. */
int difference_check_preparation(const Skein__VmDetail *vm, struct err *err);

#endif
