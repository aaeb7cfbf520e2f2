/* saving.h - estimates how many hosts of the cluster could be in standby. */
#ifndef SKEIN_AGENT_CTL_COMMON_SAVING_H
#define SKEIN_AGENT_CTL_COMMON_SAVING_H

#include "agent/ctl/common/cli.h"
#include "planner/core/no_saving.h"
#include "planner/core/standby_bound.h"

/* Returns the cluster's current snapshot, or NULL if the agent does not provide one. */
struct model *standby_fetch_cluster_snapshot(const struct cli *cli);

/* Returns how the snapshot's policies prevent all saving, or else NULL. The caller frees it. */
char *standby_explain_policy_veto(json_t *snapshot);

#endif
