/* deleted.h - remembers deleted VMs, so that their replacements can be recognised. Pure.
 *
 * Tools such as Terraform change a VM by deleting it and creating another with a new UUID. Only VMs
 * with signed tags, or that high availability selected by a tag, have something to lose.
 *
 * The source of `virsh migrate --offline` also sees a deletion. A VM that was to run again
 * therefore keeps its desired state if it is defined again within a few minutes. */
#ifndef SKEIN_AGENT_CORE_HA_DELETED_H
#define SKEIN_AGENT_CORE_HA_DELETED_H

#include "agent/core/ha/ha.h"

#define DELETED_VMS_MAX 2000 /* the oldest are forgotten */

/* Returns false if a replacement of the VM would lose nothing. *ret borrows from vm. */
bool deleted_describe(const struct ha *ha, const struct settings *settings,
                      const Skein__VmRecord *vm, Skein__DeletedVm *ret);
/* Adds a VM whose record is about to be deleted, if it has anything to lose. */
void deleted_remember(struct ha *ha, const Skein__VmRecord *vm, struct ha_time now);
/* Gives a new record, which is under edit, the desired state that the VM had before a deletion. */
void deleted_restore_desired(const struct ha *ha, Skein__VmRecord *vm, struct ha_time now);
void deleted_add(struct ha *ha, const Skein__DeletedVm *vm); /* copies it */
/* Oldest first. A listed VM may have been defined again since. */
size_t deleted_list(const struct ha *ha, Skein__DeletedVm *const **ret);

#endif
