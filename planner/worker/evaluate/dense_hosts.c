#include "planner/worker/evaluate/dense_hosts.h"

#include "planner/worker/evaluate/evaluate_priv.h"
#include "proto/canon.h"

/* A lower limit on moves is a wish to move few VMs, and not the size of a part. */
#define PART_MOVES_MIN 10
#define PART_MOVES_MAX 200 /* such a plan fits into a log entry, also with long names */
#define DENSE_MOVES 20     /* more migrations from one host take too long one after another */

/* Returns the lower of the policy's limit for one plan and an hourly limit. */
static int64_t limit_moves(const struct evaluation *e, int64_t hourly)
{
    return e->objective.max_moves > 0 ? MIN(e->objective.max_moves, hourly) : hourly;
}

static int64_t count_vms_of_densest_source(const struct evaluation *e)
{
    int64_t most = 0;
    for (int i = 0; i < e->n_sources; i++)
        if (e->objective.awake == NULL || !e->objective.awake[e->sources[i]])
            most = MAX(most, e->result->before[e->sources[i]].vms);
    return most;
}

/* A replay gives the recorded effort to every search of the evaluation. */
static void keep_effort(struct planner_result *result, const struct planner_result *earlier)
{
    result->effort = MAX(result->effort, earlier->effort);
    planner_result_reject_trial(result, earlier);
}

int dense_hosts_plan_whole_job(struct evaluation *e, struct err *err)
{
    if (e->objective.goal != PLANNER_CONSOLIDATE || e->result->n_actions > 0 ||
        !e->result->limited || e->none_moves)
        return 0;
    const struct allowance allowance = e->allowance;
    int64_t max_moves = e->objective.max_moves, needed = count_vms_of_densest_source(e);
    if (limit_moves(e, allowance.left) < PART_MOVES_MIN ||
        needed <= limit_moves(e, allowance.left == INT64_MAX ? INT64_MAX : allowance.most))
        return 0;

    _cleanup_(planner_result_freep) struct planner_result *earlier = TAKE_PTR(e->result);
    e->objective.max_moves = needed;
    e->allowance.left = INT64_MAX;
    int rc = evaluation_search(e, err);
    e->objective.max_moves = max_moves;
    e->allowance = allowance;
    if (rc < 0)
        return rc;
    if (!evaluation_is_worth(e))
        return evaluation_propose_nothing(e, "emptying a host would not be worth its moves", err);
    keep_effort(e->result, earlier);
    return 0;
}

/* Returns the host that loses the most VMs. */
static int find_main_source(const struct evaluation *e, int64_t *ret_leaving)
{
    int host = 0;
    *ret_leaving = 0;
    for (int h = 0; h < e->model->n_hosts; h++) {
        int64_t leaving = e->result->before[h].vms - e->result->after[h].vms;
        if (leaving > *ret_leaving) {
            host = h;
            *ret_leaving = leaving;
        }
    }
    return host;
}

/* Sets e->result to a plan with these moves. Returns 1 if the policy accepts it. */
static int plan_moves(struct evaluation *e, const struct planner_move *moves, int n,
                      struct err *err)
{
    struct planner_problem problem;
    evaluation_problem(e, &problem);
    problem.mode = PLANNER_MOVES;
    problem.packed = true;
    problem.moves = moves;
    problem.n_moves = n;
    problem.deadline_ms = 0; /* the whole job meets it, and a deadline would prevent concurrency */
    return evaluation_search_once(e, &problem, err);
}

int dense_hosts_keep_first_part(struct evaluation *e, struct err *err)
{
    if (e->objective.goal != PLANNER_CONSOLIDATE || e->result->n_actions == 0)
        return 0;
    _cleanup_(freep) struct planner_move *moves =
        xcalloc((size_t)e->result->n_actions, sizeof *moves);
    int n = 0;
    for (int i = 0; i < e->result->n_actions; i++) {
        const struct planner_action *action = &e->result->actions[i];
        if (is_move(action) && !action->parking)
            moves[n++] = (struct planner_move){action->vm, action->to};
    }
    int64_t leaving, limit = limit_moves(e, e->allowance.left);
    int source = find_main_source(e, &leaving);
    if (leaving > DENSE_MOVES)
        limit = MIN(limit, (int64_t)PART_MOVES_MAX);
    bool is_cut = n > limit && limit >= PART_MOVES_MIN;
    if (!is_cut && (leaving <= DENSE_MOVES || e->model->limits.drain_concurrency <= 0))
        return 0;

    _cleanup_(planner_result_freep) struct planner_result *whole = TAKE_PTR(e->result);
    _cleanup_json_ json_t *approvals = json_deep_copy(e->approvals);
    int accepted = plan_moves(e, moves, is_cut ? (int)limit : n, err);
    if (accepted < 0)
        return accepted;
    if (!is_cut && (accepted == 0 || e->result->n_actions != whole->n_actions)) {
        planner_result_free(e->result); /* the serial plan achieves more */
        e->result = TAKE_PTR(whole);
        json_array_clear(e->approvals);
        json_array_extend(e->approvals, approvals);
        return 0;
    }
    if (accepted == 0)
        return evaluation_propose_nothing(e, "the policy rejects the first part of its plan", err);
    keep_effort(e->result, whole);
    if (is_cut)
        sandbox_text(e->reason, sizeof e->reason,
                     "%.120s; the first %d of %d migrations that empty %s", e->reason, (int)limit,
                     n, e->model->hosts[source].name);
    return 0;
}
