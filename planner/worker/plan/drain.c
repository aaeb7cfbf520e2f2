/* drain.c - previews the drain policy's plan for hosts that are not draining yet. */
#include "planner/core/constraints/side_effects.h"
#include "planner/core/plan/applied.h"
#include "planner/core/plan/transfer_notes.h"
#include "planner/core/round.h"
#include "planner/worker/evaluate/approval_groups.h"
#include "planner/worker/plan/planning_priv.h"

/* ---- simulating the drain command ---- */

/* Returns the fallback that the request sets for this specific VM, or NULL. */
static const char *own_fallback(const struct plan_request *request, const struct model_vm *vm)
{
    return text_at(json_find_object_by_string(request->fallbacks, "uuid", vm->id), "fallback");
}

/* Applies the drain to the model as the signed command would (agent/core/model/fleet_hosts.c). */
static int assume_draining(struct model *m, const struct plan_request *request, struct err *err)
{
    JSON_EACH (item, request->hosts) {
        int index;
        if (planning_find_host(m, item, &index, err) < 0)
            return -(int)err->code;
        struct model_host *host = &m->hosts[index];
        if (host->state != HOST_OFFLINE && host->state != HOST_STANDBY &&
            host->state != HOST_QUARANTINE && host->state != HOST_UNKNOWN)
            host->state = HOST_DRAINING;
        host->drain_fallback = request->fallback;
        for (int k = 0; k < host->n_vms; k++)
            m->vms[host->vms[k]].drain_fallback = own_fallback(request, &m->vms[host->vms[k]]);
    }
    if (request->concurrency > 0) {
        m->limits.total = MIN(m->limits.total, request->concurrency);
        m->limits.drain_concurrency = MIN(m->limits.drain_concurrency, request->concurrency);
    }
    if (request->waiting != NULL)
        round_prefer_updated_hosts(m, request);
    return 0;
}

int drain_evaluate_policy(const struct planning *p, struct drain *ret, struct err *err)
{
    ret->model = planning_copy_model(p->model);
    if (assume_draining(ret->model, p->request, err) < 0)
        return -(int)err->code;
    /* A rolling update evaluates the policy many times, and each run gets the full CPU limit. */
    if (p->clock != NULL)
        p->clock->used_ns = 0;
    ret->e = (struct evaluation){
        .req = p->task, .clock = p->clock, .model = ret->model, .is_preview = true};
    if (evaluation_run(&ret->e, err) < 0)
        return -(int)err->code;
    evaluation_add_refusals_and_explanations(&ret->e);
    return 0;
}

void drain_done(struct drain *d)
{
    if (d->e.req != NULL)
        evaluation_done(&d->e);
    model_free(d->model);
}

/* ---- the outcome ---- */

/* Returns the VM's refusal, or NULL. A refusal for all hosts is preferred to a single host's. */
static const struct planner_refusal *refusal_of(const struct planner_result *r, int vm)
{
    const struct planner_refusal *found = NULL;
    for (int i = 0; i < r->n_refusals; i++) {
        const struct planner_refusal *x = &r->refusals[i];
        if (x->vm == vm && (found == NULL || (found->host != MODEL_NONE && x->host == MODEL_NONE)))
            found = x;
    }
    return found;
}

static const struct planner_action *action_of(const struct planner_result *r, int vm)
{
    return FIND_BY_VALUE(r->actions, r->n_actions, vm, vm);
}

/* Returns the fallback that applies to a VM that cannot migrate, which by default is "wait". */
static const char *fallback_taken(const struct plan_request *request, const struct model_vm *vm,
                                  bool is_stopped)
{
    const char *ordered = own_fallback(request, vm);
    if (ordered == NULL)
        ordered = request->fallback;
    if (ordered != NULL && (is_stopped || strcmp(ordered, "skip") == 0))
        return ordered;
    return "wait";
}

/* A drain cannot accept a loss, so the advice must name the command that has this option. */
static char *advice_for_drain(const char *advice)
{
    const char *option = strstr(advice, "use --accept-loss");
    if (option == NULL)
        return xstrdup(advice);
    option += strlen("use ");
    return xasprintf("%.*sskein migrate %s", (int)(option - advice), advice, option);
}

static json_t *blocked_vm(const struct plan_request *request, const struct drain *d, int v)
{
    const struct planner_result *r = d->e.result;
    const struct planner_refusal *why = refusal_of(r, v);
    const struct model_vm *vm = &d->model->vms[v];
    const char *code = fit_code_name(FIT_POLICY);
    _cleanup_(freep) char *relax = NULL;
    const char *message = "the drain policy does not select this VM";
    if (why != NULL) {
        code = why->code;
        message = why->why.message;
        if (why->why.relax[0] != '\0')
            relax = advice_for_drain(why->why.relax);
    } else if (d->model->hosts[vm->host].state == HOST_OFFLINE) {
        code = fit_code_name(FIT_SOURCE_STATE);
        message = "its host is offline";
    } else if (d->model->hosts[vm->host].state == HOST_UNKNOWN) {
        code = fit_code_name(FIT_SOURCE_STATE);
        message = "its host does not report its VMs";
    } else if (r->n_actions == 0) {
        message = r->reason;
    }
    return json_pack("{s:s, s:s?, s:s, s:o, s:s, s:s?, s:o}", "vm", vm_label(vm), "uuid", vm->uuid,
                     "host", d->model->hosts[vm->host].name, "code", planning_sanitize_text(code),
                     "message", message, "relax", relax, "fallback",
                     planning_sanitize_text(fallback_taken(request, vm, action_of(r, v) != NULL)));
}

json_t *drain_list_blocked_vms(const struct plan_request *request, const struct drain *d)
{
    const struct model *m = d->model;
    json_t *list = json_array();
    for (int v = 0; v < m->n_vms; v++) {
        const struct model_vm *vm = &m->vms[v];
        if (vm->host == MODEL_NONE || vm->in_flight || !vm_takes_resources(vm) ||
            !json_list_contains(request->hosts, m->hosts[vm->host].name))
            continue;
        const struct planner_action *action = action_of(d->e.result, v);
        if (action == NULL || action->type != PLAN_MIGRATE)
            json_array_append_new(list, blocked_vm(request, d, v));
    }
    return list;
}

static const char *host_name(const struct model *m, int host)
{
    return host != MODEL_NONE ? m->hosts[host].name : NULL;
}

/* Lists the VMs that are already migrating from or to these hosts. */
static json_t *moving_json(const struct model *m, const json_t *hosts)
{
    json_t *list = json_array();
    for (const struct model_vm *vm = m->vms; vm < m->vms + m->n_vms; vm++) {
        if (!vm->in_flight)
            continue;
        const char *from = host_name(m, vm->host), *to = host_name(m, vm->in_flight_to);
        bool arrives = json_list_contains(hosts, to);
        if (arrives || json_list_contains(hosts, from))
            json_array_append_new(list, json_pack("{s:s, s:s?, s:s?, s:b}", "vm", vm_label(vm),
                                                  "from", from, "to", to, "arrives", arrives));
    }
    return list;
}

static json_t *hosts_json(const struct model *m, const json_t *hosts)
{
    json_t *list = json_array();
    JSON_EACH (host, hosts) {
        int h = model_find_host(m, json_string_value(host));
        json_array_append_new(list, json_pack("{s:s, s:i}", "host", m->hosts[h].name, "vms",
                                              round_count_running_vms(m, h)));
    }
    return list;
}

json_t *drain_list_hosts_to_wake(const struct drain *d)
{
    const struct model *m = d->model;
    const struct planner_result *r = d->e.result;
    json_t *list = json_array();
    for (int i = 0; i < r->n_actions; i++)
        if (r->actions[i].type == PLAN_WAKE)
            json_array_append_new(list, json_string(m->hosts[r->actions[i].to].name));
    return list;
}

/* Adds to the outcome the protected VMs that could not restart after the drain. */
static int add_shortfalls(const struct plan_request *request, const struct drain *d,
                          json_t *outcome, struct err *err)
{
    const struct planner_result *r = d->e.result;
    _cleanup_json_ json_t *check = NULL;
    _cleanup_(freep) int *at = xcalloc((size_t)d->model->n_vms + 1, sizeof *at);
    for (int v = 0; v < d->model->n_vms; v++)
        at[v] = MODEL_NONE;
    for (int i = 0; i < r->n_actions; i++)
        if (r->actions[i].type == PLAN_MIGRATE)
            at[r->actions[i].vm] = r->actions[i].to;
    _cleanup_(model_freep) struct model *after = applied_new(d->model, at);
    for (int i = 0; i < r->n_actions; i++)
        if (r->actions[i].type == PLAN_SHUTDOWN || r->actions[i].type == PLAN_SUSPEND)
            after->vms[r->actions[i].vm].state = VM_STOPPED;
    if (planning_simulate_ha_restarts(request, after, NULL, &check, err) < 0)
        return -(int)err->code;
    json_object_set(outcome, "shortfalls", json_object_get(check, "shortfalls"));
    if (json_object_get(check, "hosts_unchecked") != NULL)
        json_object_set(outcome, "hosts_unchecked", json_object_get(check, "hosts_unchecked"));
    return 0;
}

int planning_handle_drain_request(const struct planning *p, json_t **ret, struct err *err)
{
    _cleanup_(drain_done) struct drain d = {0};
    if (drain_evaluate_policy(p, &d, err) < 0)
        return -(int)err->code;
    const struct model *m = d.model;
    const struct planner_result *r = d.e.result;
    const json_t *hosts = p->request->hosts;
    json_t *shut_off = planning_list_shut_off_vms(m, hosts);
    if (p->request->shut_off) {
        evaluation_load_shared(&d.e);
        planning_place_shut_off_vms(m, NULL, d.e.shared, &d.e, shut_off);
    }
    _cleanup_json_ json_t *outcome = json_pack(
        "{s:s, s:o, s:o, s:o, s:o, s:o, s:o, s:I, s:s}", "policy", d.e.policy.name, "hosts",
        hosts_json(m, hosts), "moving", moving_json(m, hosts), "moves", planning_list_moves(m, r),
        "wakes", drain_list_hosts_to_wake(&d), "blocked", drain_list_blocked_vms(p->request, &d),
        "shut_off", shut_off, "ms", (json_int_t)r->makespan_ms, "stopped_by", r->stopped_by);
    side_effects_put_cautions(outcome, m, r);
    approval_groups_put_cautions(outcome, &d.e);
    transfer_notes_write(m, r, outcome);
    if (p->request->vms != NULL && add_shortfalls(p->request, &d, outcome, err) < 0)
        return -(int)err->code;
    *ret = planning_make_result_from_outcome(TAKE_PTR(outcome));
    return 0;
}
