/* shared_files.h - protects a local file that VMs on other hosts may use through an export. Pure.
 *
 * A host may export its local directory, and other hosts may mount it at any path. Only the leader
 * sees all VMs, and it can compare only the names of their files. */
#ifndef SKEIN_AGENT_CORE_STORAGE_SHARED_FILES_H
#define SKEIN_AGENT_CORE_STORAGE_SHARED_FILES_H

#include "agent/core/fleet/view.h"
#include "agent/core/storage/disk_check.h"

/* Returns the names of all files that VMs use on shared storage, each with one such VM. */
json_t *shared_file_names(const struct view *view);
/* Returns the name of a VM that uses a shared file with the same name as path, or NULL. */
const char *shared_file_user(const json_t *names, const char *path);
/* Returns the name of a VM whose files are not known yet, so that it may use any file, or NULL. */
const char *shared_file_unexamined_vm(const json_t *names);

/* Refuses a copy that would replace a disk that the destination has kept after a move to another
 * site, if a VM may use that disk. ERR_UNAVAILABLE if that is not known yet. */
int shared_files_check_return(const struct view *view, const struct disk_move *move,
                              struct err *err);

#endif
