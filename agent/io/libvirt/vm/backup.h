/* backup.h - keeps a VM on its host while the VM is being backed up.
 *
 * A backup script works on one host. If the VM leaves, the script cannot commit its overlay, and
 * many scripts then delete the overlay that the VM still writes to. */
#ifndef SKEIN_AGENT_IO_LIBVIRT_VM_BACKUP_H
#define SKEIN_AGENT_IO_LIBVIRT_VM_BACKUP_H

#include "agent/io/libvirt/libvirt.h"

/* Adds the blocker BACKUP if the VM has a local hold or a backup overlay. `text` is the VM's
 * current XML. */
void backup_add_migration_blocker(const char *text, Skein__VmDetail *vm);

/* Keeps the record of a running VM's backup overlays current, so that they still count after a
 * shutdown. `text` is the VM's current XML. A failure is logged, and the next call tries again. */
void backup_record_overlays(virDomainPtr dom, const char *text);

/* If the VM is being backed up, removes its other blockers and returns true. Their remedies could
 * damage the backup, and a permanent blocker would allow a drain to shut the VM down. */
bool backup_drop_other_blockers_if_active(Skein__VmDetail *vm);

/* Reads the definition again. Returns ERR_UNAVAILABLE, with the cause BACKUP, if the VM has a local
 * hold or the overlay of a backup. */
int backup_check_none_in_progress(struct libvirt *lv, virDomainPtr dom, struct err *err);

/* Checks for a backup just before a migration. Also refuses while any other job runs, because
 * libvirt would wait for the backup's snapshot, and then migrate the VM with the new overlay. */
int backup_check_before_migration(struct libvirt *lv, virDomainPtr dom, struct err *err);

/* Aborts this agent's migration of a VM that is being backed up. libvirt blocks new snapshots and
 * holds during a migration, but one can be created between the last check and the migration. */
void backup_abort_conflicting_migration(struct libvirt *lv, virConnectPtr conn,
                                        const Skein__VmDetail *vm);

#endif
