/* shut_off.c - chooses new hosts for shut-off VMs, which take no capacity and need no search. */
#include "planner/worker/plan/planning_priv.h"

json_t *planning_list_shut_off_vms(const struct model *m, const json_t *hosts)
{
    json_t *list = json_array();
    for (const struct model_vm *vm = m->vms; vm < m->vms + m->n_vms; vm++) {
        if (vm_takes_resources(vm) || vm->host == MODEL_NONE ||
            !json_list_contains(hosts, m->hosts[vm->host].name))
            continue;
        json_array_append_new(list, json_pack("{s:s, s:o, s:s, s:b}", "vm", vm_label(vm), "uuid",
                                              planning_sanitize_text(vm->id), "host",
                                              m->hosts[vm->host].name, "autostart",
                                              vm->autostart == TRI_YES));
    }
    return list;
}

/* Checks the must rules run-on and not-on. The other rule types apply only to running VMs. */
static bool rules_allow(const struct model *m, int vm, int host, struct fit_refusal *why)
{
    for (const struct model_rule *r = m->rules; r < m->rules + m->n_rules; r++) {
        if (!r->must || (r->type != RULE_RUN_ON && r->type != RULE_NOT_ON))
            continue;
        bool member = ARRAY_CONTAINS(r->vms, r->n_vms, vm);
        bool named = ARRAY_CONTAINS(r->hosts, r->n_hosts, host);
        if (member && named == (r->type == RULE_NOT_ON)) {
            fit_refuse(why, FIT_RULE, "placement rule %s forbids the VM on %s", r->name,
                       m->hosts[host].name);
            return false;
        }
    }
    return true;
}

/* Applies the policy's filter. An error in the filter, for example because the VM has no
 * measurements, does not count as a refusal. */
static bool policy_allows(struct evaluation *e, int vm, int host, struct fit_refusal *why)
{
    struct planner_verdict verdict = {0};
    if (e == NULL || !e->policy.has[HOOK_FILTER])
        return true;
    hook_judge(&e->hooks, API_SNAPSHOT, vm, host, JUDGE_FILTER, &verdict);
    if (!verdict.reject || strcmp(verdict.code, fit_code_name(FIT_POLICY_ERROR)) == 0)
        return true;
    fit_refuse(why, FIT_POLICY, "%s", verdict.message);
    return false;
}

/* Likewise for the hook allow. A shut-off VM counts towards no limit until it starts. */
static bool hooks_allow(struct shared *s, int vm, int host, struct fit_refusal *why)
{
    struct shared_objections objections;
    if (!shared_objects(s, vm, host, &objections) || objections.refusals == 0)
        return true;
    fit_refuse(why, FIT_POLICY, "%s", objections.first.message);
    return false;
}

/* Returns each host's memory in MiB that is not allocated to VMs. The caller frees the array. */
static int64_t *free_memory(const struct model *m)
{
    int64_t *mib = xcalloc((size_t)m->n_hosts + 1, sizeof *mib);
    for (int h = 0; h < m->n_hosts; h++)
        mib[h] = MAX(host_memory_for_vms_mib(&m->hosts[h]), 0);
    for (const struct model_vm *vm = m->vms; vm < m->vms + m->n_vms; vm++)
        if (vm->host != MODEL_NONE && vm_takes_resources(vm))
            mib[vm->host] -= MAX(vm->memory_mib, 0);
    return mib;
}

/* Of the preferred hosts, that with the most free memory is the likeliest to be able to start the
 * VM later. */
void planning_place_shut_off_vms(const struct model *m, const json_t *destinations,
                                 struct shared *s, struct evaluation *e, json_t *list)
{
    _cleanup_(freep) int64_t *mib = free_memory(m);
    JSON_EACH (o, list) {
        struct fit_refusal why = {0};
        int vm = model_find_vm(m, json_string_value(json_object_get(o, "uuid")));
        int best = MODEL_NONE;
        milli best_preference = QUANTITY_UNKNOWN;
        s->n_questions = 0;
        for (int h = 0; vm >= 0 && h < m->n_hosts; h++) {
            if (m->hosts[h].state != HOST_UP ||
                (destinations != NULL && !json_list_contains(destinations, m->hosts[h].name)))
                continue;
            milli preference = shared_preference(s, NULL, vm, h);
            bool is_better = best == MODEL_NONE || preference > best_preference ||
                             (preference == best_preference && mib[h] > mib[best]);
            if (is_better && fit_offline(m, vm, h, &why) == FIT_OK && rules_allow(m, vm, h, &why) &&
                hooks_allow(s, vm, h, &why) && policy_allows(e, vm, h, &why)) {
                best = h;
                best_preference = preference;
            }
        }
        if (best != MODEL_NONE) {
            json_object_set_new(o, "to", json_string(m->hosts[best].name));
            mib[best] -= MAX(m->vms[vm].memory_mib, 0);
        } else if (why.code != FIT_OK) {
            _cleanup_(freep) char *text = fit_sentence(fit_code_name(why.code), &why);
            json_object_set_new(o, "message", planning_sanitize_text(text));
        } else {
            json_object_set_new(o, "message", json_string("there is no other host"));
        }
    }
}
