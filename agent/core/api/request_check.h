/* request_check.h - checks a request for a migration, a start, a power action or a standing order
 * against the whole fleet. Only the leader has that view. */
#ifndef SKEIN_AGENT_CORE_API_REQUEST_CHECK_H
#define SKEIN_AGENT_CORE_API_REQUEST_CHECK_H

#include "agent/core/api/api_priv.h"

int api_check_request(const struct api_context *c, const struct gate_vote *vote, struct err *err);

#endif
