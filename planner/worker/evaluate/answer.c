/* What the worker answers to each task. */
#include "planner/worker/evaluate/evaluate.h"
#include "planner/worker/evaluate/placement.h"
#include "planner/worker/evaluate/testing.h"
#include "planner/worker/evaluate/trial.h"
#include "planner/worker/evaluate/validate.h"
#include "proto/canon.h"

static json_t *error_answer(const struct err *err)
{
    _cleanup_(freep) char *text = sandbox_clean_text(err->msg, strlen(err->msg));
    return json_pack("{s:{s:s, s:s}}", "error", "code", err_name(err->code), "message", text);
}

/* The pairs that the request asks about, or NULL. */
static json_t *asked_pairs(struct evaluation *e, struct err *err)
{
    const struct worker_request *req = e->req;
    int vm = MODEL_NONE, host = MODEL_NONE;
    if (req->explain_vm == NULL)
        return NULL;
    if ((vm = model_find_vm(e->model, req->explain_vm)) == MODEL_NONE)
        err_set(err, ERR_NOT_FOUND, "the snapshot has no VM \"%s\"", req->explain_vm);
    else if (req->explain_host != NULL &&
             (host = model_find_host(e->model, req->explain_host)) == MODEL_NONE)
        err_set(err, ERR_NOT_FOUND, "the snapshot has no host \"%s\"", req->explain_host);
    return err->code != ERR_OK ? NULL : evaluation_pairs(e, vm, host);
}

static json_t *answer_plan(const struct worker_request *req, struct sandbox_clock *clock)
{
    _cleanup_(evaluation_done) struct evaluation e = {.req = req, .clock = clock};
    struct err err = {0};
    json_t *body = NULL, *pairs = NULL;
    if (evaluation_run(&e, &err) < 0 || evaluation_body(&e, &body, &err) < 0)
        return error_answer(&err);
    pairs = asked_pairs(&e, &err);
    if (err.code != ERR_OK) {
        json_decref(body);
        return error_answer(&err);
    }
    json_t *answer = json_pack("{s:o, s:o, s:o, s:O, s:o}", "body", body, "health",
                               policy_health(&e.policy), "warnings", evaluation_warnings(&e),
                               "notes", api_notes(e.api), "manifest", policy_manifest(&e.policy));
    /* The leader keeps the health, so the console can show the values in effect. */
    json_object_set(json_object_get(answer, "health"), "params",
                    json_object_get(json_object_get(answer, "manifest"), "params"));
    if (pairs != NULL)
        json_object_set_new(answer, "pairs", pairs);
    json_object_set(answer, "log", e.policy.log);
    return answer;
}

static json_t *answer_task(const struct worker_request *req, struct sandbox_clock *clock)
{
    struct err err = {0};
    json_t *answer = NULL;
    switch (req->task) {
    case WORKER_PLAN:
        return answer_plan(req, clock);
    case WORKER_CHECK:
        return policy_trial(req, clock, &answer, &err) < 0 ? error_answer(&err) : answer;
    case WORKER_VALIDATE:
        return policy_validate(req, clock, &answer, &err) < 0 ? error_answer(&err) : answer;
    case WORKER_PLACE:
        return placement_run(req, clock, &answer, &err) < 0 ? error_answer(&err) : answer;
    case WORKER_TEST:
        return testing_run(req, clock, &answer, &err) < 0 ? error_answer(&err) : answer;
    }
    return NULL;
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
