#include "tests/sim/real_plans.h"

#include "planner/core/model/shipped.h"
#include "planner/worker/evaluate/handlers.h"
#include "planner/worker/plan/planning.h"
#include "proto/base/util.h"

int real_plan(const struct real_question *q, json_t **ret, struct err *err)
{
    _cleanup_(model_freep) struct model *model = NULL;
    struct plan_request request = {.kind = PLAN_KIND_POLICY};
    struct worker_request task = {.policy = "",
                                  .policy_name = "planner",
                                  .has_seed = true,
                                  .seed = q->seed,
                                  .has_at = true,
                                  .at = q->at,
                                  .power = true,
                                  .effort = 3000 /* keeps a seed quick */};
    if (q->source != NULL) {
        task.policy = q->source;
        task.policy_len = q->source_len;
    } else if (q->policy != NULL) {
        task.policy = shipped_policy(q->policy, &task.policy_len);
    }
    worker_limits_default(&task.limits);
    if (q->snapshot == NULL)
        return policy_trial(&task, NULL, ret, err);
    if (q->validate != NULL) {
        task.snapshot = q->snapshot;
        task.snapshot_len = q->snapshot_len;
        task.moves = q->validate;
        return policy_validate(&task, NULL, ret, err);
    }
    if ((q->request != NULL && plan_request_parse(q->request, &request, err) < 0) ||
        model_parse(q->snapshot, q->snapshot_len, &model, err) < 0)
        return -(int)err->code;
    return planning_handle_request(&(struct planning){&request, &task, model, NULL}, ret, err);
}
