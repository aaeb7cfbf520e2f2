/* held_vms.h - the holds of a few VMs, as a snapshot would have them (fleet_vms.c). Pure. */
#ifndef SKEIN_AGENT_CORE_MODEL_HELD_VMS_H
#define SKEIN_AGENT_CORE_MODEL_HELD_VMS_H

#include "agent/core/fleet/view.h"
#include "agent/core/state/state.h"

/* Returns a new {UUID: true} of the held VMs among those that have left this host for a drain. */
json_t *fleet_list_held_departures(const struct view *view, const struct state *state,
                                   const struct moment *now, const Skein__HostAdmin *order);

#endif
