/* month_gather.h - what is known of a month, from the agent and from folders; and keeping it.
 *
 * The data comes from the cluster's archive. Months before the archive began come from recorded
 * snapshots and a directory: YYYY-MM/PLAN.json, the report of a plan that has ended, and
 * YYYY-MM/hosts.jsonl, a line {"at", "hosts"} for each reading. */
#ifndef SKEIN_AGENT_CTL_REPORT_MONTH_GATHER_H
#define SKEIN_AGENT_CTL_REPORT_MONTH_GATHER_H

#include "agent/ctl/common/cli.h"
#include "agent/ctl/report/month.h"

struct month_folders {
    const char *kept;            /* NULL: none */
    const char *const *recorded; /* ended by NULL */
    /* A default directory counts only for the time before the archive, so that the report is the
     * same on every machine. */
    bool kept_is_default, recorded_is_default;
};

/* What month_plans.h and month_hosts.h make of it, and forgotten_before: the time of the oldest
 * plan that is known, where older ones of this month may be forgotten; else null. What is damaged
 * in the folders is said on stderr and left out. */
int month_gather(const struct cli *cli, const struct month *month,
                 const struct month_folders *folders, msec now, json_t **ret, struct err *err);

/* Adds to the folder a reading of now, and the plans that have ended or changed since. */
int month_keep(const struct cli *cli, const char *folder, msec now, struct err *err);

#endif
