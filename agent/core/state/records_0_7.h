/* records_0_7.h - how cluster version 0.7 records that a VM should run. Only old log entries, and a
 * cluster that has not been upgraded completely, reach this code. Other code reads the desired
 * state that it amounts to (desired.h).
 *
 * Beside the VM records (ha/records_0_7.h), that version has a table of the VMs that a policy or a
 * drain has stopped. The permit of a shutdown adds a row, and a successful start or the leader
 * removes it. Releases before 0.7.0 derive the rows from the stored plans, and call them inherited.
 */
#ifndef SKEIN_AGENT_CORE_STATE_RECORDS_0_7_H
#define SKEIN_AGENT_CORE_STATE_RECORDS_0_7_H

#include "agent/core/state/desired.h"

/* ---- reading ---- */

Skein__DesiredState state_0_7_derive_desired(const struct state *st, const Skein__VmRecord *vm);
bool state_0_7_next_stopped_vm(const struct state *st, struct governed_cursor *at);
bool state_0_7_stop_has_ended(const struct state *st, const char *uuid);
size_t state_0_7_list_stopped_vms(const struct state *st, Skein__StoppedVm *const **ret);

/* ---- log entries and images ---- */

void state_0_7_note_permit(struct state *st, const struct plan_body *body,
                           const struct plan_item *item);
void state_0_7_note_report(struct state *st, const struct plan_item *item, msec at);
/* The source of a migration reports that the VM is gone. Call this before the report is applied. */
void state_0_7_follow_migration(struct state *st, const char *host, const Skein__VmReport *r);
/* Replaces the table with the rows that the stored plans imply. */
void state_0_7_inherit_stopped_vms(struct state *st);
int state_0_7_forget_stopped_vms(struct state *st, const Skein__StoppedVms *m, struct err *err);
int state_0_7_restore_stopped_vms(struct state *st, const Skein__StoppedVms *m, struct err *err);

/* Gives each VM its desired state, and empties the table. Call this when the version rises. */
void state_0_7_convert(struct state *st);

#endif
