/* survey_policy.h - the parts of a survey that come from policies, so that a survey advises what a
 * running cluster would do. Each returns a new reference that includes
 *   {"moves": [{"vm", "uuid", "from", "to", "reason", "step", "ms"}], "ms", "name", "reason",
 *    "after": [{"host", "used_cores", "memory_mib"}]}. */
#ifndef SKEIN_AGENT_CTL_SURVEY_SURVEY_POLICY_H
#define SKEIN_AGENT_CTL_SURVEY_SURVEY_POLICY_H

#include <jansson.h>

#include "agent/ctl/policy/estimate.h"
#include "planner/core/constraints/problem.h"
#include "planner/core/plan_request.h"

/* A snapshot as text, and parsed. */
struct survey_input {
    const char *text;
    size_t len;
    struct model *model;
};

/* The plan of the policy in this file. */
int survey_policy(const char *path, const struct survey_input *in, json_t **ret, struct err *err);

/* The plan of the shipped policy balance. */
int survey_balance(const struct survey_input *in, json_t **ret, struct err *err);

/* The moves and the result of estimate_night(), plus "voters" (a count), "bound" (standby_bound.h),
 * "host_hours" and "wake_ups". Applies the installation to the model. */
int survey_night(const struct survey_input *in, const struct installation *installation,
                 const struct estimate_request *request, json_t **ret, struct err *err);

/* Makes a plan with the shipped policy maintenance_drain, as the callback advice_hooks.plan. */
int survey_make_drain_plan(const struct model *m, const struct plan_request *request, json_t **ret,
                           struct err *err);

#endif
