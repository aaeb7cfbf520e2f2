#include "agent/ctl/policy/policy_values.h"

#include "agent/ctl/policy/order_limits.h"
#include "planner/core/model/shipped.h"
#include "planner/core/plan/decision.h"
#include "planner/worker/worker.h"
#include "proto/base/tidy.h"
#include "proto/canon.h"

/* Only the policy's own code declares the defaults, so it is loaded in the sandbox. */
static void add_values(json_t *policy, const char *name, const json_t *record)
{
    const json_t *source = json_at(record, "active.source");
    struct worker_request req = {.task = WORKER_CHECK,
                                 .policy_name = name,
                                 .policy = json_string_value(source),
                                 .policy_len = json_string_length(source)};
    _cleanup_(worker_result_done) struct worker_result r = {0};
    struct err err;
    if (record == NULL)
        req.policy = shipped_policy(name, &req.policy_len);
    if (req.policy == NULL || worker_run(&req, &r, &err) < 0)
        return;
    json_object_set(policy, "goal", json_object_get(r.manifest, "goal"));
    json_object_set_new(policy, "purpose", json_pack("s?", decision_find_purpose(r.manifest)));
    json_t *values = json_object();
    JSON_EACH_MEMBER (key, declared, json_object_get(r.manifest, "parameters"))
        json_object_set(values, key, json_object_get(declared, "default"));
    json_object_update_existing(values, json_object_get(record, "configured_params"));
    json_object_update(values, json_object_get(json_object_get(record, "active"), "params"));
    json_object_set_new(policy, "values", values);
}

void policy_values_add(const struct cli *cli, json_t *policies)
{
    JSON_EACH (policy, policies) {
        _cleanup_json_ json_t *record = NULL;
        const char *name = text_or(policy, "name", "");
        struct err err;
        if (order_limits_record(cli, name, &record, &err) == 0)
            add_values(policy, name, record);
    }
}

bool policy_consolidates(const json_t *policy)
{
    if (text_at(policy, "goal") == NULL) /* its source could not be loaded here */
        return json_path_equals(policy, "run.decision.purpose", PURPOSE_POWER);
    return json_path_equals(policy, "goal", "consolidate");
}

void policy_values_print(const json_t *policy)
{
    _cleanup_(buf_done) struct buf line = {0};
    JSON_EACH_MEMBER (key, v, json_object_get(policy, "values")) {
        _cleanup_(freep) char *value =
            json_is_string(v) ? xstrdup(json_string_value(v))
                              : json_dumps(v, JSON_ENCODE_ANY | JSON_REAL_PRECISION(6));
        buf_addf(&line, " %s=%s", key, value);
    }
    if (line.len == 0)
        return;
    text_tidy(line.data);
    printf("\n%s: parameter values:%s\n", text_or(policy, "name", "?"), line.data);
}
