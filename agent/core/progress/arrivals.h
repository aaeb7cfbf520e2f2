/* arrivals.h - the VMs that are on their way to a host. Pure.
 *
 * A host with an arrival is not empty, although it reports no running VM. The voters refuse a
 * permit towards a closed host, so Skein adds no arrival after a cordon or a drain is committed.
 * The exception is a silent guest's return, for which a drain waits (model/silent_moves.h). */
#ifndef SKEIN_AGENT_CORE_PROGRESS_ARRIVALS_H
#define SKEIN_AGENT_CORE_PROGRESS_ARRIVALS_H

#include "agent/core/fleet/view.h"
#include "agent/core/state/state.h"

/* Returns a new list of {"vm", "uuid", "host"}, with each VM once for each host. If `host` is NULL,
 * the list covers all hosts. Only the leader knows all arrivals. */
json_t *arrivals_list(const struct step *s, const struct view *view, const struct state *state,
                      const char *host);

#endif
