/* handover.h - carries requests across a change of the leader. Pure.
 *
 * The agent to which the client is connected repeats the request, for at most API_ELECTION_MS after
 * its arrival. Work that loses the leadership therefore only has to fail with ERR_NOT_LEADER, which
 * means that the request had no effect. */
#ifndef SKEIN_AGENT_CORE_API_HANDOVER_H
#define SKEIN_AGENT_CORE_API_HANDOVER_H

#include "agent/core/api/api_priv.h"

#define API_ELECTION_MS 5000 /* how long a request waits for a leader */

/* The leader keeps a copy of its own client's POST request, which it may have to hand on later. */
void api_keep_request(struct api_context *c, const struct caller *caller,
                      const Skein__ApiCall *call);
/* Drops that copy, because the request is answered. `api` may be NULL. */
void api_drop_request(struct api *api, const struct caller *caller);
/* Drops the copies that can no longer be repeated at this monotonic time. */
void api_expire_requests(struct api *api, msec now);

/* Returns true if the error is ERR_NOT_LEADER, and the next leader gets the request instead. */
bool api_pass_to_next_leader(struct api_context *c, const struct caller *caller,
                             const struct err *err);

/* Returns true for API_ELECTION_MS after this agent has seen the leader change. */
bool api_is_changing_leader(const struct api_context *c);
/* Returns true during the first seconds of this leader's term, while it lacks some hosts' VMs. */
bool api_awaits_reports(const struct api_context *c);

#endif
