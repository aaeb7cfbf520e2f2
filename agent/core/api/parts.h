/* parts.h - api_send_text() in two steps, so that a task can do the compression. */
#ifndef SKEIN_AGENT_CORE_API_PARTS_H
#define SKEIN_AGENT_CORE_API_PARTS_H

#include "agent/core/api/api_priv.h"

/* Fills the empty buffer *ret. Returns ERR_LIMIT if the response is too large for the caller. */
int api_pack_response(const struct step *s, const struct caller *to, const char *text, size_t len,
                      struct buf *ret, struct err *err);
void api_send_packed(struct step *s, const struct caller *to, unsigned status,
                     const struct buf *packed);

#endif
