/* kept_awake.h - c:wake() as a standing wish. Inside the worker only.
 *
 * An optimising plan puts no host into standby that an active policy asks to wake, either now or in
 * the cluster as it would be after the plan. The second question covers the policies that name only
 * the hosts in standby, or that need just one host of a group.
 *
 * Such a host counts as one that may not enter standby: for the hooks, the search and the choice of
 * the spare voter. If a wish shows only after a search, the evaluation therefore begins again. */
#ifndef SKEIN_PLANNER_WORKER_EVALUATE_KEPT_AWAKE_H
#define SKEIN_PLANNER_WORKER_EVALUATE_KEPT_AWAKE_H

#include "planner/worker/evaluate/evaluate.h"

/* Lasts for all attempts at one evaluation, as does e->kept_awake. Begins as {0}. */
struct kept_awake {
    const struct model_host *unmarked; /* this attempt's hosts before the wishes were applied */
    int n_attempts;
    bool must_repeat; /* this attempt did not know of a wish, so its result is void */
};

/* Lists the hosts in e->kept_awake, and marks them in e->model. Call it before the first hook. */
void kept_awake_begin(struct evaluation *e, struct kept_awake *k);

/* Sets k->must_repeat if e->result goes against a wish. Otherwise adds the refusals to it. */
int kept_awake_check_result(struct evaluation *e, struct kept_awake *k, struct err *err);

/* Adds the refusals to the result of a consolidating policy whose trigger has declined. */
void kept_awake_explain_no_trigger(struct evaluation *e, const struct kept_awake *k);

#endif
