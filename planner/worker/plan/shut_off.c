/* shut_off.c - chooses new hosts for shut-off VMs, which take no capacity except for the space
 * of their local files, and need no search. */
#include "planner/core/constraints/drawbacks.h"
#include "planner/core/constraints/fit_storage.h"
#include "planner/core/model/kept_copies.h"
#include "planner/core/model/storage_rule.h"
#include "planner/core/plan/applied.h"
#include "planner/worker/plan/planning_priv.h"

#define REFUSALS_SHOWN 2 /* those of all other hosts in a cluster of three */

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

/* A drain that includes shut-off VMs asks for their copies, so only "stay" forbids them. */
static bool may_copy_files(const struct model *m, const struct model_vm *vm)
{
    const char *tag = model_tag(&vm->tags, STORAGE_LOCAL_KEY);
    return storage_local_allows_copy(tag != NULL ? storage_parse_local_disk_rule(tag)
                                                 : m->storage_local,
                                     &(struct storage_job){.class = "drain", .asks_to_copy = true});
}

struct destination {
    int host;
    bool copies;     /* the VM's files must be copied */
    int growth_rank; /* see drawbacks_rank_growth() */
    milli preference;
    int64_t kept_mib; /* of the VM's disks, which need not be sent */
    int64_t free_memory_mib;
};

/* Of the preferred hosts, that with the most free memory is the likeliest to be able to start the
 * VM later. */
static bool is_better(const struct destination *a, const struct destination *best)
{
    if (best->host == MODEL_NONE)
        return true;
    if (a->growth_rank != best->growth_rank)
        return a->growth_rank < best->growth_rank;
    if (a->preference != best->preference)
        return a->preference > best->preference;
    if (a->kept_mib != best->kept_mib)
        return a->kept_mib > best->kept_mib;
    return a->free_memory_mib > best->free_memory_mib;
}

/* Sets to->copies if the VM fits only with a copy of its files. */
static bool fits(const struct model *m, int vm, struct destination *to, struct fit_refusal *why)
{
    if (fit_offline(m, vm, to->host, false, why) == FIT_OK)
        return true;
    to->copies = may_copy_files(m, &m->vms[vm]);
    if (!to->copies || fit_offline(m, vm, to->host, true, why) != FIT_OK)
        return false;
    return fit_check_copy_headroom(m, &m->vms[vm], &m->hosts[to->host], why) == FIT_OK;
}

/* Why the hosts refuse one VM. Each reason is a way to let the VM move. */
struct host_refusals {
    struct buf text;
    int n;
};

static void host_refusals_done(struct host_refusals *r)
{
    buf_done(&r->text);
}

static void add_refusal(struct host_refusals *r, const struct fit_refusal *why)
{
    if (r->n == REFUSALS_SHOWN)
        return;
    _cleanup_(freep) char *sentence = fit_sentence(fit_code_name(why->code), why);
    if (r->n > 0 && strstr(r->text.data, sentence) != NULL)
        return;
    buf_addf(&r->text, "%s%s", r->n > 0 ? "; " : "", sentence);
    r->n++;
}

/* Returns the host of each VM after the plan, as applied_new() expects it. */
static int *hosts_after(const struct model *m, const struct planner_result *plan)
{
    int *at = xcalloc((size_t)m->n_vms + 1, sizeof *at);
    for (int v = 0; v < m->n_vms; v++)
        at[v] = MODEL_NONE;
    for (int i = 0; plan != NULL && i < plan->n_actions; i++)
        if (plan->actions[i].type == PLAN_MIGRATE)
            at[plan->actions[i].vm] = plan->actions[i].to;
    return at;
}

void planning_place_shut_off_vms(const struct model *m, const json_t *destinations,
                                 struct shared *s, struct evaluation *e, json_t *list)
{
    _cleanup_(freep) int64_t *mib = free_memory(m);
    _cleanup_(freep) int *at = hosts_after(m, e != NULL ? e->result : NULL);
    /* In this model, the pools lack the space of all copies that have been planned so far. */
    _cleanup_(model_freep) struct model *after = applied_new(m, at);
    JSON_EACH (o, list) {
        _cleanup_(host_refusals_done) struct host_refusals refusals = {0};
        int vm = model_find_vm(m, json_string_value(json_object_get(o, "uuid")));
        struct destination best = {.host = MODEL_NONE};
        s->n_questions = 0;
        for (int h = 0; vm >= 0 && h < m->n_hosts; h++) {
            if (m->hosts[h].state != HOST_UP ||
                (destinations != NULL && !json_list_contains(destinations, m->hosts[h].name)))
                continue;
            struct destination to = {.host = h,
                                     .growth_rank = drawbacks_rank_growth(after, vm, h),
                                     .preference = shared_preference(s, NULL, vm, h),
                                     .kept_mib = kept_copies_vm_mib(&m->vms[vm], &m->hosts[h]),
                                     .free_memory_mib = mib[h]};
            struct fit_refusal why = {0};
            if (!is_better(&to, &best))
                continue;
            if (fits(after, vm, &to, &why) && rules_allow(m, vm, h, &why) &&
                hooks_allow(s, vm, h, &why) && policy_allows(e, vm, h, &why))
                best = to;
            else
                add_refusal(&refusals, &why);
        }
        if (best.host == MODEL_NONE) {
            const char *text = refusals.n > 0 ? refusals.text.data : "there is no other host";
            json_object_set_new(o, "message", planning_sanitize_text(text));
            continue;
        }
        json_object_set_new(o, "to", json_string(m->hosts[best.host].name));
        mib[best.host] -= MAX(m->vms[vm].memory_mib, 0);
        if (!best.copies)
            continue;
        json_object_set_new(o, "copy_mib", json_integer(MAX(m->vms[vm].local_disk_mib, 0)));
        at[vm] = best.host;
        model_free(after);
        after = applied_new(m, at);
    }
}
