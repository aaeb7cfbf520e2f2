#include "planner/worker/evaluate/overruling_settings.h"

#include "planner/core/constraints/copy_rule.h"
#include "planner/core/model/shipped.h"
#include "planner/worker/evaluate/effects.h"
#include "proto/base/shell.h"

static void check_copy_storage(const struct evaluation *e, json_t *hints)
{
    const struct model *m = e->model;
    const struct model_vm *first = NULL;
    const struct planner_problem p = {.model = m,
                                      .mode = e->objective.goal,
                                      .now = e->now,
                                      .job_class = e->policy.class,
                                      .urgent = e->objective.urgent,
                                      .copy_storage = true};
    int n = 0;
    for (int v = 0; v < m->n_vms; v++) {
        const struct model_vm *vm = &m->vms[v];
        if (vm->host == MODEL_NONE || !fit_has_local_disk(vm, &m->hosts[vm->host]))
            continue;
        /* A user who has tagged the VM has decided about it. */
        if (!policy_in_scope(&e->policy, vm) || model_tag(&vm->tags, STORAGE_LOCAL_KEY) != NULL)
            continue;
        if (!copy_rule_allows_disk_copy(&p, v) && n++ == 0)
            first = vm;
    }
    if (first == NULL)
        return;
    effects_say(hints,
                "%s: copy_storage has no effect on %d VM%s, because " STORAGE_LOCAL_KEY
                " is %s; to allow the copy for a VM, tag it, as in: %s",
                e->policy.file, n, n == 1 ? "" : "s",
                storage_local_disk_rule_to_string(m->storage_local),
                SHELL("skein vm tag %s " STORAGE_LOCAL_KEY "=always",
                      shell_choose_vm_name_or_uuid(first->name, first->uuid)));
}

/* A policy can only tighten the limits of the cluster. */
static void check_limits(const struct evaluation *e, json_t *hints)
{
    const struct policy *p = &e->policy;
    const struct model_limits *limits = &e->model->limits;
    if (limits->moves_per_hour != QUANTITY_UNKNOWN && p->moves_per_hour > limits->moves_per_hour)
        effects_say(hints,
                    "%s: moves_per_hour = %lld has no effect, because limits.moves_per_hour is "
                    "%lld; raise that setting",
                    p->file, (long long)p->moves_per_hour, (long long)limits->moves_per_hour);
    if (p->min_gain > 0 && p->min_gain < limits->min_gain)
        effects_say(hints,
                    "%s: min_gain = %g has no effect, because limits.min_gain is %g; lower that "
                    "setting",
                    p->file, (double)p->min_gain / 1000, (double)limits->min_gain / 1000);
    if (e->objective.at_once > MAX(limits->total, limits->drain_concurrency))
        effects_say(hints,
                    "%s: at_once = %lld has no effect, because limits.total is %lld; raise that "
                    "setting",
                    p->file, (long long)e->objective.at_once, (long long)limits->total);
}

void settings_find_overruled(const struct evaluation *e, json_t *hints)
{
    if (e->objective.copy_storage)
        check_copy_storage(e, hints);
    /* The options of a shipped policy are defaults, which the settings are meant to overrule. */
    if (!shipped_is_unchanged(e->policy.name, e->req->policy, e->req->policy_len))
        check_limits(e, hints);
}
