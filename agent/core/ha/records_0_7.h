/* records_0_7.h - the VM records of cluster version 0.7, which have no desired state. Only old log
 * entries, and a cluster that has not been upgraded completely, reach this code.
 *
 * In that version, VmRecord.state also says whether a VM should run, VmRecord.parking marks the VMs
 * of a cluster shutdown, and state/records_0_7.h has a table of the other stopped VMs. */
#ifndef SKEIN_AGENT_CORE_HA_RECORDS_0_7_H
#define SKEIN_AGENT_CORE_HA_RECORDS_0_7_H

#include "agent/core/ha/ha.h"

/* Returns the desired state that the old fields amount to. */
Skein__DesiredState records_0_7_derive_desired(const Skein__VmRecord *vm);
/* Stores the desired state. `name` and `host` are NULL unless the VM has no record yet. */
void records_0_7_convert(struct ha *ha, const char *uuid, const char *name, const char *host,
                         Skein__DesiredState desired, struct ha_time now);

/* ---- cluster shutdown and start ---- */

void records_0_7_park_running_vms(struct ha *ha, struct ha_time now);
/* Changes the mark of a marked VM. For a protected VM, CLUSTER_TURN(START) instead clears the mark
 * and schedules a restart. CLUSTER_TURN(STOP) also applies to an unmarked VM that has started since
 * the shutdown began. */
void records_0_7_set_parking(struct ha *ha, const char *uuid, Skein__ClusterTurn mark,
                             struct ha_time now);
/* Records the VM as down if it has failed to start, or a migration's other host still holds it. */
void records_0_7_note_failed_start(struct ha *ha, const char *uuid, struct ha_time now);

/* ---- migrations ---- */

/* Moves the record of a VM that should run to the host that has received its definition. */
void records_0_7_relocate_vm(struct ha *ha, const char *uuid, const char *host, struct ha_time now);
/* Moves the record of a running, unprotected VM to a destination that has not reported it yet. */
void records_0_7_presume_arrival(struct ha *ha, const char *uuid, const char *host,
                                 struct ha_time now);

#endif
