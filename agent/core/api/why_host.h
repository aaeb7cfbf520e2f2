/* why_host.h - why a host is in its state, and why a running host is not in standby. Pure.
 * docs/reference/previews.md lists the codes. */
#ifndef SKEIN_AGENT_CORE_API_WHY_HOST_H
#define SKEIN_AGENT_CORE_API_WHY_HOST_H

#include "agent/core/api/api_priv.h"

/* Adds "reasons" and "command" (reasons.h) to the answer. `status` is the leader's. */
int why_host_explain(const struct api_context *c, const json_t *status, const char *name,
                     json_t *answer, struct err *err);

#endif
