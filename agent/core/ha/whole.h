/* whole.h - inventory changes that affect the whole cluster: a restore from a backup, a recovery,
 * and a planned shutdown and start. Part of the replicated state, like ha.h.
 *
 * Neither a backup nor the log that survives for `skein recover` shows where a VM runs now. Their
 * records are therefore unverified until a host reports the VM as running. Each host is marked
 * `unheard` until it has reported all its VMs.
 * An unverified VM is not started while an `unheard` host may still be powered on.
 *
 * A host that is proven to be off never says which VMs it had. An unverified VM that its recorded
 * host no longer has is then "missing": it may have moved to that host, or it may have been
 * deleted. It keeps its definition, counts as down on that host, and waits for an operator. */
#ifndef SKEIN_AGENT_CORE_HA_WHOLE_H
#define SKEIN_AGENT_CORE_HA_WHOLE_H

#include "agent/core/ha/desired.h"

/* Restores the HA authorization and the records of the VMs that no host has reported. Does nothing
 * if high availability is enabled, because the inventory is then newer than the backup. hosts names
 * additional hosts on which a VM may be running. */
void ha_import_backup(struct ha *ha, const struct ha *backup, const json_t *hosts,
                      struct ha_time now);
/* Stops the VMs again that the backup has as stopped by a policy or a drain, if they have been off
 * ever since this cluster has known them. */
void ha_import_stops(struct ha *ha, const struct ha *backup, struct ha_time now);
/* After a recovery, marks every VM as unverified and the listed hosts as unheard, and ends the
 * losses of those hosts. Does nothing if high availability is disabled. */
void ha_distrust_inventory(struct ha *ha, const json_t *hosts, struct ha_time now);
/* Also waits for this host, unless it has a record. Another host remembers it as a member, so it
 * may have joined after the backup, or in the lost part of the log. */
void ha_expect_unknown_host(struct ha *ha, const char *host, struct ha_time now);
bool ha_awaits_host_report(const Skein__HostRecord *host);

/* For a record under edit whose host does not have the VM. Returns false if the VM cannot be on a
 * host that has not reported, and otherwise records the VM as missing. */
bool ha_keep_missing_vm(const struct ha *ha, Skein__VmRecord *vm, msec at);
bool ha_vm_is_missing(const Skein__VmRecord *vm);

/* Refuses to start a protected VM that must wait for a host's report or for the cluster start. */
int ha_check_start_after_shutdown_or_restore(const struct ha *ha, const Skein__VmRecord *vm,
                                             struct err *err);

/* Returns true if the VM runs or is starting, and no other manager shuts it down. */
bool ha_vm_stops_with_cluster(const Skein__VmRecord *vm);
/* The running VMs are to be off until the cluster start. */
void ha_stop_vms_with_cluster(struct ha *ha, const char *user, struct ha_time now);
/* Lets a VM stop or start that is off until the cluster start. CLUSTER_TURN(STOP) also applies to a
 * VM that has started since the shutdown began. */
void ha_give_cluster_turn(struct ha *ha, const char *uuid, Skein__ClusterTurn turn,
                          const char *user, struct ha_time now);
/* The cluster start is done with the VM, which counts as down unless it runs. */
void ha_end_cluster_stop(struct ha *ha, const char *uuid, struct ha_time now);
/* Makes every host fetch its VM records from the leader again. */
void ha_force_host_resync(struct ha *ha, struct ha_time now);

#endif
