/* policy.c - handles a planning request that asks for a policy's plan. */
#include "planner/worker/evaluate/awake_hosts.h"
#include "planner/worker/evaluate/decision.h"
#include "planner/worker/plan/parts.h"
#include "planner/worker/plan/planning_priv.h"

/* Explains the (VM, host) pairs that the task asks about. Leaves *ret unset if there are none. */
static int explain_pairs(struct evaluation *e, json_t **ret, struct err *err)
{
    const struct worker_request *req = e->req;
    int host = MODEL_NONE;
    if (req->explain_vm == NULL)
        return 0;
    int vm = model_find_vm(e->model, req->explain_vm);
    if (vm == MODEL_NONE)
        return err_set(err, ERR_NOT_FOUND, "the snapshot has no VM \"%s\"", req->explain_vm);
    if (req->explain_host != NULL &&
        (host = model_find_host(e->model, req->explain_host)) == MODEL_NONE)
        return err_set(err, ERR_NOT_FOUND, "the snapshot has no host \"%s\"", req->explain_host);
    *ret = evaluation_pairs(e, vm, host);
    return 0;
}

/* A policy that enforces rules is always triggered, but needs no move while the must rules hold. */
static bool has_unmet_need(const struct evaluation *e)
{
    return e->triggered && e->result->n_actions == 0 && !e->result->must_rules_hold;
}

static bool is_saving_power(const json_t *decision)
{
    return json_path_equals(decision, "purpose", PURPOSE_POWER) &&
           text_at(decision, "window_opens_at") == NULL &&
           decision_parse_code(text_at(decision, "code")) != DECISION_OUTSIDE_SCHEDULE;
}

int planning_handle_policy_request(const struct planning *p, json_t **ret, struct err *err)
{
    _cleanup_(evaluation_done) struct evaluation e = {
        .req = p->task, .clock = p->clock, .model = (struct model *)(uintptr_t)p->model};
    _cleanup_json_ json_t *body = NULL, *pairs = NULL;
    if (evaluation_run(&e, err) < 0 || evaluation_body(&e, &body, err) < 0 ||
        planning_reduce_to_first_part(&e, p->model, &body, err) < 0 ||
        explain_pairs(&e, &pairs, err) < 0)
        return -(int)err->code;
    json_t *answer =
        json_pack("{s:O, s:o, s:o, s:O, s:o, s:O*}", "body", body, "health", evaluation_health(&e),
                  "warnings", evaluation_warnings(&e), "notes", api_notes(e.api), "manifest",
                  policy_manifest(&e.policy), "pairs", pairs);
    /* The leader keeps the health, so the console can show the values in effect. */
    json_object_set(json_object_get(answer, "health"), "params",
                    json_object_get(json_object_get(answer, "manifest"), "params"));
    /* The leader records these for the version (policy_traits.h). */
    json_object_set_new(json_object_get(answer, "health"), "declared",
                        json_pack("{s:s, s:O, s:O}", "digest", e.policy.digest, "hooks",
                                  json_at(answer, "manifest.hooks"), "guards",
                                  json_at(answer, "manifest.guards")));
    json_object_set_new(json_object_get(answer, "health"), "decision",
                        evaluation_describe_decision(&e, json_at(answer, "manifest")));
    if (is_saving_power(json_at(answer, "health.decision")))
        json_object_set_new(json_object_get(answer, "health"), "awake",
                            evaluation_explain_awake_hosts(&e));
    if (has_unmet_need(&e))
        json_object_set_new(json_object_get(answer, "health"), "unmet_need", json_true());
    json_object_set(answer, "log", e.policy.log);
    json_array_extend(json_object_get(answer, "warnings"), json_at(answer, "health.hints"));
    *ret = answer;
    return 0;
}
