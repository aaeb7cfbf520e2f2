#include "planner/core/constraints/copy_rule.h"

#include <stdio.h>

#include "planner/core/constraints/fit_files.h"
#include "proto/base/shell.h"

static bool empties_host_for_standby(const struct planner_problem *p, const struct model_vm *vm)
{
    const struct model_host *h = &p->model->hosts[vm->host];
    if (h->can_wake != TRI_YES || host_vote_keeps_it_up(h))
        return false;
    return p->awake == NULL || !p->awake[vm->host];
}

/* A policy that packs VMs together must also be able to relieve the hosts that it has filled. */
static bool saves_power(const struct planner_problem *p, const struct model_vm *vm)
{
    if (!p->model->saves_power || vm->host == MODEL_NONE)
        return false;
    if (p->mode == PLANNER_CONSOLIDATE)
        return empties_host_for_standby(p, vm);
    return p->mode == PLANNER_RELIEVE;
}

static enum storage_local find_rule(const struct model *m, const struct model_vm *vm)
{
    const char *tag = model_tag(&vm->tags, STORAGE_LOCAL_KEY);
    return tag != NULL ? storage_parse_local_disk_rule(tag) : m->storage_local;
}

/* A user who has tagged the VM has decided about it. */
static bool policy_copies(const struct model *m, const struct model_vm *vm)
{
    return m->policy_copies && model_tag(&vm->tags, STORAGE_LOCAL_KEY) == NULL;
}

static bool has_local_files(const struct model *m, const struct model_vm *vm)
{
    if (vm->host == MODEL_NONE)
        return false;
    return fit_has_local_disk(vm, &m->hosts[vm->host]) || fit_vm_has_read_only_file(vm);
}

/* Describes the problem as a storage_job. Returns false if storage.local does not apply to it. */
static bool find_job(const struct planner_problem *p, const struct model_vm *vm,
                     struct storage_job *ret)
{
    *ret = (struct storage_job){.class = p->job_class,
                                .is_urgent = p->urgent != NULL && vm->home != MODEL_NONE &&
                                             p->urgent[vm->home],
                                .asks_to_copy = p->copy_storage,
                                .policy_copies = policy_copies(p->model, vm)};
    if (find_rule(p->model, vm) == STORAGE_LOCAL_POWER)
        ret->saves_power = saves_power(p, vm);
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
    if (!has_local_files(p->model, vm))
        return false;
    if (!find_job(p, vm, &job))
        return p->copy_storage;
    return storage_local_allows_copy(find_rule(p->model, vm), &job);
}

bool copy_rule_allows_copy_to_save_power(const struct model *m, int v)
{
    const struct storage_job job = {.class = "optimise",
                                    .asks_to_copy = m->policy_copies,
                                    .policy_copies = policy_copies(m, &m->vms[v]),
                                    .saves_power = true};
    return has_local_files(m, &m->vms[v]) &&
           storage_local_allows_copy(find_rule(m, &m->vms[v]), &job);
}

bool copy_rule_allows_copy_to_start(const struct model *m, int v, bool asks_to_copy)
{
    const struct model_vm *vm = &m->vms[v];
    const struct storage_job job = {
        .class = "start", .asks_to_copy = asks_to_copy, .starts_vm = true};
    if (!has_local_files(m, vm))
        return false;
    /* That value is for hosts that VMs have to leave, and not for those that are merely full. */
    const struct model_host *host = &m->hosts[vm->host];
    bool is_fit = host->state == HOST_UP && host->thermal.state < THERMAL_OVERHEATING;
    if (find_rule(m, vm) == STORAGE_LOCAL_DRAIN && is_fit)
        return false;
    return storage_local_allows_copy(find_rule(m, vm), &job);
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
    job.policy_copies = false; /* one policy is no reason to change the setting for all drains */
    bool drain_suffices = storage_local_allows_copy(STORAGE_LOCAL_DRAIN, &job);
    const char *value = drain_suffices ? "drain" : "always";
    if (model_tag(&vm->tags, STORAGE_LOCAL_KEY) != NULL)
        fit_relax(ret, ret->code, ret->unit, ret->amount, ret->subject, "change the VM's tag (%s)",
                  SHELL("skein vm tag %s " STORAGE_LOCAL_KEY "=%s",
                        shell_choose_vm_name_or_uuid(vm->name, vm->uuid), value));
    else if (job.asks_to_copy && !drain_suffices) /* "always" would let every policy copy */
        fit_relax(ret, ret->code, ret->unit, ret->amount, ret->subject,
                  "exempt the VM from " STORAGE_LOCAL_KEY ", which overrules copy_storage (%s)",
                  SHELL("skein vm tag %s " STORAGE_LOCAL_KEY "=always",
                        shell_choose_vm_name_or_uuid(vm->name, vm->uuid)));
    else if (p->is_for_wishes && !drain_suffices && p->model->storage_local != STORAGE_LOCAL_STAY)
        fit_relax(ret, ret->code, ret->unit, ret->amount, ret->subject,
                  "declare copy_storage = true in the policy, or tag the VM (%s)",
                  SHELL("skein vm tag %s " STORAGE_LOCAL_KEY "=always",
                        shell_choose_vm_name_or_uuid(vm->name, vm->uuid)));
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
