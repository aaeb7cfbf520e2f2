/* vm_power.c - the plan for an objective with `stop` or `start`.
 *
 * The plan has one step and no migrations. A start never relies on the capacity that a shutdown of
 * the same plan frees, because a guest can ignore the shutdown request. */
#include "planner/core/model/tag_key.h"
#include "planner/core/place.h"
#include "planner/core/planner.h"
#include "planner/core/wake.h"
#include "planner/worker/evaluate/evaluate_priv.h"
#include "proto/base/shell.h"
#include "proto/canon.h"

/* Each start costs one placement. Later plans handle the remaining VMs. */
#define ACTIONS_MAX 100
#define PLACEMENTS_MAX 200

struct power_plan {
    struct evaluation *e;
    struct model_base *base; /* parsed for the first start */
    json_t *reserved;        /* the VMs that this plan starts, as place_job_init() takes them */
    int placements;
    bool *wake; /* [n_hosts] the hosts in standby on which VMs are to start; or NULL */
};

static void power_plan_done(struct power_plan *p)
{
    model_base_free(p->base);
    json_decref(p->reserved);
    free(p->wake);
}

static void add_refusal(struct planner_result *r, int vm, const struct fit_refusal *why)
{
    r->refusals = xrealloc(r->refusals, (size_t)r->n_refusals + 1, sizeof *r->refusals);
    struct planner_refusal *x = &r->refusals[r->n_refusals++];
    *x = (struct planner_refusal){.vm = vm, .host = MODEL_NONE, .nearest = MODEL_NONE, .why = *why};
    sandbox_text(x->code, sizeof x->code, "%s", fit_code_name(why->code));
    if (r->n_refusals == 1)
        sandbox_text(r->reason, sizeof r->reason, "%s", why->message);
}

static void add_action(struct evaluation *e, enum plan_action_type type, int vm)
{
    struct planner_result *r = e->result;
    int host = e->model->vms[vm].host;
    r->actions = xrealloc(r->actions, (size_t)r->n_actions + 1, sizeof *r->actions);
    struct planner_action *a = &r->actions[r->n_actions++];
    *a = (struct planner_action){.type = type, .vm = vm, .from = host, .to = host};
    sandbox_text(a->reason, sizeof a->reason, "policy %s %s the VM", e->policy.name,
                 type == PLAN_START ? "starts" : "shuts down");
    r->n_steps = 1;
    if (type == PLAN_START) { /* the VM has no other host to start on */
        evaluation_load_shared(e);
        shared_describe_objections(e->shared, vm, host, a->overrides);
    }
}

static enum fit_code check_vm(const struct evaluation *e, int v, struct fit_refusal *ret)
{
    const struct model_vm *vm = &e->model->vms[v];
    const struct model_host *host = &e->model->hosts[vm->host];
    const char *allowed = model_tag(&vm->tags, TAG_POWER_POLICY), *name = vm_label(vm);
    if (allowed == NULL || strcmp(allowed, e->policy.name) != 0)
        return fit_refuse(
            ret, FIT_POLICY, "this policy may not stop or start %s; to allow it, run: %s", name,
            SHELL("skein tag %s %s=%s", shell_choose_vm_name_or_uuid(vm->name, vm->id),
                  TAG_POWER_POLICY, e->policy.name));
    if (e->objective.stop != NULL && e->objective.start != NULL && e->objective.stop[v] &&
        e->objective.start[v])
        return fit_refuse(ret, FIT_POLICY, "the objective lists %s in both `stop` and `start`",
                          name);
    bool stops_for_heat = e->objective.is_emergency && vm->state == VM_RUNNING;
    if (stops_for_heat && host->thermal.justifies < THERMAL_STOP_VMS)
        return fit_refuse(ret, FIT_POLICY,
                          "%s keeps running until two sensors show that the air of %s is near its "
                          "critical threshold",
                          name, host->name);
    if (vm->manager != NULL || vm->carried)
        return fit_refuse(ret, FIT_MANAGED, "only the manager of %s may stop or start it", name);
    if (vm->persistent == TRI_NO)
        return fit_refuse(ret, FIT_POLICY, "%s is transient, so a shutdown would delete it", name);
    if (vm->in_flight)
        return fit_refuse(ret, FIT_IN_FLIGHT, "%s is being migrated", name);
    bool can_wake = e->req->power && wake_host_may_be_woken(e->model, vm->host);
    if (host->state == HOST_OFFLINE || host->state == HOST_UNKNOWN ||
        (host->state == HOST_STANDBY && !can_wake))
        return fit_refuse(ret, FIT_SOURCE_STATE, "%s is on %s, which is %s", name, host->name,
                          host_state_name(host->state));
    const char *keep = vm->keep_rule != MODEL_NONE ? e->model->rules[vm->keep_rule].name : "";
    if (starts_with(keep, MODEL_CLAIM))
        return fit_refuse(ret, FIT_IN_FLIGHT, "%s has to wait for another plan", name);
    if (vm->state == VM_RUNNING && strncmp(keep, MODEL_BACK_OFF, strlen(MODEL_BACK_OFF)) == 0)
        return fit_refuse(ret, FIT_BACK_OFF, "%s", keep + strlen(MODEL_BACK_OFF));
    return FIT_OK;
}

/* Starts the VM on its current host, if the checks of skein place accept that host. */
static int plan_start(struct power_plan *p, int v, struct err *err)
{
    struct evaluation *e = p->e;
    const struct model_vm *vm = &e->model->vms[v];
    const char *host = e->model->hosts[vm->host].name;
    _cleanup_(place_job_done) struct place_job job = {0};
    _cleanup_json_ json_t *request =
        json_pack("{s:s, s:s}", "vm", vm->uuid != NULL ? vm->uuid : vm->name, "host", host);
    int rc = 0;
    if (p->base == NULL)
        rc = model_base_parse(e->req->snapshot, e->req->snapshot_len, &p->base, err);
    if (rc < 0 || (rc = place_job_init(p->base, request, p->reserved, &job, err)) < 0)
        return rc;
    p->placements++;
    _cleanup_json_ json_t *answer = place_run(&job, &(struct place_policies){0});
    if (json_is_string(json_object_get(answer, "host"))) {
        add_action(e, PLAN_START, v);
        json_array_append_new(
            p->reserved, json_pack("{s:s, s:O}", "host", host, "vm", json_array_get(job.vms, 0)));
        return 0;
    }
    if (json_object_get(answer, "wake") != NULL && wake_host_may_be_woken(e->model, vm->host)) {
        if (p->wake == NULL)
            p->wake = xcalloc((size_t)e->model->n_hosts, sizeof *p->wake);
        p->wake[vm->host] = true;
    }
    const json_t *rejected = json_array_get(json_object_get(answer, "rejected"), 0);
    const char *code = json_string_value(json_object_get(rejected, "code"));
    const char *message = json_string_value(json_object_get(rejected, "message"));
    struct fit_refusal why = {0};
    fit_refuse(&why, code != NULL ? fit_code_from_name(code) : FIT_POLICY, "cannot start %s: %s",
               vm_label(vm), message != NULL ? message : "its host does not accept it");
    add_refusal(e->result, v, &why);
    return 0;
}

/* Plans only the wake actions. The VMs start in the next plan. */
static int plan_wakes(const struct power_plan *p, struct err *err)
{
    struct evaluation *e = p->e;
    const struct planner_problem problem = {
        .model = e->model, .mode = PLANNER_MOVES, .now = e->now, .wake = p->wake, .seed = e->seed};
    planner_result_free(TAKE_PTR(e->result));
    return planner_run(&problem, &e->result, err);
}

static int by_falling_priority(const void *a, const void *b, void *model)
{
    const struct model_vm *vms = ((const struct model *)model)->vms;
    int x = *(const int *)a, y = *(const int *)b;
    if (vms[x].priority != vms[y].priority)
        return vms[x].priority > vms[y].priority ? -1 : 1;
    return x - y;
}

static int by_rising_priority(const void *a, const void *b, void *model)
{
    return by_falling_priority(b, a, model);
}

static bool needs_action(const struct evaluation *e, int v)
{
    const struct model_vm *vm = &e->model->vms[v];
    const struct objective *o = &e->objective;
    return vm->host != MODEL_NONE && policy_in_scope(&e->policy, vm) &&
           ((o->stop != NULL && o->stop[v] && vm->state == VM_RUNNING) ||
            (o->start != NULL && o->start[v] && vm->state == VM_STOPPED));
}

int evaluation_plan_vm_power(struct evaluation *e, struct err *err)
{
    const struct model *m = e->model;
    _cleanup_(power_plan_done) struct power_plan p = {.e = e, .reserved = json_array()};
    _cleanup_(freep) int *vms = xcalloc((size_t)m->n_vms + 1, sizeof *vms);
    size_t n = 0;
    for (int v = 0; v < m->n_vms; v++)
        if (needs_action(e, v))
            vms[n++] = v;
    bool sheds_load = e->objective.is_emergency && e->objective.stop != NULL;
    qsort_r(vms, n, sizeof *vms, sheds_load ? by_rising_priority : by_falling_priority, e->model);
    e->allowance.left = INT64_MAX; /* the hourly limit counts only migrations */
    int64_t most = e->objective.max_moves > 0 ? e->objective.max_moves : ACTIONS_MAX;
    int rc = evaluation_propose_nothing(e, "no VM needs to be stopped or started", err);
    for (size_t i = 0; rc == 0 && i < n && e->result->n_actions < MIN(most, ACTIONS_MAX); i++) {
        struct fit_refusal why = {0};
        int v = vms[i];
        if (check_vm(e, v, &why) != FIT_OK)
            add_refusal(e->result, v, &why);
        else if (m->vms[v].state == VM_RUNNING)
            add_action(e, PLAN_SHUTDOWN, v);
        else if (p.placements < PLACEMENTS_MAX)
            rc = plan_start(&p, v, err);
    }
    if (rc == 0 && e->result->n_actions == 0 && p.wake != NULL)
        rc = plan_wakes(&p, err);
    if (rc == 0 && e->result->n_actions > 0)
        e->result->reason[0] = '\0';
    return rc;
}
