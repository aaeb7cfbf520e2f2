/* estimate_parts.h - what the files of the estimator share. */
#ifndef SKEIN_AGENT_CTL_POLICY_ESTIMATE_PARTS_H
#define SKEIN_AGENT_CTL_POLICY_ESTIMATE_PARTS_H

#include "agent/ctl/policy/backtest.h"
#include "agent/ctl/policy/estimate.h"

#define ESTIMATE_HOUR_MS ((msec)3600000)
#define ESTIMATE_DAY_MS (24 * ESTIMATE_HOUR_MS)
#define ESTIMATE_MOVES_MAX 1000 /* the limit of the policy's parameter max_moves */

/* Begins as {.request = ...}. */
struct estimator {
    const struct estimate_request *request;
    struct backtest_options options;
    struct backtest backtest;
    /* With the default policies: balance, which saves nothing and is asked only about shortages. */
    struct backtest_policy *balancer;
    struct window night;      /* in local time */
    bool packs_only_at_night; /* the usual policies run, and `night` is their only window */
    const char *zone;
    struct replay *replay;
};

/* max_moves applies unless the user has set it; 0 keeps the policy's default. */
int estimator_load(struct estimator *e, int max_moves, struct err *err);
int estimator_start(struct estimator *e, const struct trace *t, struct err *err);
void estimator_done(struct estimator *e);

/* Evaluates one policy, or all except the balancer. Returns 1 if a plan has begun. */
int estimator_ask(struct estimator *e, struct backtest_policy *p, struct err *err);
int estimator_ask_all(struct estimator *e, struct err *err);

msec estimator_to_local_time(const struct estimator *e, msec at);
bool estimator_is_night(const struct estimator *e, msec at);
json_t *estimator_describe_night(const struct estimator *e); /* "22:00 to 05:30 (UTC)" */

/* Runs the replay to its end (estimate_pace.c). */
int estimator_run(struct estimator *e, const struct trace *t, struct err *err);

#endif
