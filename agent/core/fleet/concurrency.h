/* concurrency.h - the number of concurrent migrations in a drain if no limit is configured. Pure.
 *
 * Each host announces its own bound (HostCapability.drain_concurrency). The planner stays within
 * the lowest bound, and the leader, the source and the destination each apply their own bound
 * again. */
#ifndef SKEIN_AGENT_CORE_FLEET_CONCURRENCY_H
#define SKEIN_AGENT_CORE_FLEET_CONCURRENCY_H

#include "agent/core/fleet/view.h"

/* The lowest bound of this host and all reachable hosts; 0 if one of them announces none. */
unsigned concurrency_cluster_max(const struct view *view, const struct node_conf *conf);

/* Returns `limit`, a limit from conf, raised to the concurrency planned for this migration. */
unsigned concurrency_limit(const struct node_conf *conf, unsigned limit,
                           const struct migration_choice *how);

#endif
