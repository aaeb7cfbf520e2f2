/* settling.h - runs policies beside the active ones at a constant load, for skein policy check. */
#ifndef SKEIN_AGENT_CTL_POLICY_SETTLING_H
#define SKEIN_AGENT_CTL_POLICY_SETTLING_H

#include "agent/ctl/policy/backtest.h"

#define SETTLING_HOURS_MIN 8  /* cooldowns double, so a VM needs hours to return three times */
#define SETTLING_HOURS_MAX 24 /* in a longer run, daily schedules would look like a conflict */

struct settling_request {
    const struct backtest_options *policies;
    json_t *snapshot; /* a valid one; its times are changed */
    int hours;
    bool has_at; /* if false, the snapshot's time is followed by the days on which a policy acts */
    msec at;
};

/* *ret is {"settles", "from", "hours", "further_periods": [{"from", "policy"}], "policies": [NAME],
 * "conflicts": [TEXT], "errors": [TEXT], "warnings": [TEXT], "notes": [TEXT], "standbys",
 * "shutdowns", "starts", "moves": [{"minute", "policy", "vm", "from", "to"}], "unmet": [{"policy",
 * "text", "from", "minutes"}]}. */
int settling_run(const struct settling_request *request, json_t **ret, struct err *err);

void settling_print(const json_t *report);

#endif
