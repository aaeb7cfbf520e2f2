/* stopped_by.h - the snapshot field that lets a policy start only the VMs that it shut down. Pure.
 *
 * The last attempt of a stored plan to stop or start the VM decides. A failed shutdown counts,
 * because a guest can finish after the timeout. A failed start counts, so it is not repeated. */
#ifndef SKEIN_AGENT_CORE_FLEET_STOPPED_BY_H
#define SKEIN_AGENT_CORE_FLEET_STOPPED_BY_H

#include <jansson.h>

#include "agent/core/state/state.h"

/* Adds "stopped_by" to the shut-off VMs of a list in the snapshot's format. */
void stopped_by_add_to_list(const struct state *state, json_t *vms);

#endif
