/* sleeping_voter.h - whether a voter may enter standby, and whether it may stay there. Pure.
 *
 * docs/development/decisions/2027-01-sleeping-voter.md lists the invariants, and
 * execution/voter_wake.h wakes the voter after the loss of the quorum. ERR_STALE means that the
 * answer is not known yet. */
#ifndef SKEIN_AGENT_CORE_PLANNING_SLEEPING_VOTER_H
#define SKEIN_AGENT_CORE_PLANNING_SLEEPING_VOTER_H

#include "agent/core/planning/departure.h"

/* Returns the voter that is in standby, or NULL. */
const char *sleeping_voter_find(const struct step *s, const struct view *view,
                                const struct state *state);
/* The same, but only if no user keeps it there and its last wake-up has not failed. Work that needs
 * all voters waits for this voter. */
const char *sleeping_voter_find_expected(const struct step *s, const struct view *view,
                                         const struct state *state);

/* Checks all conditions for a voter's standby except the setting reserve=standby. */
int sleeping_voter_check_conditions(const struct departures *d, const char *host,
                                    enum departure_kind kind, struct err *err);

/* These two take the voter that is in standby. The first fails if another voter's failure might not
 * wake it. The second fails if it should wake now, for that or any other reason. */
int sleeping_voter_check_wake_path(const struct departures *d, const char *host, struct err *err);
int sleeping_voter_check_may_stay(const struct departures *d, const char *host, struct err *err);

#endif
