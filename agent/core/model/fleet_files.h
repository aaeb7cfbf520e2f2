/* fleet_files.h - the files that a disk copy transfers, and the disk copies that the hosts would
 * refuse (disk_check.h). Pure. */
#ifndef SKEIN_AGENT_CORE_MODEL_FLEET_FILES_H
#define SKEIN_AGENT_CORE_MODEL_FLEET_FILES_H

#include "agent/core/model/fleet.h"

/* Sets `files` and `copy_refusals` of the VMs that have local files. */
void fleet_add_files(struct fleet_model *fleet, const struct view *view);

/* Gives one VM only the read-only files that a disk copy sends. home is its host, or NULL. */
void fleet_add_read_only_files(struct fleet_model *fleet, const Skein__VmDetail *vm,
                               const Skein__HostCapability *home, struct model_vm *o);

/* Sets `local_disks` and `largest_disk_mib` of the VMs that have several local disks. */
void fleet_add_disk_sizes(struct fleet_model *fleet, const struct view *view);

#endif
