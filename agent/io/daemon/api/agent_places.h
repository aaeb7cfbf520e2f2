/* agent_places.h - GET /v1/vms/UUID/places: where else could a VM run? The core answers with the
 * snapshot, a thread judges each host by it, and the client gets that. */
#ifndef SKEIN_AGENT_IO_DAEMON_API_AGENT_PLACES_H
#define SKEIN_AGENT_IO_DAEMON_API_AGENT_PLACES_H

#include "agent/io/http/http.h"

struct agent_places; /* opaque; belongs to the loop thread */

struct agent;

struct agent_places *places_open(struct agent *agent);
/* Before http closes. The loop has to run on, to close a handle. */
void places_close(struct agent_places *p); /* NULL is fine */

/* True when the call is one of these; it is then answered, now or later. */
bool places_call(struct agent_places *p, uint64_t token, const Skein__ApiCall *call);
/* Is that the answer to one of them? Then it is worked on. */
bool places_answered(struct agent_places *p, uint64_t token, unsigned status, const void *data,
                     size_t len);

#endif
