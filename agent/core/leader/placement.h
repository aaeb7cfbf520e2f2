/* placement.h - what the leader supplies for a placement request (api/placements.c). Pure. */
#ifndef SKEIN_AGENT_CORE_LEADER_PLACEMENT_H
#define SKEIN_AGENT_CORE_LEADER_PLACEMENT_H

#include "agent/core/leader/leader.h"
#include "agent/core/model/reservations.h"
#include "planner/core/model/fleet_model.h"

struct reservations *leader_reservations(const struct leader *d);
/* Takes over the stored reservations in a new term, and renews those that plans hold. */
void leader_load_reservations(const struct leader *d, const struct step *s,
                              const struct state *state);
/* Proposes the changes to the reservations. Returns the proposal's token, or 0 if there is none. */
uint64_t leader_replicate_reservations(const struct leader *d, struct step *s,
                                       const struct view *view, enum owner owner);
/* Both of the above, for each tick. */
void leader_tend_reservations(const struct leader *d, struct step *s, const struct view *view,
                              const struct state *state);

/* A host that has not reported its VMs to this leader would look empty. */
bool leader_has_report(const struct leader *d, const struct view_host *host);

/* ERR_UNAVAILABLE while a new leader is still waiting for the hosts' reports. */
int leader_placement_ready(const struct leader *d, const struct step *s, const struct view *view,
                           const struct state *state, struct err *err);

/* Returns the view's hosts and VMs as a placement sees them, without reservations. */
struct fleet_model *leader_placement_fleet(const struct leader *d, const struct step *s,
                                           const struct view *view, const struct state *state);

/* The active policies as [{"name", "source"}]; a new reference. An unmodified shipped policy
 * has no "source", because the worker contains that policy. */
json_t *leader_placement_policies(const struct leader *d, const struct state *state);

#endif
