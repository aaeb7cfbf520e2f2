/* bmc_turns.h - decides which host may log in to a BMC for a routine check. Pure.
 *
 * Firmware commonly locks an account after five refused logins, and about as many hosts store each
 * record. The leader therefore gives one host at a time its turn, and none after a refusal:
 *
 *   refusals since the last success    who may log in
 *   none                               one host in each round, and the BMC's own host for sensors
 *   fewer than BMC_REFUSALS_MAX        one host, BMC_REFUSED_PAUSE_MS after the last refusal
 *   BMC_REFUSALS_MAX or more           nobody, until the record is stored again
 *
 * bmc_state.h says which refusals count. Wake-ups, fencing and users' commands need no turn. */
#ifndef SKEIN_AGENT_CORE_FLEET_BMC_TURNS_H
#define SKEIN_AGENT_CORE_FLEET_BMC_TURNS_H

#include "agent/core/fleet/bmc_state.h"

/* A check ends, and its result reaches the leader, within one round. */
#define BMC_ROUND_MS 10000
/* A host's turns outlive a change of the leader. */
#define BMC_TURNS_VALID_MS 60000

/* On the leader: calls give() for each host that gets a turn or must pause, and borrows it the
 * message. In the middle of a round, only the first check of a new record gets a turn. */
typedef void bmc_turns_give(void *arg, const char *host, const Skein__BmcTurns *turns);
void bmc_turns_assign(const struct view *view, msec wall, bool is_new_round, bmc_turns_give *give,
                      void *arg);

#endif
