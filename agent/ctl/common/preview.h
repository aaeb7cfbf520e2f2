/* preview.h - asks the leader what it would plan. */
#ifndef SKEIN_AGENT_CTL_COMMON_PREVIEW_H
#define SKEIN_AGENT_CTL_COMMON_PREVIEW_H

#include "agent/ctl/common/cli.h"

/* Returns the outcome (planner/worker/plan/planning_priv.h) of a planning request
 * (planner/core/plan_request.h), with texts that are not escaped for a terminal. Takes request,
 * which is NULL if json_pack() has refused a name.
 *
 * An agent of version 0.3.0 or older has no previews. The same request then runs in a worker on
 * this machine, with the cluster's snapshot and drain policy. So does a request that is too large
 * for the API. */
int preview_ask(const struct cli *cli, json_t *request, json_t **ret, struct err *err);

/* The same for a caller that has the cluster's snapshot, which a local worker then uses. If cli is
 * NULL, no agent is asked, and the drain policy is the shipped one. */
int preview_ask_about(const struct cli *cli, const json_t *snapshot, json_t *request, json_t **ret,
                      struct err *err);

#endif
