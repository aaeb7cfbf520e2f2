/* cluster.h - the part of the replicated state that concerns the cluster as a whole: the loss of an
 * earlier state, its restore from a backup, and a planned shutdown and start.
 *
 * A shutdown freezes the cluster and stops the running VMs until the start (ha/whole.h). The leader
 * then commits steps that list the next VMs (leader/cluster_power.c), and each host stops or starts
 * its own VMs (execution/parking.c). */
#ifndef SKEIN_AGENT_CORE_STATE_CLUSTER_H
#define SKEIN_AGENT_CORE_STATE_CLUSTER_H

#include "agent/core/state/state.h"

#define POWER_STAGE(stage) SKEIN__POWER_STAGE__POWER_##stage

/* Returns the time at which the voters lost their state and began with an empty one. Returns 0 if
 * nothing was lost, or if an admin has since restored a backup or accepted the loss. */
msec state_get_state_loss_time(const struct state *st);

/* Returns the cluster shutdown or start that is in progress, or NULL. */
const Skein__ClusterPower *state_get_cluster_shutdown_or_start(const struct state *st);
/* Returns true between a cluster shutdown command and the next start command. */
bool state_cluster_is_shut_down(const struct state *st);
/* Returns true if skein cluster start will start this VM. */
bool state_vm_starts_with_cluster(const struct state *st, const Skein__VmRecord *vm);

#endif
