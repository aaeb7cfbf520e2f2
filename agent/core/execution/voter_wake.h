/* voter_wake.h - wakes the voter in standby when the cluster has no leader or is frozen. Pure.
 *
 * This is the only action without a quorum. Every voter stores the approval of another voter's
 * standby in its journal, and discards it when that voter reports again.
 * docs/development/decisions/2027-01-sleeping-voter.md lists the invariants. */
#ifndef SKEIN_AGENT_CORE_EXECUTION_VOTER_WAKE_H
#define SKEIN_AGENT_CORE_EXECUTION_VOTER_WAKE_H

#include "agent/core/fleet/view.h"
#include "agent/core/state/state.h"

struct voter_wake; /* opaque */

/* Borrows the view and the state. */
struct voter_wake *voter_wake_new(const struct view *view, const struct state *state);
void voter_wake_free(struct voter_wake *w);
/* Ignores the records of other modules. */
void voter_wake_load(struct voter_wake *w, const Skein__JournalRecord *record);

/* leader is "" if none is known. Returns true if voter_wake_get_sleeper() has changed. */
bool voter_wake_tick(struct voter_wake *w, struct step *s, const char *leader);
msec voter_wake_deadline(const struct voter_wake *w); /* mono */
void voter_wake_hv(struct voter_wake *w, struct step *s, const struct hv_result *result);

/* Returns the voter whose valid approval this host stores, or NULL. */
const char *voter_wake_get_sleeper(const struct voter_wake *w);
/* Says what this host does about the sleeping voter while it has no leader. Returns NULL if no
 * voter sleeps, or if w is NULL. To be freed. */
char *voter_wake_describe(const struct voter_wake *w, const struct step *s);

/* Fails if that wake-up is forbidden. A freeze, a cordon and standby=keep do not forbid it, because
 * nobody could lift them without a quorum. */
int voter_wake_check_allowed(const struct step *s, const struct state *state, const char *host,
                             struct err *err);
/* Returns true if a freeze that suspends high availability would wake this voter at once. */
bool voter_wake_follows_freeze(const struct step *s, const struct state *state, const char *host);
/* Fails unless every other voter has reported that it stores the approval of the host's standby. */
int voter_wake_check_approval_is_stored(const struct step *s, const struct view *view,
                                        const char *host, struct err *err);

#endif
