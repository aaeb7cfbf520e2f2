/* concurrency.h - how many migrations of a drain run concurrently if no limit is configured. Pure.
 *
 * Each host announces its maximum (HostCapability.drain_concurrency). The planner uses the lowest
 * maximum of all hosts. The leader, the source and the destination each enforce their own maximum
 * as well. */
#ifndef SKEIN_AGENT_CORE_MODEL_CONCURRENCY_H
#define SKEIN_AGENT_CORE_MODEL_CONCURRENCY_H

#include "agent/core/fleet/view.h"

/* Returns the lowest maximum among the reachable hosts, or 0 if any of them announces none. */
unsigned concurrency_get_lowest_host_max(const struct view *view, const struct node_conf *conf);

/* Returns the planned concurrency, capped at this host's maximum, but at least `limit`. */
unsigned concurrency_effective_limit(const struct node_conf *conf, unsigned limit,
                                     const struct migration_choice *how);

#endif
