/* preview.h - asks the leader what it would plan. */
#ifndef SKEIN_AGENT_CTL_COMMON_PREVIEW_H
#define SKEIN_AGENT_CTL_COMMON_PREVIEW_H

#include "agent/ctl/common/cli.h"

/* Returns the outcome (planner/worker/plan/planning_priv.h) of a planning request
 * (planner/core/plan_request.h), with texts that are not escaped for a terminal. Takes ownership of
 * request, which is NULL if json_pack() failed on a name.
 *
 * An agent of version 0.3.0 or older has no previews. The same request then runs in a worker on
 * this machine, with the cluster's snapshot and drain policy. A request that is too large for the
 * API also runs locally. */
int preview_fetch(const struct cli *cli, json_t *request, json_t **ret, struct err *err);

/* The same, but a local worker uses the given snapshot. If cli is NULL, no agent is contacted and
 * the shipped drain policy is used. */
int preview_with_snapshot(const struct cli *cli, const json_t *snapshot, json_t *request,
                          json_t **ret, struct err *err);

#endif
