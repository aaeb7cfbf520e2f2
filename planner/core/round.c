#include "planner/core/round.h"

#include "planner/core/constraints/problem.h"
#include "proto/canon.h"
#include "proto/json_read.h"

#define RULE_NAME PLANNER_ROLL_RULE "the destination will itself be drained later"
/* Outweighs the whole range of a policy's score, which counts as five should rules. */
#define RULE_WEIGHT 6

static const char *id_of(const json_t *vm)
{
    return text_of(vm, text_of(vm, "uuid")[0] != '\0' ? "uuid" : "name");
}

static json_t *member(json_t *o, const char *key, json_t *(*make)(void))
{
    if (json_object_get(o, key) == NULL || json_is_null(json_object_get(o, key)))
        json_object_set_new(o, key, make());
    return json_object_get(o, key);
}

int round_prefer(json_t *snapshot, const json_t *waiting, unsigned n_plus, struct err *err)
{
    json_t *all_hosts = NULL, *all_vms = NULL;
    if (json_read_object_array(snapshot, "hosts", &all_hosts, err) < 0 ||
        json_read_object_array(snapshot, "vms", &all_vms, err) < 0)
        return err_wrap(err, "rolling update");
    _cleanup_json_ json_t *draining = json_array(), *avoided = json_array(), *vms = json_array();
    json_t *limits = member(snapshot, "limits", json_object);
    if (n_plus > json_integer_value(json_object_get(limits, "n_plus")))
        json_object_set_new(limits, "n_plus", json_integer(n_plus));
    JSON_EACH (one, all_hosts) {
        if (strcmp(text_of(one, "state"), "draining") == 0)
            json_array_append(draining, json_object_get(one, "name"));
        else if (json_list_contains(waiting, text_of(one, "name")))
            json_array_append(avoided, json_object_get(one, "name"));
    }
    JSON_EACH (one, all_vms)
        if (json_list_contains(draining, text_of(one, "host")))
            json_array_append_new(vms, json_string(id_of(one)));
    if (json_array_size(avoided) > 0 && json_array_size(vms) > 0)
        json_array_append_new(member(snapshot, "rules", json_array),
                              json_pack("{s:s, s:s, s:s, s:i, s:O, s:O}", "name", RULE_NAME, "type",
                                        "not-on", "enforcement", "should", "weight", RULE_WEIGHT,
                                        "vms", vms, "hosts", avoided));
    return 0;
}

void round_prefer_updated_hosts(struct model *m, const struct plan_request *request)
{
    struct model_rule rule = {.name = RULE_NAME,
                              .type = RULE_NOT_ON,
                              .weight = (milli)RULE_WEIGHT * 1000,
                              .level = QUANTITY_UNKNOWN,
                              .vms = arena_array(&m->arena, (size_t)m->n_vms, sizeof(int)),
                              .hosts = arena_array(&m->arena, (size_t)m->n_hosts, sizeof(int)),
                              .minimum = QUANTITY_UNKNOWN,
                              .maximum = QUANTITY_UNKNOWN};
    m->limits.n_plus = MAX(m->limits.n_plus, request->n_plus);
    for (int h = 0; h < m->n_hosts; h++)
        if (m->hosts[h].state != HOST_DRAINING &&
            json_list_contains(request->waiting, m->hosts[h].name))
            rule.hosts[rule.n_hosts++] = h;
    for (int v = 0; v < m->n_vms; v++)
        if (m->vms[v].host != MODEL_NONE && m->hosts[m->vms[v].host].state == HOST_DRAINING)
            rule.vms[rule.n_vms++] = v;
    if (rule.n_hosts == 0 || rule.n_vms == 0)
        return;
    struct model_rule *rules = arena_array(&m->arena, (size_t)m->n_rules + 1, sizeof *rules);
    int at = m->n_rules; /* append the rule, unless the snapshot already has it */
    for (int i = 0; i < m->n_rules; i++) {
        rules[i] = m->rules[i];
        if (strcmp(rules[i].name, RULE_NAME) == 0)
            at = i;
    }
    rules[at] = rule;
    m->n_rules = MAX(m->n_rules, at + 1);
    m->rules = rules;
}

int round_count_running_vms(const struct model *m, int host)
{
    int n = 0;
    for (int i = 0; i < m->hosts[host].n_vms; i++)
        n += vm_takes_resources(&m->vms[m->hosts[host].vms[i]]);
    return n;
}
