/* edits.h - keeps an edit of the persistent definition that is made during a migration.
 *
 * libvirt accepts `virsh define` during a migration, but sends the earlier definition and then
 * deletes the edited one. The source therefore keeps these files in STATE_DIR/edits:
 *
 *   UUID.before  the definition when the migration began
 *   UUID.edited  the newest definition, if it differs
 *   UUID.own     the definition with Skein's own overlays, which is no edit
 *
 * While UUID.edited exists, a transfer is pending (state.h). The transfer defines the edit on the
 * destination. If that is not safe, the edit becomes a health finding (host/unapplied_edits.h). */
#ifndef SKEIN_AGENT_IO_LIBVIRT_MIGRATION_EDITS_H
#define SKEIN_AGENT_IO_LIBVIRT_MIGRATION_EDITS_H

#include "agent/io/libvirt/libvirt.h"

/* Records the definition before a migration. Does nothing for a transient VM. */
int edits_record_xml_before_migration(struct libvirt *lv, virDomainPtr dom,
                                      const struct hv_move *move, struct err *err);

/* Records that the migration sends `sent` in place of the VM's present definition. */
int edits_record_replaced_xml(struct libvirt *lv, virDomainPtr dom, const struct hv_move *move,
                              const char *sent, struct err *err);

/* Saves the edits of all migrating VMs, and deletes the records of finished migrations. This runs
 * first in each poll of libvirt, and libvirt's event for an edit triggers such a poll. */
void edits_save_xml_edits_of_migrating_vms(struct libvirt *lv, virConnectPtr conn);

bool edits_vm_has_pending_xml_edit(const struct libvirt *lv, const char *uuid);

/* Applies or reports a pending edit if move->arrived, and drops the record. If the destination
 * cannot be reached, the call fails and can be repeated. */
int edits_apply_xml_edit_on_destination(struct libvirt *lv, const struct hv_move *move,
                                        struct err *err);

#endif
