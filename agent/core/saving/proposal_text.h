/* proposal_text.h - the sentences about a proposal, which every client displays. Pure.
 *
 * Each function returns a new list of {"code", "message", "details": [TEXT]}. */
#ifndef SKEIN_AGENT_CORE_SAVING_PROPOSAL_TEXT_H
#define SKEIN_AGENT_CORE_SAVING_PROPOSAL_TEXT_H

#include "agent/core/saving/proposal.h"

json_t *saving_list_changes(const struct saving_proposal *p);
/* A note that offers a larger saving has the "request" members that accept the offer. */
json_t *saving_list_notes(const struct saving_proposal *p);

#endif
