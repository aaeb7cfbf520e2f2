/* settling.h - runs policies beside the active ones at a constant load, for skein policy check. */
#ifndef SKEIN_AGENT_CTL_POLICY_SETTLING_H
#define SKEIN_AGENT_CTL_POLICY_SETTLING_H

#include "agent/ctl/policy/backtest.h"

#define SETTLING_HOURS_MIN 8  /* cooldowns double, so a VM needs hours to return three times */
#define SETTLING_HOURS_MAX 24 /* in a longer run, daily schedules would look like a conflict */

/* Runs the policies and parameters in `given`, on the snapshot file or, if that is NULL, on
 * the running cluster. *ret is {"settles", "hours", "policies": [NAME], "conflicts": [TEXT],
 * "errors": [TEXT], "warnings": [TEXT], "notes": [TEXT], "standbys",
 * "moves": [{"minute", "policy", "vm", "from", "to"}]}. */
int settling_run(const struct cli *cli, const struct backtest_options *given,
                 const char *snapshot_path, int hours, json_t **ret, struct err *err);

void settling_print(const json_t *report);

#endif
