#include "planner/worker/evaluate/vm_starts.h"

#include "planner/core/constraints/copy_rule.h"
#include "planner/core/constraints/kept_room.h"
#include "planner/core/place.h"
#include "planner/core/plan/predict.h"
#include "planner/core/wake.h"
#include "planner/worker/evaluate/handlers.h"
#include "planner/worker/sandbox/sandbox.h"
#include "proto/base/texts.h"
#include "proto/canon.h"
#include "proto/json_read.h"

#define PLACEMENTS_MAX 400 /* each one reads the whole fleet; the next plan continues */

/* ---- shared with shutdowns ---- */

void vm_power_add_refusal(struct planner_result *r, int vm, const struct fit_refusal *why)
{
    r->refusals = xrealloc(r->refusals, (size_t)r->n_refusals + 1, sizeof *r->refusals);
    struct planner_refusal *x = &r->refusals[r->n_refusals++];
    *x = (struct planner_refusal){.vm = vm, .host = MODEL_NONE, .nearest = MODEL_NONE, .why = *why};
    sandbox_text(x->code, sizeof x->code, "%s", fit_code_name(why->code));
    if (r->n_refusals == 1)
        sandbox_text(r->reason, sizeof r->reason, "%s", why->message);
}

struct planner_action *vm_power_add_action(struct planner_result *r, struct planner_action action)
{
    r->actions = xrealloc(r->actions, (size_t)r->n_actions + 1, sizeof *r->actions);
    r->actions[r->n_actions] = action;
    r->n_steps = MAX(r->n_steps, action.step + 1);
    return &r->actions[r->n_actions++];
}

enum fit_code vm_power_check(const struct model *m, int v, bool may_wake, struct fit_refusal *ret)
{
    const struct model_vm *vm = &m->vms[v];
    const struct model_host *host = &m->hosts[vm->host];
    const char *name = vm_label(vm);
    if (vm->manager != NULL || vm->carried)
        return fit_refuse(ret, FIT_MANAGED, "only the manager of %s may stop or start it", name);
    if (vm->persistent == TRI_NO)
        return fit_refuse(ret, FIT_POLICY, "%s is transient, so a shutdown would delete it", name);
    if (vm->in_flight)
        return fit_refuse(ret, FIT_IN_FLIGHT, "%s is being migrated", name);
    if (host->state == HOST_OFFLINE || host->state == HOST_UNKNOWN)
        return fit_refuse(ret, FIT_SOURCE_STATE, "%s is on %s, which is %s", name, host->name,
                          host_state_name(host->state));
    if (host->state == HOST_STANDBY && !(may_wake && wake_host_may_be_woken(m, vm->host)))
        return fit_refuse(ret, FIT_SOURCE_STATE,
                          "%s is on %s, which is in standby and cannot be woken", name, host->name);
    const char *keep = vm->keep_rule != MODEL_NONE ? m->rules[vm->keep_rule].name : "";
    if (starts_with(keep, MODEL_CLAIM))
        return fit_refuse(ret, FIT_IN_FLIGHT, "%s has to wait for another plan", name);
    /* The back-off after a failed migration does not delay a start. */
    const char *back_off = vm->state == VM_RUNNING ? MODEL_BACK_OFF : MODEL_BACK_OFF "the start";
    if (starts_with(keep, back_off))
        return fit_refuse(ret, FIT_BACK_OFF, "%s", keep + strlen(MODEL_BACK_OFF));
    return FIT_OK;
}

enum fit_code vm_power_check_backup(const struct model_vm *vm, struct fit_refusal *ret)
{
    /* A host reports a local hold as a backup, which may be reading the disks of a shut-off VM. */
    for (int i = 0; vm->state == VM_STOPPED && i < vm->blockers.n; i++)
        if (fit_blocker_code(vm->blockers.items[i]) == FIT_BACKUP)
            return fit_refuse(ret, FIT_HOLD, "%s is being backed up", vm_label(vm));
    return FIT_OK;
}

enum fit_code vm_power_check_hold(const struct model_vm *vm, msec now, struct fit_refusal *ret)
{
    if (vm_power_check_backup(vm, ret) != FIT_OK)
        return FIT_HOLD;
    if (vm->hold_until <= now || vm->hold_after_move == TRI_YES)
        return FIT_OK;
    return fit_refuse(ret, FIT_HOLD, "%s is held until %s", vm_label(vm),
                      TIME_TEXT(vm->hold_until));
}

/* ---- choosing the hosts ---- */

struct planned_starts {
    const struct vm_starts *in;
    struct planner_result *result;
    struct model_base *base;
    json_t *policies;   /* the active ones, as placement_run_on() takes them */
    json_t *reserved;   /* the VMs that have a host, as place_job_init() takes them */
    int *to;            /* [model's n_vms] the host of a start in this plan, or MODEL_NONE */
    bool *wake;         /* [n_hosts] */
    bool may_copy;      /* all hosts can copy the disks of a VM that is to start */
    bool obeys_cordons; /* some hosts start not even their own VMs under a cordon */
    int n_actions, n_placements;
};

static void planned_starts_done(struct planned_starts *p)
{
    model_base_free(p->base);
    json_decref(p->policies);
    json_decref(p->reserved);
    free(p->to);
    free(p->wake);
}

enum attempt {
    AT_HOME,       /* only the VM's own host */
    ANYWHERE,      /* any host that the policies allow */
    AT_HOME_ALONE, /* the VM's own host, even if a policy refuses it */
    WITH_DISKS,    /* like ANYWHERE, with a copy of the VM's local disks */
};

/* *ret is the answer of place_run(), with the placed VM as "placed". */
static int place(struct planned_starts *p, int v, enum attempt attempt, json_t **ret,
                 struct err *err)
{
    const struct model *m = p->in->model;
    bool stays = attempt == AT_HOME || attempt == AT_HOME_ALONE;
    const char *home = stays ? m->hosts[m->vms[v].host].name : NULL;
    _cleanup_json_ json_t *task =
        json_pack("{s:{s:s, s:i, s:s*}, s:O, s:o}", "request", "vm", m->vms[v].id, "n_plus", 0,
                  "host", home, "reserved", p->reserved, "policies",
                  attempt != AT_HOME_ALONE ? json_incref(p->policies) : json_array());
    if (attempt == WITH_DISKS)
        json_object_set_new(json_object_get(task, "request"), "copy_storage", json_true());
    p->n_placements++;
    return placement_choose_host(p->in->req, p->base, task, ret, err);
}

static void reserve(struct planned_starts *p, const json_t *answer, const char *host)
{
    json_array_append_new(p->reserved, json_pack("{s:s, s:O}", "host", host, "vm",
                                                 json_object_get(answer, "placed")));
}

static void add_wake(struct planned_starts *p, int host)
{
    p->n_actions += !p->wake[host];
    p->wake[host] = true;
}

/* Returns false if the answer has neither a host nor hosts to wake. */
static bool take_answer(struct planned_starts *p, int v, const json_t *answer)
{
    const struct model *m = p->in->model;
    const char *host = text_at(answer, "host");
    if (host != NULL) {
        p->to[v] = model_find_host(m, host);
        p->n_actions += p->to[v] == m->vms[v].host ? 1 : 2;
        reserve(p, answer, host);
        return true;
    }
    if (json_object_get(answer, "wake") == NULL || !p->in->req->power)
        return false;
    JSON_EACH (name, json_at(answer, "wake.hosts"))
        add_wake(p, model_find_host(m, json_string_value(name)));
    reserve(p, answer, text_of(answer, "wake.host"));
    return true;
}

/* Returns 1 if the VM's own host takes it without a drawback, or has to wake first. */
static int try_own_host(struct planned_starts *p, int v, struct err *err)
{
    const struct model *m = p->in->model;
    _cleanup_json_ json_t *answer = NULL;
    if (m->hosts[m->vms[v].host].state == HOST_STANDBY) {
        add_wake(p, m->vms[v].host);
        return 1;
    }
    if (m->hosts[m->vms[v].host].state == HOST_CORDONED)
        return 0; /* it is the last resort */
    if (place(p, v, AT_HOME, &answer, err) < 0)
        return -(int)err->code;
    const json_t *rank = json_array_get(json_object_get(answer, "ranking"), 0);
    if (text_at(answer, "host") == NULL)
        return 0;
    if (json_object_get(rank, "drawback") != NULL && !kept_room_vm_is_tied(m, v))
        return 0;
    return take_answer(p, v, answer);
}

static bool may_change_host(const struct planned_starts *p, int v)
{
    const struct model_vm *vm = &p->in->model->vms[v];
    if (p->in->resumes)
        return false;
    bool has_room_in_plan = p->n_actions + 2 <= p->in->actions_max;
    return has_room_in_plan && vm->hold_until <= p->in->now && vm->keep_rule == MODEL_NONE;
}

/* Returns 1 if another host takes the VM with a copy of its disks. */
static int try_with_disks(struct planned_starts *p, int v, struct err *err)
{
    _cleanup_json_ json_t *answer = NULL;
    if (!p->may_copy || !may_change_host(p, v))
        return 0;
    if (!copy_rule_allows_copy_to_start(p->in->model, v, p->in->asks_to_copy))
        return 0;
    if (place(p, v, WITH_DISKS, &answer, err) < 0)
        return -(int)err->code;
    return take_answer(p, v, answer);
}

static const char *explain_other_hosts(const struct planned_starts *p, int v)
{
    const struct model *m = p->in->model;
    if (!may_change_host(p, v))
        return "";
    if (fit_has_local_disk(&m->vms[v], &m->hosts[m->vms[v].host]) &&
        !copy_rule_allows_copy_to_start(m, v, p->in->asks_to_copy))
        return "; no other host can take it, because " STORAGE_LOCAL_KEY " keeps its disk there";
    return "; no other host can take it";
}

static int try_other_hosts(struct planned_starts *p, int v, struct err *err)
{
    const struct model *m = p->in->model;
    _cleanup_json_ json_t *anywhere = NULL, *at_home = NULL;
    if (may_change_host(p, v)) {
        if (place(p, v, ANYWHERE, &anywhere, err) < 0)
            return -(int)err->code;
        if (take_answer(p, v, anywhere))
            return 0;
    }
    bool is_closed = p->obeys_cordons && m->hosts[m->vms[v].host].state == HOST_CORDONED;
    if (!is_closed && place(p, v, AT_HOME_ALONE, &at_home, err) < 0)
        return -(int)err->code;
    if (take_answer(p, v, at_home))
        return 0;
    int rc = try_with_disks(p, v, err);
    if (rc != 0)
        return MIN(rc, 0);
    const json_t *rejected = json_array_get(json_object_get(at_home, "rejected"), 0);
    enum fit_code code = fit_code_from_name(text_of(rejected, "code"));
    struct fit_refusal why = {0};
    fit_refuse(&why, code != FIT_COUNT ? code : FIT_LOAD, "cannot start %s: %s%s",
               vm_label(&m->vms[v]), text_or(rejected, "message", "its host does not accept it"),
               explain_other_hosts(p, v));
    vm_power_add_refusal(p->result, v, &why);
    return 0;
}

/* A VM that can run only on its own host goes before those that have a choice. */
static int by_urgency(const void *a, const void *b, void *model)
{
    const struct model *m = model;
    int x = *(const int *)a, y = *(const int *)b;
    if (kept_room_vm_is_tied(m, x) != kept_room_vm_is_tied(m, y))
        return kept_room_vm_is_tied(m, x) ? -1 : 1;
    if (m->vms[x].priority != m->vms[y].priority)
        return m->vms[x].priority > m->vms[y].priority ? -1 : 1;
    return x - y;
}

static bool is_full(const struct planned_starts *p)
{
    return p->n_actions >= p->in->actions_max || p->n_placements >= PLACEMENTS_MAX;
}

/* All VMs try their own host first, so that none takes the room of another. */
static int choose_hosts(struct planned_starts *p, struct err *err)
{
    _cleanup_(freep) int *vms = xmemdup(p->in->vms, p->in->n_vms * sizeof *vms);
    size_t n_left = 0;
    qsort_r(vms, p->in->n_vms, sizeof *vms, by_urgency, (void *)p->in->model);
    for (size_t i = 0; i < p->in->n_vms && !is_full(p) && n_left < PLACEMENTS_MAX / 4; i++) {
        int rc = try_own_host(p, vms[i], err);
        if (rc < 0)
            return rc;
        if (rc == 0)
            vms[n_left++] = vms[i];
    }
    for (size_t i = 0; i < n_left && !is_full(p); i++)
        if (try_other_hosts(p, vms[i], err) < 0)
            return -(int)err->code;
    return 0;
}

/* ---- the actions ---- */

/* Returns true if the step has room for another migration between these hosts. */
static bool step_takes(const struct model *m, const struct planner_result *r, int step, int from,
                       int to)
{
    int64_t total = 0, out = 0, in = 0;
    for (const struct planner_action *a = r->actions; a < r->actions + r->n_actions; a++) {
        if (a->type != PLAN_MIGRATE || a->step != step)
            continue;
        total++;
        out += a->from == from;
        in += a->to == to;
    }
    if (total == 0)
        return true;
    return total < m->limits.total && out < m->limits.outflow_per_host &&
           in < m->limits.inflow_per_host;
}

static void add_relocation(const struct planned_starts *p, int v, int step)
{
    const struct model *m = p->in->model;
    struct planner_action move = {.type = PLAN_MIGRATE,
                                  .vm = v,
                                  .from = m->vms[v].host,
                                  .to = p->to[v],
                                  .step = step,
                                  .how.mode = MIGRATE_OFFLINE,
                                  .reason =
                                      "the definition moves to the host on which the VM starts"};
    if (fit_offline(m, v, move.to, false, NULL) != FIT_OK) {
        const struct migration_choice copy = {.mode = MIGRATE_OFFLINE,
                                              .storage = MIGRATE_STORAGE_ALL};
        predict_as_asked(m, v, move.from, move.to, &copy, &move.how, &move.estimate);
        sandbox_text(move.reason, sizeof move.reason,
                     "%s cannot start on %s, so its disks move to another host",
                     vm_label(&m->vms[v]), m->hosts[move.from].name);
        p->result->makespan_ms += move.estimate.ms;
    }
    vm_power_add_action(p->result, move);
}

static void add_start(const struct planned_starts *p, int v)
{
    const struct model *m = p->in->model;
    int from = m->vms[v].host, to = p->to[v], step = 0;
    if (from != to) {
        while (!step_takes(m, p->result, step, from, to))
            step++;
        add_relocation(p, v, step++);
    }
    struct planner_action *start = vm_power_add_action(
        p->result,
        (struct planner_action){.type = PLAN_START, .vm = v, .from = to, .to = to, .step = step});
    sandbox_text(start->reason, sizeof start->reason, "%s", p->in->reason);
}

/* A boot takes minutes, so no step comes after it. */
static void add_wakes(const struct planned_starts *p)
{
    const struct model *m = p->in->model;
    int step = MAX(p->result->n_steps - 1, 0);
    for (int h = 0; h < m->n_hosts && p->result->n_actions < p->in->actions_max; h++) {
        if (!p->wake[h])
            continue;
        struct planner_action wake = wake_make_action(m, h);
        wake.step = step;
        sandbox_text(wake.reason, sizeof wake.reason,
                     "%s is in standby, and VMs that are to start need it", m->hosts[h].name);
        vm_power_add_action(p->result, wake);
        p->result->makespan_ms = MAX(p->result->makespan_ms, wake.estimate.ms);
    }
}

static int by_step_and_subject(const void *a, const void *b)
{
    const struct planner_action *x = a, *y = b;
    if (x->step != y->step)
        return x->step - y->step;
    return x->vm != y->vm ? x->vm - y->vm : x->to - y->to;
}

int vm_starts_plan(const struct vm_starts *starts, struct planner_result *result, struct err *err)
{
    const struct model *m = starts->model;
    if (starts->n_vms == 0)
        return 0;
    _cleanup_json_ json_t *state = json_loads(or_empty(m->decision_state_json), 0, NULL);
    _cleanup_(planned_starts_done) struct planned_starts p = {
        .may_copy = !json_path_is_true(state, "starts_copy_no_disks"),
        .obeys_cordons = json_path_is_true(state, "starts_obey_cordons"),
        .in = starts,
        .result = result,
        .policies = m->guards_json != NULL ? json_loads(m->guards_json, 0, NULL) : json_array(),
        .reserved = json_array(),
        .to = xcalloc((size_t)m->n_vms, sizeof *p.to),
        .wake = xcalloc((size_t)m->n_hosts, sizeof *p.wake),
        .n_actions = result->n_actions};
    for (int v = 0; v < m->n_vms; v++)
        p.to[v] = MODEL_NONE;
    if (model_base_parse(starts->req->snapshot, starts->req->snapshot_len, &p.base, err) < 0 ||
        choose_hosts(&p, err) < 0)
        return -(int)err->code;
    for (int v = 0; v < m->n_vms; v++)
        if (p.to[v] != MODEL_NONE)
            add_start(&p, v);
    if (!starts->awaits_wake && !starts->resumes)
        add_wakes(&p);
    if (result->n_steps > 1)
        qsort(result->actions, (size_t)result->n_actions, sizeof *result->actions,
              by_step_and_subject);
    return 0;
}
