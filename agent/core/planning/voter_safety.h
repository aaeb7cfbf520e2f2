/* voter_safety.h - whether the votes are safe from the failure of a room. Pure. */
#ifndef SKEIN_AGENT_CORE_PLANNING_VOTER_SAFETY_H
#define SKEIN_AGENT_CORE_PLANNING_VOTER_SAFETY_H

#include "agent/core/fleet/view.h"
#include "agent/core/state/state.h"

/* These three accept NULL. */
const char *voter_safety_get_domain(const struct view_host *host); /* or NULL */
/* A host in hot air gets no vote. It gives up its vote only when its cooling fails, and the gap
 * between the two conditions keeps a vote from moving back and forth. */
bool voter_safety_is_in_hot_air(const struct view_host *host);
bool voter_safety_loses_cooling(const struct view_host *host);

/* Fails if one room holds a quorum, although a better spread exists that the leader is not about to
 * reach by itself. */
int voter_safety_check_spread(const struct step *s, const struct view *view,
                              const struct state *state, const char **ret_candidate,
                              struct err *err);

#endif
