/* evaluate/states.c - the filter, and those of guards, asked about each move of a plan in the state
 * in which it will happen. What they refuse there is kept from the next search. */
#include "planner/worker/evaluate/evaluate_priv.h"
#include "planner/worker/evaluate/guard.h"

/* Questions about pairs beside those of the plan in one round, where a move was refused. */
#define OTHERS_MAX 5000

/* Make the view after these moves. Which view that is, or negative. */
static int project(struct evaluation *e, const struct planner_move *moves, int n, struct err *err)
{
    if (n == 0)
        return API_SNAPSHOT;
    int rc = api_project(e->api, moves, n, err);
    if (rc == 0)
        rc = guards_project(e->guards, moves, n, err);
    return rc < 0 ? rc : API_PROJECTED;
}

/* Make the view in which step `step` moves `vm`: earlier steps done, the others of its step
 * arrived; not those that were refused meanwhile. Which view that is, or negative. */
static int view_for(struct evaluation *e, int step, int vm, struct err *err)
{
    const struct planner_result *r = e->result;
    _cleanup_(freep) struct planner_move *moves = xcalloc((size_t)r->n_actions, sizeof *moves);
    int n = 0;
    for (const struct planner_action *a = r->actions; a < r->actions + r->n_actions; a++)
        if (is_move(a) && (a->step < step || (a->step == step && a->vm != vm)) &&
            evaluation_refused(e, a->vm, a->to) == NULL)
            moves[n++] = (struct planner_move){a->vm, a->to};
    return project(e, moves, n, err);
}

/* Does the filter, or a guard, refuse the pair in the projected view? Then p says why. */
static bool is_refused(struct evaluation *e, struct pair *p)
{
    hook_judge(&e->hooks, API_PROJECTED, p->vm, p->host, JUDGE_FILTER, &p->verdict);
    if (!p->verdict.reject && !guards_refuse(e->guards, API_PROJECTED, p->vm, p->host, &p->verdict))
        return false;
    sandbox_text(p->verdict.message, sizeof p->verdict.message,
                 "%.200s, with the plan's other moves", p->verdict.message);
    return true;
}

/* A pair that is not in the plan, so that the next search need not find out by itself. One that is
 * refused in the snapshot already keeps that reason. */
static void ask_beside(struct evaluation *e, int vm, int host, int *left)
{
    struct pair p = {.vm = vm, .host = host};
    struct planner_verdict before = {0};
    if (*left <= 0 || host == e->model->vms[vm].host || evaluation_refused(e, vm, host) != NULL ||
        !evaluation_vm_is_compatible_with_host(e, vm, host))
        return;
    (*left)--;
    if (!is_refused(e, &p))
        return;
    (*left)--;
    hook_judge(&e->hooks, API_SNAPSHOT, vm, host, JUDGE_FILTER, &before);
    if (!before.reject)
        evaluation_refuse(e, &p);
}

/* A host that refused one VM beside those that it takes may refuse others. */
static int ask_other_vms(struct evaluation *e, int host, int *left, struct err *err)
{
    const struct planner_result *r = e->result;
    _cleanup_(freep) struct planner_move *moves = xcalloc((size_t)r->n_actions, sizeof *moves);
    _cleanup_(freep) bool *taken = xcalloc((size_t)e->model->n_vms, sizeof *taken);
    int n = 0;
    for (const struct planner_action *a = r->actions; a < r->actions + r->n_actions; a++)
        if (is_move(a) && a->to == host && evaluation_refused(e, a->vm, host) == NULL) {
            moves[n++] = (struct planner_move){a->vm, host};
            taken[a->vm] = true;
        }
    int view = project(e, moves, n, err);
    for (int v = 0; view == API_PROJECTED && v < e->model->n_vms; v++)
        if (e->candidate[v] && !taken[v])
            ask_beside(e, v, host, left);
    return MIN(view, 0);
}

/* Ask the filter about a move in the state in which it will happen. 1: it is refused there. */
static int ask_in_its_state(struct evaluation *e, const struct planner_action *a, int *others,
                            struct err *err)
{
    int view = is_move(a) ? view_for(e, a->step, a->vm, err) : API_SNAPSHOT;
    if (view < 0 || view == API_SNAPSHOT) /* asked already, in this very state */
        return MIN(view, 0);
    struct pair p = {.vm = a->vm, .host = a->to};
    if (!is_refused(e, &p))
        return 0;
    evaluation_refuse(e, &p);
    for (int h = 0; h < e->model->n_hosts; h++) /* the reason may hold for its whole rack */
        ask_beside(e, a->vm, h, others);
    return 1;
}

/* Step by step, and the last move of a step first: of moves that exclude each other the first one
 * stays. */
int evaluation_ask_states(struct evaluation *e, struct err *err)
{
    const struct planner_result *r = e->result;
    _cleanup_(freep) bool *refuses = xcalloc((size_t)e->model->n_hosts, sizeof *refuses);
    int refused = 0, others = OTHERS_MAX;
    for (int first = 0, end = 0; first < r->n_actions; first = end) {
        while (end < r->n_actions && r->actions[end].step == r->actions[first].step)
            end++;
        for (int i = end - 1; i >= first; i--) {
            int rc = ask_in_its_state(e, &r->actions[i], &others, err);
            if (rc < 0)
                return rc;
            refused += rc;
            refuses[r->actions[i].to] |= rc > 0;
        }
    }
    for (int h = 0; h < e->model->n_hosts && others > 0; h++) {
        int rc = refuses[h] ? ask_other_vms(e, h, &others, err) : 0;
        if (rc < 0)
            return rc;
    }
    return refused;
}
