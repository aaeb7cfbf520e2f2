/* fleet_managers.c - the rules of other managers. Each host says its own part of a rule: here
 * the parts are put together by the rule's name. */
#include "agent/core/model/fleet.h"
#include "proto/canon.h"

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
                     const struct text_index *carried)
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
        if (text_index_get(carried, part->vms[i]) != TEXT_INDEX_NONE)
            json_object_set_new(json_object_get(rule, "vms"), part->vms[i], json_true());
    if (part->n_hosts > 0)
        json_array_append_new(json_object_get(rule, "hosts"), json_string(host->name));
}

void fleet_list_manager_rules(json_t *rules, const struct view *view,
                              const struct text_index *carried)
{
    _cleanup_json_ json_t *by_name = json_object();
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
