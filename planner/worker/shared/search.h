/* search.h - runs the planner under the hooks of all active policies. Inside the worker only.
 *
 * Every move of the result obeys allow and limits, given the moves before it, or else names the
 * policies that it overrides in planner_action.overrides. */
#ifndef SKEIN_PLANNER_WORKER_SHARED_SEARCH_H
#define SKEIN_PLANNER_WORKER_SHARED_SEARCH_H

#include "planner/worker/shared/shared.h"

enum shared_authority {
    SHARED_OBEY,        /* no move goes against a policy */
    SHARED_LAST_RESORT, /* a VM may go against the policies if it could not move otherwise */
    SHARED_ONLY_NAME,   /* a user has chosen the destinations */
};

struct shared_terms {
    enum shared_authority authority;
    bool is_optional; /* the VMs need not move, so none moves to a less preferred host */
};

/* Like planner_run(). The problem's model may differ from that of s in placement and host states.
 */
int shared_search(struct shared *s, const struct planner_problem *p, struct shared_terms terms,
                  struct planner_result **ret, struct err *err);

/* shared_search() with SHARED_LAST_RESORT, as a callback for the planner's core. */
int shared_search_urgently(void *shared, const struct planner_problem *problem,
                           struct planner_result **ret, struct err *err);

#endif
