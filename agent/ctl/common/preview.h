/* preview.h - previews the plan that the leader would make for a request, without running it. */
#ifndef SKEIN_AGENT_CTL_COMMON_PREVIEW_H
#define SKEIN_AGENT_CTL_COMMON_PREVIEW_H

#include "agent/ctl/common/cli.h"

/* Returns the result (planner/worker/plan/planning_priv.h) of a planning request
 * (planner/core/plan_request.h). Its texts are not escaped for a terminal. Takes ownership of
 * `request`. A NULL request, from a failed json_pack(), is reported as an invalid name. */
int preview_fetch_plan(const struct cli *cli, json_t *request, json_t **ret, struct err *err);

#endif
