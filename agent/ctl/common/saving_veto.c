/* saving_veto.c - finds out whether the hooks of the active policies prevent all consolidation. */
#include "agent/ctl/common/saving.h"
#include "planner/core/model/policy_traits.h"
#include "planner/worker/plan/planning.h"
#include "planner/worker/worker.h"
#include "proto/canon.h"
#include "proto/json_read.h"

/* Returns the plan's body, or NULL if the worker fails. */
static json_t *plan_consolidation(const json_t *snapshot)
{
    _cleanup_(worker_result_done) struct worker_result result = {0};
    _cleanup_json_ json_t *hosts = json_array();
    const struct plan_goal goal = {.mode = PLANNER_CONSOLIDATE, .n_plus = QUANTITY_UNKNOWN};
    const struct plan_request request = {
        .goal = &goal, .hosts = hosts, .class = "optimise", .reason = "consolidate"};
    _cleanup_(freep) char *task = planning_write_goal_request(&request), *text = NULL;
    struct worker_request run = {
        .task = WORKER_REQUEST, .policy = "", .policy_name = "consolidate", .moves = task};
    struct err ignored;
    if (canon_dump(snapshot, &text, &run.snapshot_len, &ignored) < 0)
        return NULL;
    run.snapshot = text;
    return worker_run(&run, &result, &ignored) == 0 ? json_incref(result.body) : NULL;
}

static bool has_basic_policy(const json_t *snapshot)
{
    JSON_EACH (policy, json_at(snapshot, "guards"))
        if (policy_traits_from_json(policy).has_shared_hooks)
            return true;
    return false;
}

static const char *find_policy_refusal(const json_t *body)
{
    JSON_EACH (refusal, json_at(body, "refused"))
        if (strstr(text_of(refusal, "message"), "policy ") != NULL)
            return text_of(refusal, "message");
    return NULL;
}

char *standby_explain_policy_veto(json_t *snapshot)
{
    bool saves = json_find_object_by_string(json_at(snapshot, "hosts"), "state", "standby") != NULL;
    if (saves || !has_basic_policy(snapshot))
        return NULL;
    _cleanup_json_ json_t *plan = plan_consolidation(snapshot);
    const char *refusal = find_policy_refusal(plan);
    if (refusal == NULL || json_array_size(json_at(plan, "steps")) > 0)
        return NULL;
    /* The policies are the cause only if a host could be emptied without them. */
    _cleanup_json_ json_t *unbound = json_copy(snapshot);
    json_object_del(unbound, "guards");
    _cleanup_json_ json_t *control = plan_consolidation(unbound);
    if (json_array_size(json_at(control, "steps")) == 0)
        return NULL;
    return xasprintf("no host can be emptied to save power: %s; a hook can give way if c.goal == "
                     "\"consolidate\"",
                     refusal);
}
