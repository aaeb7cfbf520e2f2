#include "agent/ctl/policy/policy_values.h"

#include "agent/ctl/policy/order_limits.h"
#include "planner/core/plan/decision.h"
#include "planner/core/plan/policy_values.h"
#include "proto/base/tidy.h"
#include "proto/canon.h"

/* The leader loads the policy, and then includes the values in later responses. */
void policy_values_add(const struct cli *cli, json_t *policies)
{
    static const char *const described[] = {"goal", "purpose", "values"};
    JSON_EACH (policy, policies) {
        _cleanup_json_ json_t *record = NULL, *manifest = NULL;
        const char *name = text_of(policy, "name");
        struct err err;
        if (json_at(policy, "values") != NULL || order_limits_record(cli, name, &record, &err) < 0)
            continue;
        if (record != NULL && text_at(record, "active.digest") == NULL)
            continue;
        _cleanup_json_ json_t *request =
            json_pack("{s:s, s:s, s:s*, s:{}}", "kind", "version", "policy", name, "digest",
                      text_at(record, "active.digest"), "params");
        _cleanup_(freep) char *body = json_dumps(request, JSON_COMPACT);
        if (json_at(record, "values") != NULL)
            JSON_COPY_MEMBERS(policy, record, described);
        else if (cli_call(cli, "/v1/previews", body, &manifest, &err) == 0 &&
                 json_at(manifest, "parameters") != NULL)
            policy_describe_values(manifest, record, policy);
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
