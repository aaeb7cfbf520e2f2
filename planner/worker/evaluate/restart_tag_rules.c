#include "planner/worker/evaluate/restart_tag_rules.h"

static bool has_crashed_vm(const struct model *m, const struct model_rule *rule)
{
    for (int i = 0; i < rule->n_vms; i++)
        if (m->vms[rule->vms[i]].state == VM_CRASHED)
            return true;
    return false;
}

static json_t *rule_json(const struct model *m, const struct model_rule *rule)
{
    json_t *vms = json_array();
    for (int i = 0; i < rule->n_vms; i++)
        if (m->vms[rule->vms[i]].uuid != NULL)
            json_array_append_new(vms, json_string(m->vms[rule->vms[i]].uuid));
    return json_pack("{s:s, s:b, s:b, s:I, s:o}", "rule", rule->name, "apart",
                     rule->type == RULE_ANTI_AFFINITY, "by_domain", rule->scope == SCOPE_DOMAIN,
                     "weight", (json_int_t)rule->weight, "vms", vms);
}

void restart_tag_rules_add(const struct model *m, int first, const json_t *request, json_t *answer)
{
    if (!json_is_true(json_object_get(json_array_get(request, 0), "tag_rules")))
        return;
    for (int i = first; i < m->n_rules; i++)
        if (has_crashed_vm(m, &m->rules[i]))
            json_array_append_new(answer, rule_json(m, &m->rules[i]));
}
