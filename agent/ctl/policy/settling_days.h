/* settling_days.h - what a policy has not done in a simulation, and a day on which it would. */
#ifndef SKEIN_AGENT_CTL_POLICY_SETTLING_DAYS_H
#define SKEIN_AGENT_CTL_POLICY_SETTLING_DAYS_H

#include "agent/ctl/policy/backtest.h"

/* Evaluates the policy on the snapshot at times of the year after `from`. Returns the first time at
 * which it does something that is not in b->effects, or 0. */
msec settling_find_active_time(const struct backtest *b, const struct backtest_policy *p,
                               const char *snapshot, size_t len, msec from);

/* Appends a warning for each hook and each request of the policy that has had no effect. */
void settling_warn_of_idle_parts(const struct backtest *b, const struct backtest_policy *p,
                                 json_t *warnings);

#endif
