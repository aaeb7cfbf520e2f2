/* voter_seats.h - sorts this cluster's voters into the seats of planner/core/quorum.h. Pure. */
#ifndef SKEIN_AGENT_CORE_PLANNING_VOTER_SEATS_H
#define SKEIN_AGENT_CORE_PLANNING_VOTER_SEATS_H

#include "agent/core/planning/departure.h"
#include "agent/core/term/probes.h"
#include "planner/core/quorum.h"

struct seat_change {
    const char *const *leaving; /* the hosts that may go down */
    size_t n_leaving;
    bool drained_voters_leave; /* as if each drain were followed by maintenance */
    /* Other hosts take the votes of the leaving voters and of those in maintenance, if they can. */
    bool moves_votes;
    /* A step that takes a voter away needs this. With NULL, recent reports are enough. */
    const struct probe_round *answers;
};

struct quorum_seats voter_seats_count(const struct departures *d, const struct seat_change *change);

/* Returns true if the leader can take this voter's vote away, whether or not the quorum needs it.
 */
bool voter_seats_has_successor(const struct departures *d, const char *voter);
/* Returns true if a rolling update is draining a voter that the quorum cannot spare. The update
 * may leave the host unable to boot, so its vote moves first, as for maintenance. */
bool voter_seats_update_needs_handover(const struct step *s, const struct state *state,
                                       const char *host);

/* Returns true if the quorum lacks only answers that are not overdue, as before every such step. */
bool voter_seats_await_answers(const struct departures *d, const struct seat_change *change);

/* Names the other voters that the quorum cannot rely on, such as "hv3 is unreachable". To be freed.
 */
char *voter_seats_describe_absent(const struct departures *d, const struct seat_change *change);

#endif
