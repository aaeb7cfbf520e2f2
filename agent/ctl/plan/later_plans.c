#include "agent/ctl/plan/later_plans.h"

#include "agent/ctl/common/lifetime.h"
#include "proto/canon.h"
#include "proto/json_read.h"
#include "proto/plan_classes.h"

#define LATER_RETURN_PLANS 3 /* at most 2,000 VMs return to a host */

/* Returns the restored host if more VMs may return than the plan has. A full plan can be smaller
 * than the limit, because it omits the VMs that cannot return. */
static json_t *find_host_of_large_return(const json_t *doc)
{
    json_t *host = NULL;
    size_t n = 0;
    if (!json_path_equals(doc, "body.class", "restore"))
        return NULL;
    JSON_EACH (step, json_at(doc, "body.steps")) {
        JSON_EACH (action, json_object_get(step, "actions")) {
            host = json_object_get(action, "to");
            n++;
        }
    }
    return n >= PLAN_RETURN_MOVES_MAX / 2 ? host : NULL;
}

json_t *plan_get_later_plans(const json_t *doc)
{
    const json_t *drained = json_at(doc, "body.operation.hosts");
    json_t *restored = find_host_of_large_return(doc);
    if (!json_path_is_true(doc, "gate.later_plans"))
        return NULL;
    if (restored != NULL)
        return json_pack("{s:s, s:[O]}", "class", "restore", "hosts", restored);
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
        return LATER_RETURN_PLANS * lifetime_for_plan(0, json_object_get(doc, "body"));
    return lifetime_for_work(0, json_integer_at_path(doc, "body.operation.makespan_ms"),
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
