/* host_order_check.h - refuses an order about hosts that would endanger the quorum or a VM. Pure.
 *
 * The checks rest on what the leader sees now, so the voters do not repeat them. */
#ifndef SKEIN_AGENT_CORE_API_HOST_ORDER_CHECK_H
#define SKEIN_AGENT_CORE_API_HOST_ORDER_CHECK_H

#include "agent/core/api/api_priv.h"

/* `since` is the request's arrival on the monotonic clock. Fails with ERR_STALE while the leader
 * waits for hosts to answer; the message then applies if they never do. */
int api_check_host_order(const struct api_context *c, const struct admin_command *order, msec since,
                         struct err *err);

/* Returns true if a rolling update has given the host up after its script had begun. */
bool api_host_update_has_failed(const struct state *state, const char *host);

#endif
