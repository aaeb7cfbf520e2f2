/* local_preview.h - computes a preview from a snapshot, as the leader's worker would. */
#ifndef SKEIN_TESTS_UNIT_AGENT_CTL_LOCAL_PREVIEW_H
#define SKEIN_TESTS_UNIT_AGENT_CTL_LOCAL_PREVIEW_H

#include "planner/core/model/shipped.h"
#include "planner/core/plan_request.h"
#include "planner/worker/worker.h"
#include "proto/canon.h"

/* Takes the request. A drain uses the shipped policy. */
static inline int preview_locally(const json_t *snapshot, json_t *request, json_t **ret,
                                  struct err *err)
{
    _cleanup_json_ json_t *doc = request;
    _cleanup_(worker_result_done) struct worker_result result = {0};
    _cleanup_(freep) char *state = NULL, *text = NULL;
    struct plan_request parsed;
    struct worker_request task = {.task = WORKER_REQUEST,
                                  .policy = "",
                                  .policy_name = "planner",
                                  .has_seed = true,
                                  .seed = PLAN_REQUEST_SEED,
                                  .power = true,
                                  .limits.run_ms = PLAN_REQUEST_LONG_MS};
    json_object_set_new(doc, "preview", json_true());
    if (plan_request_parse(doc, &parsed, err) < 0 ||
        canon_dump(snapshot, &state, &task.snapshot_len, err) < 0)
        return -(int)err->code;
    if (plan_request_uses_drain_policy(&parsed)) {
        task.policy_name = "maintenance_drain.lua";
        task.policy = shipped_policy("maintenance_drain", &task.policy_len);
    }
    task.snapshot = state;
    task.moves = text = json_dumps(doc, JSON_COMPACT);
    if (worker_run(&task, &result, err) < 0)
        return -(int)err->code;
    *ret = json_incref(result.notes);
    return 0;
}

#endif
