/* proposal_json.h - a proposal as the response of POST /v1/power/preview. Pure. */
#ifndef SKEIN_AGENT_CORE_SAVING_PROPOSAL_JSON_H
#define SKEIN_AGENT_CORE_SAVING_PROPOSAL_JSON_H

#include "agent/core/saving/proposal.h"

/* Returns a new reference, which docs/openapi.json describes. */
json_t *saving_proposal_to_json(const struct saving_proposal *p);

#endif
