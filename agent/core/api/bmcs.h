/* bmcs.h - the leader's view of the BMCs: health findings, and GET /v1/bmcs. */
#ifndef SKEIN_AGENT_CORE_API_BMCS_H
#define SKEIN_AGENT_CORE_API_BMCS_H

#include "agent/core/api/api_priv.h"

void api_add_bmc_findings(const struct api_context *c, json_t *health);
json_t *api_show_bmcs(const struct api_context *c);

#endif
