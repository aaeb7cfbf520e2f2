#include "planner/core/plan/policy_values.h"

#include "planner/core/plan/decision.h"
#include "proto/json_read.h"

void policy_describe_values(const json_t *manifest, const json_t *record, json_t *policy)
{
    json_t *values = json_object();
    JSON_EACH_MEMBER (key, declared, json_at(manifest, "parameters"))
        json_object_set(values, key, json_at(declared, "default"));
    json_object_update_existing(values, json_at(record, "configured_params"));
    json_object_update(values, json_at(record, "active.params"));
    json_object_set_new(policy, "values", values);
    json_object_set(policy, "goal", json_at(manifest, "goal"));
    json_object_set_new(policy, "purpose", json_pack("s?", decision_find_purpose(manifest)));
}
