/* plan_series.h - the plans of a drain or a restore, which the leader makes one after another. */
#ifndef SKEIN_AGENT_CTL_PLAN_PLAN_SERIES_H
#define SKEIN_AGENT_CTL_PLAN_PLAN_SERIES_H

#include "agent/ctl/common/progress_watch.h"
#include "agent/ctl/plan/self_approval.h"
#include "proto/base/hash.h"

struct plan_series {
    struct self_approval *approval; /* NULL: the plans wait for an approver */
    const char *side;               /* of a migration on which the hosts are: "from" or "to" */
    bool needs_success;             /* a plan that fails ends the wait */

    /* Owned by the series. */
    json_t *ids;        /* of the plans that were seen; may be NULL */
    bool has_succeeded; /* the plan that has ended last */
    char shown[HASH_HEX_SIZE], offered[HASH_HEX_SIZE];
    struct plan_follower *follower; /* of the shown plan */
    struct progress_watch *watch;
};

/* Like progress_watch_wait(), but also approves the work's plans and shows them action by action.
 */
int plan_series_wait(struct plan_series *series, struct progress_watch *watch,
                     struct wait_loop loop, struct err *err);
void plan_series_done(struct plan_series *series);

#endif
