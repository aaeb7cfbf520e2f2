/* planning.h - the entry point that handles planning requests (planner/core/plan_request.h). */
#ifndef SKEIN_PLANNER_WORKER_PLAN_PLANNING_H
#define SKEIN_PLANNER_WORKER_PLAN_PLANNING_H

#include "planner/core/constraints/problem.h"
#include "planner/core/model/model.h"
#include "planner/core/plan_request.h"
#include "planner/worker/evaluate/task.h"

struct plan_goal {
    enum planner_mode mode;
    bool power;     /* hosts may wake and enter standby */
    int max_moves;  /* 0: no limit */
    msec deadline;  /* 0: none */
    int64_t n_plus; /* QUANTITY_UNKNOWN: as in the snapshot */
};

/* The API accepts no request of the kind PLAN_KIND_GOAL, so such a request has its own form on the
 * way to a worker. The reader returns false for any other request, and *ret borrows doc and goal.
 */
char *planning_write_goal_request(const struct plan_request *request);
bool planning_read_goal_request(const json_t *doc, struct plan_goal *goal,
                                struct plan_request *ret);

struct planning {
    const struct plan_request *request;
    /* Provides the policy, the seed, the time and the limits. task->snapshot is not used. */
    const struct worker_request *task;
    const struct model *model;   /* read-only */
    struct sandbox_clock *clock; /* NULL outside a worker process */
};

/* Handles the request. *ret is a new object like struct worker_result. "body" is the plan to store,
 * if any. Except for the kind "policy", "notes" is the outcome (see planning_priv.h). */
int planning_handle_request(const struct planning *p, json_t **ret, struct err *err);

/* Runs the request in this process, with the named shipped policy. The snapshot's guards are
 * untrusted code, and are not run. The resource limits are scaled by snapshot_len. */
int planning_handle_with_builtin_policy(const struct plan_request *request, const char *policy,
                                        const struct model *m, size_t snapshot_len, json_t **ret,
                                        struct err *err);

#endif
