/* survey_policy.h - the parts of a survey that come from policies, so that a survey advises what a
 * running cluster would do. Each returns a new reference that includes
 *   {"moves": [{"vm", "uuid", "from", "to", "reason", "step", "ms"}], "ms", "name", "reason",
 *    "after": [{"host", "used_cores", "memory_mib"}]}. */
#ifndef SKEIN_AGENT_CTL_SURVEY_SURVEY_POLICY_H
#define SKEIN_AGENT_CTL_SURVEY_SURVEY_POLICY_H

#include <jansson.h>

#include "planner/core/constraints/problem.h"
#include "planner/core/plan_request.h"

/* Of a host whose power curve is not known. The survey says if it uses this. */
#define SURVEY_NIGHT_HOURS 8
#define SURVEY_IDLE_WATTS 120
/* This many hosts are assumed to become voters if the snapshot names none. */
#define SURVEY_VOTERS 3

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

/* Estimates one night's saving. Returns the shipped consolidation policy's plan, plus "hosts"
 * (those entering standby), "watts", "assumed" (true if SURVEY_IDLE_WATTS was used), "voters" (a
 * count), "bound" (standby_bound.h), "host_hours", "kwh" and "wake_ups". Typical values are assumed
 * where the model does not say which hosts are voters or can enter standby. */
int survey_night(const struct survey_input *in, json_t **ret, struct err *err);

/* Makes a plan with the shipped policy maintenance_drain, as the callback advice_hooks.plan. */
int survey_make_drain_plan(const struct model *m, const struct plan_request *request, json_t **ret,
                           struct err *err);

#endif
