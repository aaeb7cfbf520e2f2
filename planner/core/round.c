#include "planner/core/round.h"

#include "planner/core/constraints/problem.h"
#include "proto/canon.h"
#include "proto/json_read.h"
#include "proto/json_write.h"

#define RULE_NAME PLANNER_ROLL_RULE "the destination will itself be drained later"
/* Outweighs the whole range of a policy's score, which counts as five should rules. */
#define RULE_WEIGHT 6

void round_prefer(struct fleet_model *fleet, const json_t *waiting, unsigned n_plus)
{
    _cleanup_json_ json_t *avoided = json_array(), *vms = json_array();
    json_t *limits = json_put_object(fleet->terms, "limits");
    if (n_plus > json_integer_value(json_object_get(limits, "n_plus")))
        json_object_set_new(limits, "n_plus", json_integer(n_plus));
    FOR_EACH_FLEET_HOST (host, fleet)
        if (host->state != HOST_DRAINING && json_list_contains(waiting, host->name))
            json_array_append_new(avoided, json_string(host->name));
    FOR_EACH_FLEET_VM (vm, fleet) {
        const struct model_host *home = fleet_find_host(fleet, vm->home_name);
        if (home != NULL && home->state == HOST_DRAINING)
            json_array_append_new(vms, json_string(vm->uuid != NULL ? vm->uuid : vm->name));
    }
    if (json_array_size(avoided) > 0 && json_array_size(vms) > 0)
        json_array_append_new(json_put_array(fleet->terms, "rules"),
                              json_pack("{s:s, s:s, s:s, s:i, s:O, s:O}", "name", RULE_NAME, "type",
                                        "not-on", "enforcement", "should", "weight", RULE_WEIGHT,
                                        "vms", vms, "hosts", avoided));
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
