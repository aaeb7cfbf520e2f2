/* upgrade.h - decides when the cluster version rises (state/version.h). Pure. */
#ifndef SKEIN_AGENT_CORE_LEADER_UPGRADE_H
#define SKEIN_AGENT_CORE_LEADER_UPGRADE_H

#include "agent/core/leader/leader.h"

/* Returns the version that this agent reports to the others. */
unsigned upgrade_get_own_version(const struct node_conf *conf);

/* Returns a new array with the sorted names of the members that are not known to support
 * CLUSTER_VERSION_NEWEST. Members that are down or in standby count, and removed ones do not. */
json_t *upgrade_list_remaining_hosts(const struct node_conf *conf, const struct view *view,
                                     const struct state *state);

/* Proposes the newest version when it is due. Returns true while other work has to wait, so that a
 * new cluster starts with the newest rules. */
bool upgrade_raise_version(struct leader *d, struct step *s, const struct view *view,
                           const struct state *state);

#endif
