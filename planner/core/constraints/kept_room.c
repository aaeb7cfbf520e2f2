#include "planner/core/constraints/kept_room.h"

#include <stdio.h>

#include "planner/core/constraints/lower.h"
#include "proto/base/texts.h"

#define VMS_NAMED 3

bool kept_room_vm_is_tied(const struct model *m, int v)
{
    const struct model_vm *vm = &m->vms[v];
    if (fit_find_host_device(vm) != NULL)
        return true;
    return vm->managed_save == TRI_YES || fit_has_local_disk(vm, &m->hosts[vm->host]);
}

bool kept_room_is_for(const struct model *m, int v)
{
    const struct model_vm *vm = &m->vms[v];
    if (vm->state != VM_STOPPED || vm->stopped_by == NULL || vm->host == MODEL_NONE)
        return false;
    return kept_room_vm_is_tied(m, v);
}

bool kept_room_binds(const struct planner_problem *p)
{
    for (int h = 0; p->urgent != NULL && h < p->model->n_hosts; h++)
        if (p->urgent[h])
            return false;
    return p->places_new_vms || text_is(p->job_class, "optimise");
}

void kept_room_explain(const struct planner_problem *p, int host, struct fit_refusal *refusal)
{
    if (refusal == NULL || !kept_room_binds(p))
        return;
    const struct model *m = p->model;
    const struct model_host *h = &m->hosts[host];
    _cleanup_(buf_done) struct buf names = {0};
    bool is_memory = refusal->code == FIT_MEMORY;
    const char *policy = NULL;
    int64_t amount = 0;
    int n = 0;
    for (int i = 0; i < h->n_vms; i++) {
        const struct model_vm *vm = &m->vms[h->vms[i]];
        if (!kept_room_is_for(m, h->vms[i]))
            continue;
        amount = sat_add(amount, known_or_zero(is_memory ? vm->memory_mib : vm->vcpus));
        if (n < VMS_NAMED)
            buf_addf(&names, "%s%s", n > 0 ? ", " : "", vm_label(vm));
        policy = n == 0 || policy == vm->stopped_by ? vm->stopped_by : NULL;
        n++;
    }
    if (n == 0)
        return;
    if (n > VMS_NAMED)
        buf_addf(&names, " and %d more", n - VMS_NAMED);
    size_t len = strlen(refusal->message);
    snprintf(refusal->message + len, sizeof refusal->message - len,
             ", and keeps %lld%s for %s, which %s%s stopped", (long long)amount,
             is_memory ? " MiB" : "", names.data, policy != NULL ? "policy " : "policies",
             or_empty(policy));
}
