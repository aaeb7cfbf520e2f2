#include "planner/core/quorum.h"

enum quorum_verdict quorum_judge(struct quorum_seats seats)
{
    size_t n_voters = 0;
    for (size_t i = 0; i < SEAT_KINDS; i++)
        n_voters += seats.n[i];
    size_t majority = n_voters / 2 + 1;
    size_t n_running = seats.n[SEAT_UP] + seats.n[SEAT_UNCONFIRMED];

    if (seats.n[SEAT_UP] >= majority)
        return QUORUM_KEPT;
    if (n_running >= majority)
        return QUORUM_UNCONFIRMED;
    if (n_running + seats.n[SEAT_WAKING] >= majority)
        return QUORUM_AFTER_WAKE;

    bool is_only_absence = seats.n[SEAT_LEAVING] == 1 && n_running + 1 == n_voters;
    if (!is_only_absence)
        return QUORUM_LOST;
    return seats.n[SEAT_UNCONFIRMED] > 0 ? QUORUM_UNCONFIRMED : QUORUM_INTERRUPTED;
}

bool quorum_survives_failure(struct quorum_seats seats)
{
    if (seats.n[SEAT_UP] == 0)
        return false;
    seats.n[SEAT_UP]--;
    seats.n[SEAT_AWAY]++;
    return quorum_judge(seats) == QUORUM_KEPT;
}
