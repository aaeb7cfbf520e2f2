/* placement.h - what the leader supplies for a placement request (api/placements.c). Pure. */
#ifndef SKEIN_AGENT_CORE_LEADER_PLACEMENT_H
#define SKEIN_AGENT_CORE_LEADER_PLACEMENT_H

#include "agent/core/fleet/reservations.h"
#include "agent/core/leader/leader.h"

struct reservations *leader_reservations(const struct leader *d);

/* A host that has not reported its VMs to this leader would look empty. */
bool leader_has_report(const struct leader *d, const struct view_host *host);

/* ERR_UNAVAILABLE while a new leader is still waiting for the hosts' reports. */
int leader_placement_ready(const struct leader *d, const struct step *s, const struct view *view,
                           const struct state *state, struct err *err);

/* The snapshot of the view's hosts, without reservations; a new reference. */
json_t *leader_placement_document(const struct leader *d, const struct step *s,
                                  const struct view *view, const struct state *state);

/* Both of the above. The caller frees the text. */
int leader_placement_snapshot(const struct leader *d, struct step *s, const struct view *view,
                              const struct state *state, char **ret, size_t *ret_len,
                              struct err *err);

/* The active policies as [{"name", "source"}]; a new reference. */
json_t *leader_placement_policies(const struct leader *d, const struct state *state);

#endif
