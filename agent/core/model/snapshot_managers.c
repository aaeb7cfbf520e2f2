/* snapshot_managers.c - the rules of other managers. Each host says its own part of a rule: here
 * the parts are put together by the rule's name. */
#include "agent/core/model/snapshot_priv.h"

/* A rule that the planner cannot read would spoil the whole snapshot. */
static bool is_usable(const Skein__ManagerRule *rule, bool *ret_places)
{
    if (rule->name == NULL || rule->type == NULL)
        return false;
    *ret_places = strcmp(rule->type, "run-on") == 0 || strcmp(rule->type, "not-on") == 0;
    return *ret_places || strcmp(rule->type, "affinity") == 0 ||
           strcmp(rule->type, "anti-affinity") == 0;
}

/* by_name: {name: rule}, its "vms" being a set until all hosts were heard. A host speaks of itself
 * and of the manager's VMs alone. */
static void add_part(json_t *by_name, const struct view_host *host, const Skein__ManagerRule *part,
                     const json_t *carried)
{
    bool places;
    if (!is_usable(part, &places))
        return;
    _cleanup_(freep) char *name =
        xasprintf("%s: %s", host->capability->managed->manager, part->name);
    json_t *rule = json_object_get(by_name, name);
    if (rule == NULL) {
        rule = json_pack("{s:s, s:s, s:s, s:{}, s:o*}", "name", name, "type", part->type,
                         "enforcement", part->must ? "must" : "should", "vms", "hosts",
                         places ? json_array() : NULL);
        json_object_set_new(by_name, name, rule);
    }
    for (size_t i = 0; i < part->n_vms; i++)
        if (json_object_get(carried, part->vms[i]) != NULL)
            json_object_set_new(json_object_get(rule, "vms"), part->vms[i], json_true());
    if (part->n_hosts > 0)
        json_array_append_new(json_object_get(rule, "hosts"), json_string(host->name));
}

static json_t *carried_set(const json_t *vms)
{
    json_t *set = json_object();
    JSON_EACH (vm, vms)
        if (json_object_get(vm, "carrier") != NULL)
            json_object_set_new(set, json_string_value(json_object_get(vm, "uuid")), json_true());
    return set;
}

void snapshot_add_manager_rules(json_t *rules, const struct view *view, const json_t *vms)
{
    _cleanup_json_ json_t *by_name = json_object();
    _cleanup_json_ json_t *carried = carried_set(vms);
    FOR_EACH_VIEW_HOST (host, view) {
        const Skein__Managed *m = host->capability != NULL ? host->capability->managed : NULL;
        for (size_t k = 0; m != NULL && m->manager != NULL && k < m->n_rules; k++)
            add_part(by_name, host, m->rules[k], carried);
    }
    JSON_EACH_MEMBER (name, rule, by_name) {
        json_t *list = json_array();
        JSON_EACH_MEMBER (uuid, value, json_object_get(rule, "vms"))
            json_array_append_new(list, json_string(uuid));
        json_object_set_new(rule, "vms", list);
        if (json_array_size(list) > 0)
            json_array_append(rules, rule);
    }
}
