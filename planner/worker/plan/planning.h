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

struct planning {
    const struct plan_request *request;
    /* The policy, the seed, the time and the limits. Its snapshot is not read. */
    const struct worker_request *task;
    const struct model *model;   /* is not changed */
    struct sandbox_clock *clock; /* NULL outside a worker process */
};

/* *ret is a new reference to an object with the members of struct worker_result. "body" is the plan
 * if there is one to store. For every kind but "policy", "notes" is the outcome, which
 * planning_priv.h describes. */
int planning_run(const struct planning *p, json_t **ret, struct err *err);

/* Runs the request in this process, with the shipped policy of this name. The snapshot's guards are
 * not trusted, and are left out. The limits grow with snapshot_len. */
int planning_run_shipped(const struct plan_request *request, const char *policy,
                         const struct model *m, size_t snapshot_len, json_t **ret, struct err *err);

#endif
