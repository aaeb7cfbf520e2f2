/* start.c - the leader's own plan that starts the shut-off VMs that should run. */
#include "planner/core/planner.h"
#include "planner/worker/evaluate/vm_starts.h"
#include "planner/worker/plan/planning_priv.h"

#define REFUSALS_LISTED 3

static enum fit_code check_vm(const struct planning *p, int v, struct fit_refusal *ret)
{
    if (vm_power_check_hold(&p->model->vms[v], planning_get_time(p), ret) != FIT_OK)
        return FIT_HOLD;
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

int planning_handle_start_request(const struct planning *p, json_t **ret, struct err *err)
{
    const struct model *m = p->model;
    _cleanup_(freep) int *vms = xcalloc(json_array_size(p->request->vms) + 1, sizeof *vms);
    _cleanup_(planner_result_freep) struct planner_result *result = NULL;
    struct vm_starts starts = {.req = p->task,
                               .model = m,
                               .now = planning_get_time(p),
                               .vms = vms,
                               .interrupted = p->request->interrupted,
                               .actions_max = VM_POWER_ACTIONS_MAX,
                               .reason = "Skein has shut the VM down, and starts it again"};
    const struct planner_problem no_moves = {
        .model = m, .mode = PLANNER_MOVES, .now = starts.now, .n_plus = QUANTITY_UNKNOWN};
    if (planner_run(&no_moves, &result, err) < 0)
        return -(int)err->code;
    JSON_EACH (uuid, p->request->vms) {
        struct fit_refusal why = {0};
        int v = model_find_vm(m, json_string_value(uuid));
        if (v == MODEL_NONE || m->vms[v].host == MODEL_NONE || m->vms[v].state != VM_STOPPED)
            continue;
        if (check_vm(p, v, &why) == FIT_OK)
            vms[starts.n_vms++] = v;
        else
            vm_power_add_refusal(result, v, &why);
    }
    if (vm_starts_plan(&starts, result, err) < 0)
        return -(int)err->code;
    if (result->n_actions > 0)
        return planning_make_result_with_plan(p, m, result, ret, err);
    if (result->n_refusals > 0)
        *ret = list_refusals(result);
    else
        *ret = planning_make_result_without_plan("no host reports the VMs as shut off");
    return 0;
}
