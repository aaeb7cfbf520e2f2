/* placement.h - what the leader supplies for a placement request (api/placements.c). Pure. */
#ifndef SKEIN_AGENT_CORE_PLANNING_PLACEMENT_H
#define SKEIN_AGENT_CORE_PLANNING_PLACEMENT_H

#include "agent/core/model/reservations.h"
#include "agent/core/planning/planning.h"
#include "planner/core/model/fleet_model.h"

struct reservations *planning_reservations(const struct planning *planning);
/* Takes over the stored reservations in a new term, and renews those that plans hold. */
void planning_load_reservations(const struct planning *planning, const struct step *s,
                                const struct state *state);
/* Proposes the changes to the reservations. Returns the proposal's token, or 0 if there is none. */
uint64_t planning_replicate_reservations(const struct planning *planning, struct step *s,
                                         const struct view *view, enum owner owner);
/* Both of the above, for each tick. */
void planning_tend_reservations(const struct planning *planning, struct step *s,
                                const struct view *view, const struct state *state);

/* ERR_UNAVAILABLE while a new leader is still waiting for the hosts' reports. */
int planning_placement_ready(const struct planning *planning, const struct step *s,
                             const struct view *view, const struct state *state, struct err *err);

/* Returns the view's hosts and VMs as a placement sees them, without reservations. */
struct fleet_model *planning_placement_fleet(const struct planning *planning, const struct step *s,
                                             const struct view *view, const struct state *state);

/* The active policies as [{"name", "source"}]; a new reference. An unmodified shipped policy
 * has no "source", because the worker contains that policy. */
json_t *planning_placement_policies(const struct planning *planning, const struct state *state);

/* Checks that the host can start the VM. `placement` describes a new VM (NULL: a defined VM).
 * Returns new references to the VM's snapshot entry and to the hosts to wake first (or NULL). */
int planning_check_start_host(const struct planning *planning, const struct step *s,
                              const struct view *view, const struct fleet_model *fleet,
                              const json_t *placement, const char *uuid, const char *host,
                              json_t **ret, json_t **ret_wake, struct err *err);

#endif
