#include "planner/core/constraints/kept_room.h"

#include "proto/base/texts.h"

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
