/* quorum.h - whether the voters have a quorum after a change. Pure.
 *
 * This is the only place that decides it, for changes of the voters, drains, maintenance, standby,
 * freezes and updates. A caller sorts the voters into seats as they would be after its change. */
#ifndef SKEIN_PLANNER_CORE_QUORUM_H
#define SKEIN_PLANNER_CORE_QUORUM_H

#include <stdbool.h>
#include <stddef.h>

enum quorum_seat {
    SEAT_UP,
    SEAT_UNCONFIRMED, /* it seems to be up, but has not answered since the change was requested */
    SEAT_WAKING,      /* it is in standby, and the leader wakes it */
    SEAT_LEAVING,     /* the change takes it away */
    SEAT_AWAY,        /* it is down, or may be powered off at any moment */
    SEAT_KINDS,
};

struct quorum_seats {
    size_t n[SEAT_KINDS];
};

enum quorum_verdict {
    QUORUM_KEPT,
    QUORUM_UNCONFIRMED, /* it is kept only if the unconfirmed voters answer */
    QUORUM_AFTER_WAKE,  /* it is kept once a voter has woken */
    /* One or two voters have none to spare. The quorum returns with the one that leaves. */
    QUORUM_INTERRUPTED,
    QUORUM_LOST,
};

enum quorum_verdict quorum_judge(struct quorum_seats seats);

/* For hosts that return by themselves, as after an update. */
static inline bool quorum_allows_short_absence(enum quorum_verdict verdict)
{
    return verdict == QUORUM_KEPT || verdict == QUORUM_INTERRUPTED;
}

/* Returns true if the running voters keep the quorum even if one of them fails. */
bool quorum_survives_failure(struct quorum_seats seats);

#endif
