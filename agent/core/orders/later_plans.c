#include "agent/core/orders/later_plans.h"

#include <stdio.h>

#include "agent/core/orders/admin.h"
#include "proto/json_read.h"

static const char *get_class(const struct later_plans *scope)
{
    return scope->kind == LATER_PLANS_DRAIN ? "drain" : "restore";
}

int later_plans_read(const json_t *member, struct later_plans *ret, struct err *err)
{
    const json_t *hosts = json_object_get(member, "hosts");
    size_t used = 0;
    *ret = (struct later_plans){.kind = LATER_PLANS_NONE};
    if (member == NULL)
        return 0;
    bool is_drain = json_path_equals(member, "class", "drain");
    if (json_object_size(member) != 2 || json_array_size(hosts) == 0 ||
        (!is_drain && !json_path_equals(member, "class", "restore")))
        return err_set(err, ERR_INVALID,
                       "command: \"later_plans\" must have only a list of hosts and the class "
                       "drain or restore");
    JSON_EACH_AT (i, item, hosts) {
        const char *name = json_string_value(item);
        if (name == NULL || !admin_is_host_name(name))
            return err_set(err, ERR_INVALID, "command: later_plans.hosts[%zu] is not a host name",
                           i);
        if (used + strlen(name) + 1 >= sizeof ret->hosts)
            return err_set(err, ERR_LIMIT,
                           "one approval covers at most %zu bytes of host names; drain fewer "
                           "hosts, or approve with --this-plan-only",
                           sizeof ret->hosts);
        used += (size_t)snprintf(ret->hosts + used, sizeof ret->hosts - used, "%s ", name);
    }
    ret->kind = is_drain ? LATER_PLANS_DRAIN : LATER_PLANS_RETURN;
    return 0;
}

json_t *later_plans_to_json(const struct later_plans *scope)
{
    json_t *hosts = json_array();
    for (const char *at = scope->hosts; *at != '\0'; at += strcspn(at, " ") + 1)
        json_array_append_new(hosts, json_stringn(at, strcspn(at, " ")));
    return json_pack("{s:s, s:o}", "class", get_class(scope), "hosts", hosts);
}

const char *later_plans_get_host(const struct later_plans *scope, const struct plan_move *move)
{
    return scope->kind == LATER_PLANS_DRAIN ? move->from : move->to;
}

static bool covers_action(const struct later_plans *scope, const struct plan_move *m)
{
    if (m->type == PLAN_WAKE)
        return true;
    return m->type == PLAN_MIGRATE && !m->how.plain && m->how.accepted == 0 &&
           !m->how.between_sites && m->map == NULL &&
           roll_names(scope->hosts, later_plans_get_host(scope, m));
}

bool later_plans_cover(const struct later_plans *scope, const struct plan_body *body)
{
    bool migrates = false; /* a plan that only wakes hosts could belong to any operation */
    if (scope->kind == LATER_PLANS_NONE || strcmp(body->class, get_class(scope)) != 0 ||
        body->n_asks > 0)
        return false;
    for (size_t i = 0; i < body->n_moves; i++) {
        if (!covers_action(scope, &body->moves[i]))
            return false;
        migrates = migrates || body->moves[i].type == PLAN_MIGRATE;
    }
    return migrates;
}
