/* peer_answer.h - the answer to an API request that another agent has forwarded to this shell. */
#ifndef SKEIN_AGENT_IO_HTTP_PEER_ANSWER_H
#define SKEIN_AGENT_IO_HTTP_PEER_ANSWER_H

#include <jansson.h>
#include <stdbool.h>

#include "proto/skein.pb-c.h"

typedef bool peer_send(void *arg, const char *host, const Skein__Frame *frame); /* false: no link */

/* Takes body. id is the ID of the request. */
void peer_answer(peer_send *send, void *arg, const char *host, uint64_t id, unsigned status,
                 json_t *body);

#endif
