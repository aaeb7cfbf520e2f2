/* fleet_thermal.h - the thermal state of the hosts that an agent knows. Pure. */
#ifndef SKEIN_AGENT_CORE_MODEL_FLEET_THERMAL_H
#define SKEIN_AGENT_CORE_MODEL_FLEET_THERMAL_H

#include "agent/core/fleet/view_thermal.h"
#include "agent/core/model/fleet.h"

/* Assesses all hosts, unless the view's records are recent. `state` may be NULL. */
void fleet_update_thermal(const struct view *view, const struct state *state, const struct step *s);

/* Gives the fleet's hosts their thermal states. */
void fleet_add_thermal(struct fleet_model *fleet, const struct view *view,
                       const struct state *state, const struct step *s);

#endif
