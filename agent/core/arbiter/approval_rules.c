#include "agent/core/arbiter/approval_rules.h"

#include "agent/core/orders/tags.h"
#include "proto/canon.h"
#include "proto/json_write.h"

static bool selects_hosts(const struct gate_rule *rule)
{
    return rule->hosts != NULL || rule->n_host_tags > 0;
}

static bool applies_to_kind(const struct gate_rule *rule, enum work_kind kind)
{
    return !rule->asked && gate_rule_names_class(rule, work_get(kind)->class);
}

typedef bool host_selector(const struct arbiter *a, const struct gate_rule *rule,
                           const struct view_host *host);

static bool has_name(const struct arbiter *a _unused_, const struct gate_rule *rule,
                     const struct view_host *host)
{
    return gate_rule_names_host(rule, host->name);
}

static bool has_tags(const struct arbiter *a, const struct gate_rule *rule,
                     const struct view_host *host)
{
    return tags_host_matches(state_settings(a->state), rule, host->name, host->capability);
}

static bool has_name_and_tags(const struct arbiter *a, const struct gate_rule *rule,
                              const struct view_host *host)
{
    return has_name(a, rule, host) && has_tags(a, rule, host);
}

static json_t *list_hosts(const struct arbiter *a, const struct gate_rule *rule,
                          host_selector *selects)
{
    json_t *hosts = json_array();
    FOR_EACH_VIEW_HOST (host, a->view)
        if (selects(a, rule, host))
            json_array_append_new(hosts, json_string(host->name));
    return hosts;
}

static json_t *list_vms(const struct arbiter *a, const struct gate_rule *rule)
{
    json_t *uuids = json_array();
    FOR_EACH_VIEW_HOST (host, a->view)
        for (size_t i = 0; i < host->n_vms; i++) {
            const Skein__VmDetail *vm = host->vms[i];
            if (vm->uuid != NULL && tags_vm_matches(state_settings(a->state), rule, vm))
                json_array_append_new(uuids, json_string(vm->uuid));
        }
    return uuids;
}

static json_t *describe_rule(const struct arbiter *a, const struct gate_rule *rule)
{
    msec now = a->s->now.wall;
    json_t *o =
        json_pack("{s:s, s:i, s:b, s:b}", "name", rule->name, "min_actions", (int)rule->min_actions,
                  "needs_people", !rule->orders, "delays", rule->canary > 0 || rule->notice > 0);
    if (!gate_rule_open(rule, false, now)) {
        msec opens_at = gate_find_next_window(&rule, 1, now);
        json_object_set_new(o, "opens_at", canon_time((uint64_t)opens_at));
        json_put_integer(o, "wait_ms", opens_at - now);
    }
    if (rule->n_tags > 0)
        json_object_set_new(o, "vms", list_vms(a, rule));
    if (rule->hosts != NULL)
        json_object_set_new(o, "hosts", list_hosts(a, rule, has_name));
    if (rule->n_host_tags > 0)
        json_object_set_new(o, "tagged_hosts", list_hosts(a, rule, has_tags));
    return o;
}

void approval_rules_add_to_snapshot(const struct arbiter *a, json_t *snapshot)
{
    static const enum work_kind kinds[] = {WORK_DRAIN, WORK_EMERGENCY};
    const struct gate_rules *rules = state_gates(a->state);
    for (size_t i = 0; rules != NULL && i < rules->n; i++) {
        _cleanup_json_ json_t *description = NULL;
        for (size_t k = 0; k < ARRAY_SIZE(kinds); k++) {
            if (!applies_to_kind(&rules->rules[i], kinds[k]))
                continue;
            if (description == NULL)
                description = describe_rule(a, &rules->rules[i]);
            json_t *by_class =
                json_put_object(json_put_object(snapshot, "decision_state"), "approval_rules");
            json_array_append(json_put_array(by_class, work_get(kinds[k])->class), description);
        }
    }
}

json_t *approval_rules_list_emergency_windows(const struct arbiter *a)
{
    const struct gate_rules *rules = state_gates(a->state);
    json_t *list = json_array();
    for (size_t i = 0; rules != NULL && i < rules->n; i++) {
        const struct gate_rule *rule = &rules->rules[i];
        if (rule->n_windows == 0 || !applies_to_kind(rule, WORK_EMERGENCY))
            continue;
        json_t *hosts = selects_hosts(rule) ? list_hosts(a, rule, has_name_and_tags) : NULL;
        json_array_append_new(list, json_pack("{s:s, s:o*}", "rule", rule->name, "hosts", hosts));
    }
    return list;
}
