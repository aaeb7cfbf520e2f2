/* leader/roots.h - which root CAs, revocation list and roster the leader proposes to the voters. */
#ifndef SKEIN_AGENT_CORE_LEADER_ROOTS_H
#define SKEIN_AGENT_CORE_LEADER_ROOTS_H

#include "agent/core/fleet/view.h"
#include "agent/core/state/state.h"

/* Gets the agreed documents, with each replaced by this host's own if that is newer. Returns false
 * if none is newer. A host has newer documents after root has installed them as files. */
bool leader_get_newer_roots(const struct step *s, const struct state *state,
                            struct trust_roots *ret);

/* Checks that the documents may replace those that the cluster holds, and sets their numbers.
 * `ancestors` is as for succession_check(). */
int leader_check_publication(const struct step *s, const struct view *view,
                             const struct state *state, struct trust_roots *roots,
                             const json_t *ancestors, struct err *err);

/* Returns the new content of the log entry that proposes the documents. */
Skein__Roots *leader_make_roots_entry(const struct state *state, const struct trust_roots *roots);

#endif
