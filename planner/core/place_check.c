/* place_check.c - can one host take the VM? The checks that all plans share come from lower.h. */
#include <stdio.h>

#include "planner/core/constraints/physical_memory.h"
#include "planner/core/model/thermal_model.h"
#include "planner/core/place_priv.h"

bool place_refuse(struct planner_verdict *ret, const char *code, const struct fit_refusal *why)
{
    if (ret != NULL) {
        ret->reject = true;
        snprintf(ret->code, sizeof ret->code, "%s", code);
        snprintf(ret->message, sizeof ret->message, "%s", why->message);
        snprintf(ret->reason, sizeof ret->reason, "%s", why->relax);
    }
    return true;
}

static bool is_hot(const struct model_host *h, struct fit_refusal *why)
{
    if (h->thermal.state < THERMAL_OVERHEATING)
        return false;
    fit_refuse(why, FIT_LOAD, "%s is too hot: %s", h->name, host_thermal_reason(h));
    fit_relax(why, FIT_LOAD, NULL, QUANTITY_UNKNOWN, NULL, "cool %s", h->name);
    return true;
}

/* Checks anti-affinity against VMs that are migrating to the host. `kind` selects the rules:
 * INST_APART, or INST_SEPARATE, for which only the opposite group counts. */
static enum fit_code check_arrivals(const struct placing *x, enum inst_kind kind, int vm, int host,
                                    struct fit_refusal *why)
{
    const struct state *s = x->s;
    for (int i = s->vm_set_first[vm]; i < s->vm_set_first[vm + 1]; i++) {
        int rule = s->set_rule[s->set_rule_first[s->vm_set[i]]];
        const struct inst_rule *r = &s->in->rules[rule < 0 ? ~rule : rule];
        if (!r->hard || r->kind != kind)
            continue;
        const struct inst_set *avoided =
            &s->in->sets[kind == INST_APART || rule < 0 ? r->set : r->other];
        const int *domain = s->in->domain[avoided->scope];
        for (int k = 0; k < avoided->n; k++) {
            const struct model_vm *other = &x->m->vms[avoided->members[k]];
            int to = place_job_destination(x->job, avoided->members[k]);
            if (to != MODEL_NONE && domain[to] == domain[host])
                return fit_refuse(why,
                                  kind == INST_APART ? FIT_RULE_ANTI_AFFINITY : FIT_RULE_SEPARATE,
                                  "rule %s keeps %s apart from %s, which is migrating or waiting "
                                  "to migrate to %s",
                                  x->m->rules[r->origin].name, vm_label(&x->m->vms[vm]),
                                  vm_label(other), x->m->hosts[to].name);
        }
    }
    return FIT_OK;
}

/* A shut-off VM starts on another host only if its definition can be migrated there. */
static enum fit_code check_relocation(const struct place_job *job, int host,
                                      struct fit_refusal *why)
{
    const struct model_vm *vm = &job->base->vms[job->existing];
    if (vm->manager != NULL || vm->in_flight)
        return fit_offline(job->model, job->existing, host, job->copy_storage, why);
    if (host == vm->host)
        return FIT_OK;
    const char *device = fit_find_host_device(vm);
    if (device != NULL)
        return fit_refuse(why, FIT_DEVICE, "%s uses a device of %s: %s", vm_label(vm),
                          job->base->hosts[vm->host].name, device);
    return fit_offline(job->model, job->existing, host, job->copy_storage, why);
}

/* Migrations copy a disk to any local pool, but a new VM's definition names its pool. */
static enum fit_code check_new(const struct placing *x, int vm, int host, struct fit_refusal *why)
{
    const struct model_host *h = &x->m->hosts[host];
    const struct model_vm *v = &x->m->vms[vm];
    if (h->drain_to_site != NULL)
        return fit_relax(why,
                         fit_refuse(why, FIT_SITE, "%s is in a site that is being drained to %s",
                                    h->name, h->drain_to_site),
                         NULL, QUANTITY_UNKNOWN, NULL, "choose a host in another site");
    if (x->job->arch != NULL && h->arch != NULL && strcmp(x->job->arch, h->arch) != 0)
        return fit_refuse(why, FIT_ARCH, "%s is %s, but %s needs %s", h->name, h->arch, vm_label(v),
                          x->job->arch);
    for (int i = 0; i < v->storage.n && h->storage_known && h->state == HOST_UP; i++) {
        bool found = fit_mount(&x->m->hosts[v->host], v->storage.items[i]) != NULL ||
                     FIND_BY_VALUE(h->storage, h->n_storage, name, v->storage.items[i]) != NULL;
        if (!found)
            return fit_refuse(why, FIT_STORAGE, "%s lacks storage %s, which %s needs", h->name,
                              v->storage.items[i], vm_label(v));
    }
    return FIT_OK;
}

static enum fit_code check_resident(const struct placing *x, int vm, int host,
                                    struct fit_refusal *why)
{
    if (x->added_mib[host] == 0 || x->m->hosts[host].used_mib == QUANTITY_UNKNOWN)
        return FIT_OK;
    struct model_host later = x->m->hosts[host];
    later.used_mib += x->added_mib[host];
    return physical_check_resident(&x->m->vms[vm], &later, why);
}

bool place_rejects(struct placing *x, int vm, int host, struct planner_verdict *ret)
{
    struct fit_refusal storage;
    struct fit_refusal *why = ret != NULL ? &storage : NULL;
    enum fit_code c = FIT_OK;
    if (x->job->kind == PLACE_START)
        c = check_relocation(x->job, host, why);
    else if (x->job->kind == PLACE_NEW)
        c = check_new(x, vm, host, why);
    if (c == FIT_OK)
        c = lower_explain(x->l, x->s, vm, host, NULL, why);
    if (c == FIT_OK)
        c = check_arrivals(x, INST_APART, vm, host, why);
    if (c == FIT_OK)
        c = check_arrivals(x, INST_SEPARATE, vm, host, why);
    if (c == FIT_OK)
        c = check_resident(x, vm, host, why);
    if (c != FIT_OK)
        return place_refuse(ret, fit_code_name(c), why);
    if (is_hot(&x->m->hosts[host], why))
        return place_refuse(ret, "NO_HEADROOM", why);
    if (x->policies->judge == NULL)
        return place_terms_veto(x, host, ret);
    struct planner_verdict verdict = {0};
    x->policies->judge(x->policies->ctx, vm, host, &verdict);
    if (verdict.reject && ret != NULL)
        *ret = verdict;
    return verdict.reject;
}
