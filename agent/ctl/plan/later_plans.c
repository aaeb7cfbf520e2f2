#include "agent/ctl/plan/later_plans.h"

#include "agent/ctl/common/lifetime.h"
#include "proto/canon.h"
#include "proto/json_read.h"

json_t *plan_get_later_plans(const json_t *doc)
{
    const json_t *drained = json_at(doc, "body.operation.hosts");
    const json_t *restored = json_at(doc, "gate.return.hosts");
    if (!json_path_is_true(doc, "gate.later_plans"))
        return NULL;
    if (restored != NULL && json_path_equals(doc, "body.class", "restore"))
        return json_pack("{s:s, s:O}", "class", "restore", "hosts", restored);
    if (drained != NULL && json_path_equals(doc, "body.class", "drain"))
        return json_pack("{s:s, s:O}", "class", "drain", "hosts", drained);
    return NULL;
}

msec plan_get_later_plans_lifetime(const json_t *doc)
{
    _cleanup_json_ json_t *scope = plan_get_later_plans(doc);
    if (scope == NULL)
        return 0;
    if (json_path_equals(scope, "class", "restore"))
        return lifetime_for_plans(0, json_object_get(doc, "body"),
                                  json_integer_at_path(doc, "gate.return.plans"));
    return lifetime_for_work(json_integer_at_path(doc, "body.operation.wait_ms"),
                             json_integer_at_path(doc, "body.operation.makespan_ms"),
                             json_integer_at_path(doc, "body.operation.mib"));
}

void plan_print_later_plans(FILE *to, const json_t *doc)
{
    _cleanup_json_ json_t *scope = plan_get_later_plans(doc);
    if (json_at(doc, "body.operation") != NULL)
        fprintf(to, "This plan is the next part of a drain of %lld VMs.\n",
                (long long)json_integer_at_path(doc, "body.operation.migrations"));
    if (scope == NULL)
        return;
    fprintf(to, "An approval also covers the later plans that migrate VMs %s",
            json_path_equals(scope, "class", "drain") ? "away from" : "back to");
    JSON_EACH_AT (i, host, json_object_get(scope, "hosts"))
        fprintf(to, "%s %s", i > 0 ? "," : "", or_empty(json_string_value(host)));
    fputs(".\n", to);
}
