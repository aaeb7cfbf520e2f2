/* drains.h - the one judgement of whether a host is drained. Pure.
 *
 * A host is drained if all of this holds:
 *   - no action involves it, and no VM is on its way to it (arrivals.h);
 *   - it has confirmed since the order that it has no active VM (fleet/occupancy.h), or the planner
 *     cannot move the remaining VMs and their fallback is "skip";
 *   - if it votes, no other voter is still waking from standby;
 *   - the script of a rolling update cannot be running on it. */
#ifndef SKEIN_AGENT_CORE_PROGRESS_DRAINS_H
#define SKEIN_AGENT_CORE_PROGRESS_DRAINS_H

#include "agent/core/progress/progress.h"

void progress_of_drain(const struct progress_context *c, const char *host, struct progress *ret);

/* Returns the voter that must wake before this voter may go down, or NULL. */
const char *progress_find_awaited_voter(const struct progress_context *c, const char *host);

/* Adds the warnings about powering the host off. The host need not be draining. */
void progress_add_drain_warnings(const struct progress_context *c, const char *host, json_t *list);
/* Adds those, and what would delay a drain that is ordered now. */
void progress_add_preview_warnings(const struct progress_context *c, const char *host,
                                   json_t *list);

#endif
