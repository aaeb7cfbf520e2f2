/* replay_list.h - remembers each applied command until it expires, so that none is applied twice.
 * Pure; internal to the replicated state.
 *
 * With large tables (capacity.h), each signer has a quota, so that one script cannot lock out other
 * users. Beyond the quota, a signer has a reserve for each type of urgent command
 * (plan/shared_limits.h). */
#ifndef SKEIN_AGENT_CORE_STATE_REPLAY_LIST_H
#define SKEIN_AGENT_CORE_STATE_REPLAY_LIST_H

#include "agent/core/state/state.h"

#define REPLAY_SIGNER_MAX 8192  /* enough to upload the largest backup twice */
#define REPLAY_RESERVE_MAX 1024 /* for one signer and one type */

/* These functions use the time of the entry that is being applied. */
void replay_list_expire(struct state *st);
bool replay_list_contains(const struct state *st, const struct trust_command *c);
int replay_list_check_space(const struct state *st, const struct trust_command *c, struct err *err);
void replay_list_add(struct state *st, const struct trust_command *c);

struct replay_usage {
    size_t all, of_busiest;
    const char *busiest_signer; /* borrowed from the state; "" if there is none */
};

struct replay_usage replay_list_usage(const struct state *st, msec wall);

#endif
