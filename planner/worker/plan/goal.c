/* goal.c - makes a plan for a built-in planner goal, without a policy. */
#include "planner/worker/plan/planning_priv.h"

/* Prepares a failed host for the search, by treating its crashed VMs as VMs that must leave. */
static void assume_restart(struct model *m, struct model_host *h)
{
    h->state = HOST_MAINTENANCE; /* the planner does not take VMs from an offline host */
    for (int k = 0; k < h->n_vms; k++)
        if (m->vms[h->vms[k]].state == VM_CRASHED)
            m->vms[h->vms[k]].state = VM_RUNNING;
}

int planning_handle_goal_request(const struct planning *p, json_t **ret, struct err *err)
{
    const struct plan_request *request = p->request;
    enum planner_mode mode = request->goal->mode;
    _cleanup_(model_freep) struct model *m = planning_copy_model(p->model);
    _cleanup_(planner_result_freep) struct planner_result *result = NULL;
    int n = (int)json_array_size(request->hosts);
    _cleanup_(freep) int *sources = xcalloc((size_t)n + 1, sizeof *sources);
    for (int i = 0; i < n; i++) {
        if (planning_find_host(m, json_array_get(request->hosts, (size_t)i), &sources[i], err) < 0)
            return -(int)err->code;
        if (mode == PLANNER_RESTART)
            assume_restart(m, &m->hosts[sources[i]]);
    }
    const struct planner_problem problem = {
        .model = m,
        .mode = mode,
        .now = planning_get_time(p),
        .sources = n > 0 ? sources : NULL,
        .n_sources = n,
        .override_holds = mode == PLANNER_DRAIN || mode == PLANNER_RESTART,
        .copy_storage = request->copy_storage && mode != PLANNER_RESTART,
        .power = request->goal->power,
        .alternatives = true,
        .max_moves = request->goal->max_moves,
        .busiest_first = mode == PLANNER_BALANCE && request->goal->max_moves > 0,
        .deadline_ms = request->goal->deadline,
        .n_plus = request->goal->n_plus,
        .seed = planning_get_random_seed(p)};
    if (planner_run(&problem, &result, err) < 0)
        return -(int)err->code;
    return planning_make_result_with_plan(p, m, result, ret, err);
}
