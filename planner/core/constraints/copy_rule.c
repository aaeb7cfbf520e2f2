#include "planner/core/constraints/copy_rule.h"

#include <stdio.h>

#include "planner/core/constraints/fit_files.h"
#include "proto/base/shell.h"

/* Describes the problem as a storage_job. Returns false if storage.local does not apply to it. */
static bool find_job(const struct planner_problem *p, const struct model_vm *vm,
                     struct storage_job *ret)
{
    *ret = (struct storage_job){.class = p->job_class,
                                .is_urgent = p->urgent != NULL && vm->home != MODEL_NONE &&
                                             p->urgent[vm->home],
                                .asks_to_copy = p->copy_storage};
    if (p->mode == PLANNER_RESTART)
        return false;
    if (ret->class != NULL)
        return true;
    ret->class = p->mode == PLANNER_DRAIN ? "drain" : "optimise";
    return !p->copy_storage && p->mode != PLANNER_MOVES;
}

bool copy_rule_allows_disk_copy(const struct planner_problem *p, int v)
{
    const struct model_vm *vm = &p->model->vms[v];
    struct storage_job job;
    if (vm->host == MODEL_NONE ||
        !(fit_has_local_disk(vm, &p->model->hosts[vm->host]) || fit_vm_has_read_only_file(vm)))
        return false;
    if (!find_job(p, vm, &job))
        return p->copy_storage;
    const char *tag = model_tag(&vm->tags, STORAGE_LOCAL_KEY);
    return storage_local_allows_copy(
        tag != NULL ? storage_parse_local_disk_rule(tag) : p->model->storage_local, &job);
}

static void recommend(const struct planner_problem *p, const struct model_vm *vm,
                      struct fit_refusal *ret)
{
    struct storage_job job;
    if (!find_job(p, vm, &job))
        return;
    /* The remedy for a read-only file ends with an alternative to copying (", or ..."). Keep it. */
    const char *rest = ret->code != FIT_LOCAL_DISK ? strstr(ret->relax, ", or ") : NULL;
    _cleanup_(freep) char *other = xstrdup(rest != NULL ? rest : "");
    bool drain_suffices = storage_local_allows_copy(STORAGE_LOCAL_DRAIN, &job);
    const char *value = drain_suffices ? "drain" : "always";
    if (model_tag(&vm->tags, STORAGE_LOCAL_KEY) != NULL)
        fit_relax(ret, ret->code, ret->unit, ret->amount, ret->subject, "change the VM's tag (%s)",
                  SHELL("skein tag %s " STORAGE_LOCAL_KEY "=%s",
                        shell_choose_vm_name_or_uuid(vm->name, vm->uuid), value));
    else
        fit_relax(ret, ret->code, ret->unit, ret->amount, ret->subject, "allow copying disks (%s)",
                  drain_suffices ? STORAGE_COMMAND_DRAIN : STORAGE_COMMAND_ALWAYS);
    size_t n = strlen(ret->relax);
    snprintf(ret->relax + n, sizeof ret->relax - n, "%s", other);
}

enum fit_code copy_rule_check_host_compatibility(const struct planner_problem *p, int vm, int host,
                                                 struct fit_refusal *ret)
{
    enum fit_code code = fit_compatible(p->model, vm, host, copy_rule_allows_disk_copy(p, vm), ret);
    bool copy_helps = code != FIT_OK && ret != NULL && ret->unit != NULL &&
                      strcmp(ret->unit, "copy_storage") == 0;
    if (copy_helps && vm_can_migrate_live(&p->model->vms[vm]))
        recommend(p, &p->model->vms[vm], ret);
    return code;
}
