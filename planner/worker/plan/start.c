/* start.c - the leader's own plan that starts the shut-off VMs that should run. */
#include "planner/core/planner.h"
#include "planner/worker/evaluate/vm_starts.h"
#include "planner/worker/plan/planning_priv.h"
#include "proto/json_read.h"

#define REFUSALS_LISTED 3

/* A hold keeps a VM off that Skein has stopped, but not one that has failed. */
static enum fit_code check_vm(const struct planning *p, int v, bool resumes,
                              struct fit_refusal *ret)
{
    const struct model_vm *vm = &p->model->vms[v];
    enum fit_code hold = resumes ? vm_power_check_backup(vm, ret)
                                 : vm_power_check_hold(vm, planning_get_time(p), ret);
    if (hold != FIT_OK)
        return hold;
    return vm_power_check(p->model, v, p->task->power, ret);
}

/* Each VM may have an obstacle of its own. */
static json_t *list_refusals(const struct planner_result *result)
{
    _cleanup_(buf_done) struct buf text = {0};
    for (int i = 0; i < MIN(result->n_refusals, REFUSALS_LISTED); i++)
        buf_addf(&text, "%s%s", i > 0 ? "; " : "", result->refusals[i].why.message);
    if (result->n_refusals > REFUSALS_LISTED)
        buf_addf(&text, "; and %d more", result->n_refusals - REFUSALS_LISTED);
    return planning_make_result_without_plan(text.data);
}

/* Plans the starts of either the interrupted VMs or the others. */
static int plan_starts(const struct planning *p, bool resumes, struct planner_result *result,
                       struct err *err)
{
    const struct model *m = p->model;
    _cleanup_(freep) int *vms = xcalloc(json_array_size(p->request->vms) + 1, sizeof *vms);
    struct vm_starts starts = {.req = p->task,
                               .model = m,
                               .now = planning_get_time(p),
                               .vms = vms,
                               .resumes = resumes,
                               .awaits_wake = json_array_size(p->request->booting) > 0,
                               .actions_max = VM_POWER_ACTIONS_MAX,
                               .reason = resumes
                                             ? "the VM has stopped without a shutdown"
                                             : "Skein has shut the VM down, and starts it again"};
    JSON_EACH (uuid, resumes ? p->request->interrupted : p->request->vms) {
        struct fit_refusal why = {0};
        int v = model_find_vm(m, json_string_value(uuid));
        if (v == MODEL_NONE || m->vms[v].host == MODEL_NONE || m->vms[v].state != VM_STOPPED)
            continue;
        if (!resumes && json_list_contains(p->request->interrupted, json_string_value(uuid)))
            continue;
        if (check_vm(p, v, resumes, &why) == FIT_OK)
            vms[starts.n_vms++] = v;
        else
            vm_power_add_refusal(result, v, &why);
    }
    return vm_starts_plan(&starts, result, err);
}

static int make_result_with_plan(const struct planning *p, const struct planner_result *result,
                                 bool resumes, json_t **ret, struct err *err)
{
    if (planning_make_result_with_plan(p, p->model, result, ret, err) < 0)
        return -(int)err->code;
    if (!resumes)
        return 0;
    json_t *body = json_object_get(*ret, "body");
    json_object_set_new(body, "resumes", json_true());
    json_object_set_new(body, "reason",
                        json_string("VMs start again after a crash or a failure of their host"));
    return 0;
}

/* The interrupted VMs get a plan of their own, because it passes a freeze with --keep-ha. */
int planning_handle_start_request(const struct planning *p, json_t **ret, struct err *err)
{
    _cleanup_(planner_result_freep) struct planner_result *result = NULL;
    const struct planner_problem no_moves = {.model = p->model,
                                             .mode = PLANNER_MOVES,
                                             .now = planning_get_time(p),
                                             .n_plus = QUANTITY_UNKNOWN};
    if (planner_run(&no_moves, &result, err) < 0 || plan_starts(p, true, result, err) < 0)
        return -(int)err->code;
    if (result->n_actions > 0)
        return make_result_with_plan(p, result, true, ret, err);
    if (plan_starts(p, false, result, err) < 0)
        return -(int)err->code;
    if (result->n_actions > 0)
        return make_result_with_plan(p, result, false, ret, err);
    if (result->n_refusals > 0)
        *ret = list_refusals(result);
    else
        *ret = planning_make_result_without_plan("no host reports the VMs as shut off");
    return 0;
}
