#include "planner/worker/evaluate/stopping_vms.h"

#include "planner/worker/sandbox/sandbox.h"
#include "proto/canon.h"

static void add_keep_rule(struct model *m, int v, const char *policy)
{
    char name[SANDBOX_TEXT_MAX];
    sandbox_text(name, sizeof name, "policy %s is about to stop %.60s", policy,
                 vm_label(&m->vms[v]));
    m->vms[v].keep_rule = m->n_rules;
    m->rules[m->n_rules++] =
        (struct model_rule){.name = arena_copy(&m->arena, name, strlen(name)),
                            .type = RULE_KEEP,
                            .must = true,
                            .level = QUANTITY_UNKNOWN,
                            .vms = arena_copy_array(&m->arena, &v, 1, 0, sizeof v),
                            .n_vms = 1,
                            .minimum = QUANTITY_UNKNOWN,
                            .maximum = QUANTITY_UNKNOWN};
}

void stopping_vms_keep(struct model *m)
{
    const char *text = m->decision_state_json;
    if (text == NULL || strstr(text, "\"stopping\"") == NULL)
        return;
    _cleanup_json_ json_t *state = json_loads(text, 0, NULL);
    const json_t *stopping = json_at(state, "stopping");
    int n = (int)json_object_size(stopping);
    m->vms = arena_copy_array(&m->arena, m->vms, m->n_vms, 0, sizeof *m->vms);
    m->rules = arena_copy_array(&m->arena, m->rules, m->n_rules, n, sizeof *m->rules);
    JSON_EACH_MEMBER (uuid, policy, stopping) {
        int v = model_find_vm(m, uuid);
        if (v != MODEL_NONE && m->vms[v].keep_rule == MODEL_NONE)
            add_keep_rule(m, v, or_empty(json_string_value(policy)));
    }
}
