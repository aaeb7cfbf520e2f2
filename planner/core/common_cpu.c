#include "planner/core/common_cpu.h"

#include "planner/core/constraints/processor.h"
#include "proto/base/util.h"

#define VMS_NAMED 10 /* maximum number of VMs named in the advice */

static bool reports_cpu(const struct model_host *h)
{
    return h->usable_models.known ? h->usable_models.n > 0 : h->cpu_model != NULL;
}

static bool has_same_cpu(const struct model_host *a, const struct model_host *b)
{
    if (a->cpu_class != MODEL_NONE || b->cpu_class != MODEL_NONE)
        return a->cpu_class == b->cpu_class;
    /* A host that does not report its features has no class. The model interns all names. */
    const struct model_strings *x = &a->usable_models, *y = &b->usable_models;
    return a->cpu_model == b->cpu_model && !a->cpu_features.known && !b->cpu_features.known &&
           x->known == y->known && x->n == y->n &&
           (x->n == 0 || memcmp(x->items, y->items, (size_t)x->n * sizeof *x->items) == 0);
}

/* Selects one host per CPU class, because hosts with the same model and features are equivalent. */
static int distinct_hosts(const struct model *m, const struct model_host **ret)
{
    int n = 0;
    for (const struct model_host *h = m->hosts; h < m->hosts + m->n_hosts; h++) {
        int i = 0;
        while (i < n && !has_same_cpu(ret[i], h))
            i++;
        if (i == n && reports_cpu(h))
            ret[n++] = h;
    }
    return n;
}

static bool is_usable_everywhere(const struct model *m, const char *model)
{
    for (const struct model_host *h = m->hosts; h < m->hosts + m->n_hosts; h++)
        if (reports_cpu(h) && !processor_supports_model(h, model))
            return false;
    return true;
}

/* The candidates are each host's own model and the models that the host lists. */
static const char *best_model(const struct model *m, const struct model_host *const *hosts, int n)
{
    const char *best = NULL;
    int best_rank = 0;
    for (int i = 0; i < n; i++)
        for (int k = -1; k < hosts[i]->usable_models.n; k++) {
            const char *model = k < 0 ? hosts[i]->cpu_model : hosts[i]->usable_models.items[k];
            int rank = model != NULL ? processor_get_cpu_generation_rank(model) : 0;
            if (rank > best_rank && is_usable_everywhere(m, model)) {
                best = model;
                best_rank = rank;
            }
        }
    return best;
}

static bool is_refused(const struct model *m, const struct model_vm *vm,
                       const struct model_host *const *hosts, int n)
{
    for (int i = 0; i < n && vm->host != MODEL_NONE && vm_can_migrate_live(vm); i++) {
        enum fit_code code = processor_check(m, vm, hosts[i], &m->hosts[vm->host], NULL);
        if (hosts[i] != &m->hosts[vm->host] && (code == FIT_CPU_MODEL || code == FIT_CPU_FEATURE))
            return true;
    }
    return false;
}

json_t *common_cpu_recommend_baseline_model(const struct model *m)
{
    _cleanup_(freep) const struct model_host **hosts =
        xcalloc((size_t)m->n_hosts + 1, sizeof *hosts);
    int n = distinct_hosts(m, hosts);
    const char *model = n > 1 ? best_model(m, hosts, n) : NULL;
    json_t *vms = json_array();
    for (const struct model_vm *vm = m->vms; model != NULL && vm < m->vms + m->n_vms; vm++)
        if (is_refused(m, vm, hosts, n))
            json_array_append_new(vms, json_string(vm_label(vm)));
    if (json_array_size(vms) == 0) {
        json_decref(vms);
        return NULL;
    }
    json_t *xml = json_sprintf(
        "<cpu mode='custom' match='exact'><model fallback='forbid'>%s</model></cpu>", model);
    return json_pack("{s:s, s:o, s:o}", "model", model, "xml", xml, "vms", vms);
}

char *common_cpu_format_recommendation(const json_t *advice)
{
    const json_t *vms = json_object_get(advice, "vms");
    size_t n = json_array_size(vms);
    struct buf text = {0};
    buf_addf(&text, "The best CPU model that all hosts support is %s. To let ",
             json_string_value(json_object_get(advice, "model")));
    for (size_t i = 0; i < MIN(n, (size_t)VMS_NAMED); i++)
        buf_addf(&text, "%s%s", i > 0 ? ", " : "", json_string_value(json_array_get(vms, i)));
    if (n > VMS_NAMED)
        buf_addf(&text, " and %zu more", n - VMS_NAMED);
    buf_addf(&text, " migrate to every host, use this element in %s, then stop and start %s: %s",
             n == 1 ? "its definition" : "their definitions", n == 1 ? "the VM" : "the VMs",
             json_string_value(json_object_get(advice, "xml")));
    return buf_take(&text);
}
