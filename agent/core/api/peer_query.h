/* peer_query.h - the query of a call that one agent forwards to another. Pure.
 *
 * Within an agent, a query is percent-encoded. Agents of 0.7.0 decode nothing: they read
 * ApiCall.query as it is, and any other value from KEY_hex. So a forwarded call carries that form
 * in `query`, and the encoded one in `encoded_query`. */
#ifndef SKEIN_AGENT_CORE_API_PEER_QUERY_H
#define SKEIN_AGENT_CORE_API_PEER_QUERY_H

#include "proto/codec.h"

/* Returns ApiCall.query for a percent-encoded query. The caller frees it. */
char *peer_query_write(const char *encoded);

/* Returns the percent-encoded query of a call from another agent. The caller frees it. */
char *peer_query_read(const Skein__ApiCall *call);

#endif
