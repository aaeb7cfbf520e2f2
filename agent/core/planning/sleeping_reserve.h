/* sleeping_reserve.h - whether a host in standby would return after any single failure. Pure.
 *
 * These are the leader's facts for planner/core/constraints/sleeping_reserve.h. */
#ifndef SKEIN_AGENT_CORE_PLANNING_SLEEPING_RESERVE_H
#define SKEIN_AGENT_CORE_PLANNING_SLEEPING_RESERVE_H

#include "agent/core/planning/departure.h"

/* Fails unless `waker` stays up and can wake `host`. Returns ERR_STALE while its first check of the
 * BMC is running. */
int sleeping_reserve_check_waker(const struct departures *d, const char *waker, const char *host,
                                 struct err *err);

/* Sets "reserve_obstacle" and "stores_bmcs" of the fleet's hosts. */
void sleeping_reserve_mark_fleet(const struct step *s, const struct view *view,
                                 const struct state *state, struct fleet_model *fleet);

#endif
