/* What the worker answers to each task. */
#include "planner/worker/evaluate/evaluate.h"
#include "planner/worker/evaluate/handlers.h"
#include "planner/worker/plan/planning.h"
#include "proto/canon.h"

/* Copies all that an evaluation may change, so that the next one finds the original. */
static struct model *copy_model(const struct model *original)
{
    struct model *m = xmemdup(original, sizeof *original);
    m->arena = (struct arena){0};
    m->hosts = arena_copy_array(&m->arena, m->hosts, m->n_hosts, 0, sizeof *m->hosts);
    m->vms = arena_copy_array(&m->arena, m->vms, m->n_vms, 0, sizeof *m->vms);
    m->rules = arena_copy_array(&m->arena, m->rules, m->n_rules, 0, sizeof *m->rules);
    m->links = arena_copy_array(&m->arena, m->links, m->n_links, 0, sizeof *m->links);
    return m;
}

static int answer_request(const struct worker_request *req, struct sandbox_clock *clock,
                          json_t **ret, struct err *err)
{
    _cleanup_json_ json_t *doc = NULL;
    _cleanup_(model_freep) struct model *model = NULL;
    struct plan_request request = {.kind = PLAN_KIND_POLICY};
    struct plan_goal goal;
    if (req->task == WORKER_REQUEST &&
        (canon_parse(req->moves, strlen(req->moves), "planning request", &doc, err) < 0 ||
         (!planning_read_goal_request(doc, &goal, &request) &&
          plan_request_parse(doc, &request, err) < 0)))
        return -(int)err->code;
    if (req->model != NULL)
        model = copy_model(req->model);
    else if (model_parse(req->snapshot, req->snapshot_len, &model, err) < 0)
        return -(int)err->code;
    return planning_handle_request(&(struct planning){&request, req, model, clock}, ret, err);
}

static json_t *answer_task(const struct worker_request *req, struct sandbox_clock *clock)
{
    static task_handler *const handlers[] = {
        [WORKER_PLAN] = answer_request, [WORKER_REQUEST] = answer_request,
        [WORKER_CHECK] = policy_trial,  [WORKER_VALIDATE] = policy_validate,
        [WORKER_PLACE] = placement_run, [WORKER_TEST] = testing_run};
    struct err err = {0};
    json_t *answer = NULL;
    if ((size_t)req->task >= ARRAY_SIZE(handlers))
        return NULL;
    task_handler *handler = handlers[req->task];
    if (req->task == WORKER_CHECK && req->moves != NULL && req->snapshot != NULL)
        handler = expression_run;
    return handler(req, clock, &answer, &err) < 0 ? error_answer(&err) : answer;
}

char *worker_answer(const struct worker_request *req, struct sandbox_clock *clock, size_t *ret_len)
{
    _cleanup_json_ json_t *answer = answer_task(req, clock);
    struct err err = {0};
    char *text = NULL;
    if (answer == NULL)
        err_set(&err, ERR_INTERNAL, "the policy worker could not write its response");
    else if (canon_dump(answer, &text, ret_len, &err) == 0)
        return text;
    _cleanup_json_ json_t *failure = error_answer(&err);
    int rc = canon_dump(failure, &text, ret_len, &err);
    REQUIRE(rc == 0);
    return text;
}
