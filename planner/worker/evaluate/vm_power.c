#include "planner/worker/evaluate/vm_power.h"

#include "planner/core/constraints/kept_room.h"
#include "planner/core/model/power_policies.h"
#include "planner/core/model/tag_key.h"
#include "planner/worker/evaluate/evaluate_priv.h"
#include "planner/worker/evaluate/unmet.h"
#include "planner/worker/evaluate/vm_starts.h"
#include "proto/base/shell.h"
#include "proto/base/texts.h"
#include "proto/canon.h"

#define ANNOUNCEMENTS_MAX 1000 /* of each kind; the leader reads them for every snapshot */
#define NAMED_VMS_MAX 20       /* in one finding */

/* ---- which VMs ---- */

static bool needs_action(const struct evaluation *e, int v)
{
    const struct model_vm *vm = &e->model->vms[v];
    const struct objective *o = &e->objective;
    if (vm->host == MODEL_NONE || !policy_in_scope(&e->policy, vm))
        return false;
    if (vm->state == VM_RUNNING)
        return o->stop != NULL && o->stop[v];
    return vm->state == VM_STOPPED && o->start != NULL && o->start[v];
}

/* A user's start wins, except in an emergency. A time limit does not bind a safety policy, because
 * the user could not know of a danger that arises later. */
static enum fit_code check_users_start(const struct evaluation *e, const struct model_vm *vm,
                                       struct fit_refusal *ret)
{
    if (vm->state != VM_RUNNING || e->objective.is_emergency)
        return FIT_OK;
    if (power_policies_allow(vm->runs_despite, e->policy.name))
        return fit_refuse(ret, FIT_HOLD, "a user has started %s, so it runs until its next stop",
                          vm_label(vm));
    if (vm->runs_until > e->now && !policy_overrides_holds(&e->policy))
        return fit_refuse(ret, FIT_HOLD, "a user has started %s to run until %s", vm_label(vm),
                          TIME_TEXT(vm->runs_until));
    return FIT_OK;
}

static enum fit_code refuse_untagged(const struct evaluation *e, const struct model_vm *vm,
                                     struct fit_refusal *ret)
{
    const char *others = model_tag(&vm->tags, TAG_POWER_POLICY);
    _cleanup_(freep) char *value =
        others != NULL ? xasprintf("%s,%s", others, e->policy.name) : xstrdup(e->policy.name);
    return fit_refuse(ret, FIT_POLICY, "this policy may not stop or start %s; to allow it, run: %s",
                      vm_label(vm),
                      SHELL("skein vm tag %s %s=%s", shell_choose_vm_name_or_uuid(vm->name, vm->id),
                            TAG_POWER_POLICY, value));
}

static enum fit_code check_vm(const struct evaluation *e, int v, struct fit_refusal *ret)
{
    const struct model_vm *vm = &e->model->vms[v];
    const struct model_host *host = &e->model->hosts[vm->host];
    const char *name = vm_label(vm);
    if (!power_policies_allow(model_tag(&vm->tags, TAG_POWER_POLICY), e->policy.name))
        return refuse_untagged(e, vm, ret);
    if (check_users_start(e, vm, ret) != FIT_OK)
        return FIT_HOLD;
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
    if (e->wishes != NULL && vm_power_check_hold(vm, e->now, ret) != FIT_OK)
        return FIT_HOLD;
    return vm_power_check(e->model, v, e->req->power, ret);
}

/* ---- c:stop(), c:retire(), c:start() and c:run() ---- */

static void mark_vm(const struct evaluation *e, bool **marks, int v)
{
    if (*marks == NULL)
        *marks = xcalloc((size_t)e->model->n_vms, sizeof **marks);
    (*marks)[v] = true;
}

static bool is_retired(const struct evaluation *e, int v)
{
    return e->objective.retire != NULL && e->objective.retire[v];
}

/* For a VM that this policy has not stopped: returns true if the request may start it. */
static bool may_take_over(struct wishes *w, int v, const struct api_vm_power *request)
{
    struct evaluation *e = w->e;
    const struct model_vm *vm = &e->model->vms[v];
    const struct model_host *host = &e->model->hosts[vm->host];
    bool is_tagged = power_policies_allow(model_tag(&vm->tags, TAG_POWER_POLICY), e->policy.name);
    struct fit_refusal why;
    if (vm->stopped_by != NULL)
        fit_refuse(&why, FIT_POLICY, "policy %s has stopped it", vm->stopped_by);
    else if (!request->starts_any)
        fit_refuse(&why, FIT_POLICY, "this policy has not stopped it; c:run also starts such a VM");
    else if (host->state == HOST_DRAINING || host->state == HOST_MAINTENANCE)
        fit_refuse(&why, FIT_SOURCE_STATE, "%s is out of service", host->name);
    else if (vm_power_check_hold(vm, e->now, &why) == FIT_OK)
        return true;
    sandbox_text(w->remark, sizeof w->remark, "%s stays shut off, because %s", vm_label(vm),
                 why.message);
    /* c:start is often given all stopped VMs, including those of other policies. */
    if (request->starts_any || (is_tagged && vm->stopped_by == NULL))
        unmet_add(e, vm->id, "%s", w->remark);
    return false;
}

static bool add_vm(struct wishes *w, int v, const struct api_vm_power *request)
{
    struct evaluation *e = w->e;
    const struct model_vm *vm = &e->model->vms[v];
    if (vm->host == MODEL_NONE || !policy_in_scope(&e->policy, vm))
        return false;
    if (request->is_final)
        mark_vm(e, &e->objective.retire, v);
    /* Such a VM needs no action, because the leader only makes its stop final. */
    if (request->is_final && vm->state == VM_STOPPED)
        return text_is(vm->stopped_by, e->policy.name);
    if (vm->state != (request->starts ? VM_STOPPED : VM_RUNNING))
        return false;
    bool is_foreign = request->starts && !text_is(vm->stopped_by, e->policy.name);
    if (is_foreign && !may_take_over(w, v, request))
        return false;
    mark_vm(e, request->starts ? &e->objective.start : &e->objective.stop, v);
    free(w->vm_power_why[v]);
    w->vm_power_why[v] = xasprintf(
        "%s should %s%s%s%s", vm_label(vm), request->starts ? "start" : "shut down",
        request->is_final ? " for good" : "", request->why[0] != '\0' ? ": " : "", request->why);
    struct fit_refusal ignored;
    return check_vm(e, v, &ignored) == FIT_OK;
}

bool vm_power_add_wish(void *wishes, const struct api_vm_power *request)
{
    bool is_accepted = false;
    for (size_t i = 0; i < request->n_vms; i++)
        is_accepted |= add_vm(wishes, request->vms[i], request);
    return is_accepted;
}

void vm_power_announce(void *wishes, int v, msec at)
{
    struct wishes *w = wishes;
    const struct model_vm *vm = &w->e->model->vms[v];
    const char *policy = w->e->policy.name;
    if (!power_policies_allow(model_tag(&vm->tags, TAG_POWER_POLICY), policy))
        return;
    if (vm->state != VM_RUNNING && !text_is(vm->stopped_by, policy))
        return;
    if (vm->state == VM_STOPPED && needs_action(w->e, v)) /* its start is overdue */
        at = 0;
    json_t **events = vm->state == VM_RUNNING ? &w->next_stops : &w->next_starts;
    if (*events == NULL)
        *events = json_object();
    if (json_object_size(*events) < ANNOUNCEMENTS_MAX)
        json_object_set_new(*events, vm->id, json_integer(at));
}

/* ---- regaining room ---- */

struct shortage {
    int64_t mib, vcpus; /* positive: the host lacks this much */
    int waiting;        /* a VM that is to start, or MODEL_NONE */
};

static void add_to_shortage(struct shortage *s, const struct model_vm *vm, int sign)
{
    s->mib += sign * known_or_zero(vm->memory_mib);
    s->vcpus += sign * known_or_zero(vm->vcpus);
}

static struct shortage find_shortage(const struct evaluation *e, const struct model_host *h)
{
    const struct model *m = e->model;
    struct shortage s = {.mib = -known_or_zero(host_memory_for_vms_mib(h)),
                         .vcpus = -known_or_zero(host_vcpus(h)),
                         .waiting = MODEL_NONE};
    for (int i = 0; i < h->n_vms; i++) {
        struct fit_refusal ignored;
        int v = h->vms[i];
        if (vm_takes_resources(&m->vms[v])) {
            add_to_shortage(&s, &m->vms[v], 1);
        } else if (needs_action(e, v) && kept_room_is_for(m, v) &&
                   check_vm(e, v, &ignored) == FIT_OK) {
            add_to_shortage(&s, &m->vms[v], 1);
            s.waiting = v;
        }
    }
    return s;
}

static bool may_make_room(const struct wishes *w, int v)
{
    const struct evaluation *e = w->e;
    if (w->of[v] != NULL || !policy_in_scope(&e->policy, &e->model->vms[v]))
        return false;
    return !kept_room_vm_is_tied(e->model, v) &&
           fit_movable(e->model, v, e->now, e->policy.cooldown_ms, false, NULL) == FIT_OK;
}

/* Returns the smallest VM that ends the shortage of memory, or else the largest, or MODEL_NONE. */
static int choose_vm_to_move(const struct wishes *w, const struct model_host *h, int64_t mib)
{
    const struct model_vm *vms = w->e->model->vms;
    int best = MODEL_NONE;
    for (int i = 0; i < h->n_vms; i++) {
        int v = h->vms[i];
        if (!may_make_room(w, v))
            continue;
        bool is_better = best == MODEL_NONE;
        if (!is_better && vms[best].memory_mib < mib)
            is_better = vms[v].memory_mib > vms[best].memory_mib;
        else if (!is_better)
            is_better = vms[v].memory_mib >= mib && vms[v].memory_mib < vms[best].memory_mib;
        if (is_better)
            best = v;
    }
    return best;
}

static void regain_room_on(struct wishes *w, int host, struct shortage s, const bool *others)
{
    const struct model *m = w->e->model;
    _cleanup_(freep) char *why = xasprintf("%s needs the room, because it can start only on %s",
                                           vm_label(&m->vms[s.waiting]), m->hosts[host].name);
    while (s.mib > 0 || s.vcpus > 0) {
        int v = choose_vm_to_move(w, &m->hosts[host], s.mib);
        if (v == MODEL_NONE)
            return;
        wishes_add(w, v, others, WISH_MUST, why);
        if (w->of[v] == NULL) /* the plan is full */
            return;
        add_to_shortage(&s, &m->vms[v], -1);
    }
}

void vm_power_regain_room(struct wishes *w)
{
    const struct model *m = w->e->model;
    if (w->e->objective.start == NULL)
        return;
    _cleanup_(freep) bool *others = memset(xmalloc((size_t)m->n_hosts), true, (size_t)m->n_hosts);
    for (int h = 0; h < m->n_hosts; h++) {
        struct shortage s = find_shortage(w->e, &m->hosts[h]);
        others[h] = false;
        if (s.waiting != MODEL_NONE && m->hosts[h].state == HOST_UP)
            regain_room_on(w, h, s, others);
        others[h] = true;
    }
}

/* ---- the plan ---- */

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

/* A standing order counts every action, and approves a plan only as a whole. */
static int count_allowed_actions(const struct evaluation *e)
{
    const char *text = e->model->decision_state_json;
    _cleanup_json_ json_t *state = text != NULL ? json_loads(text, 0, NULL) : NULL;
    json_int_t budget = json_integer_value(
        json_object_get(json_object_get(state, "order_budgets"), e->policy.name));
    int64_t most = VM_POWER_ACTIONS_MAX;
    if (e->objective.max_moves > 0)
        most = MIN(most, e->objective.max_moves);
    return (int)(budget > 0 ? MIN(most, (int64_t)budget) : most);
}

static void add_shutdown(struct evaluation *e, int vm)
{
    int host = e->model->vms[vm].host;
    struct planner_action *a = vm_power_add_action(
        e->result,
        (struct planner_action){.type = PLAN_SHUTDOWN, .vm = vm, .from = host, .to = host});
    a->is_final = is_retired(e, vm);
    sandbox_text(a->reason, sizeof a->reason, "policy %s shuts down the VM", e->policy.name);
}

static void describe_actions(struct evaluation *e)
{
    struct planner_result *r = e->result;
    for (struct planner_action *a = r->actions; a < r->actions + r->n_actions; a++) {
        if (a->type != PLAN_START && a->type != PLAN_SHUTDOWN)
            continue;
        if (e->wishes != NULL)
            sandbox_text(a->reason, sizeof a->reason, "%s", e->wishes->vm_power_why[a->vm]);
        if (a->type == PLAN_START) {
            evaluation_load_shared(e);
            shared_describe_objections(e->shared, a->vm, a->to, a->overrides);
        }
    }
    if (r->n_actions > 0)
        r->reason[0] = '\0';
}

static void note_unstarted(struct evaluation *e, const struct model_vm *vm, const char *obstacle)
{
    if (e->not_started[0] == '\0') {
        sandbox_text(e->not_started, sizeof e->not_started, "%s", obstacle);
        return;
    }
    if (e->also_not_started == NULL)
        e->also_not_started = json_array();
    json_array_append_new(e->also_not_started, clean_json(vm_label(vm)));
}

/* Keeps a refusal for the policy's health, unless it passes by itself or a user has asked for it.
 */
static void note_obstacles(struct evaluation *e)
{
    const struct planner_result *r = e->result;
    for (int i = 0; i < r->n_refusals; i++) {
        const struct fit_refusal *why = &r->refusals[i].why;
        int vm = r->refusals[i].vm;
        if (vm == MODEL_NONE || why->code == FIT_IN_FLIGHT || why->code == FIT_BACK_OFF)
            continue;
        if (e->model->vms[vm].state == VM_STOPPED)
            note_unstarted(e, &e->model->vms[vm], why->message);
        else if (e->wishes == NULL || why->code == FIT_HOLD)
            continue;
        else if (e->not_stopped[0] == '\0')
            sandbox_text(e->not_stopped, sizeof e->not_stopped, "%s", why->message);
        unmet_add(e, e->model->vms[vm].id, "%s", why->message);
    }
}

json_t *vm_power_list_stops(const struct evaluation *e)
{
    json_t *uuids = json_array();
    if (e->objective.stop == NULL || e->objective.is_emergency)
        return uuids;
    for (int v = 0; v < e->model->n_vms; v++) {
        const struct model_vm *vm = &e->model->vms[v];
        struct fit_refusal ignored;
        if (vm->state != VM_RUNNING || !needs_action(e, v))
            continue;
        if (check_users_start(e, vm, &ignored) == FIT_OK)
            json_array_append_new(uuids, json_string(vm->id));
    }
    return uuids;
}

static bool needs_release(const struct evaluation *e, int v)
{
    const struct model_vm *vm = &e->model->vms[v];
    struct fit_refusal ignored;
    if (vm->state == VM_STOPPED)
        return needs_action(e, v) && check_vm(e, v, &ignored) == FIT_SOURCE_STATE;
    if (vm->state != VM_RUNNING || !power_policies_allow(vm->runs_despite, e->policy.name))
        return false;
    return !needs_action(e, v);
}

json_t *vm_power_list_releases(const struct evaluation *e)
{
    json_t *uuids = json_array();
    /* Without its data, the policy has not said whether a VM may run. */
    if (e->model == NULL || e->decision == DECISION_NO_DATA)
        return uuids;
    for (int v = 0; v < e->model->n_vms; v++) {
        const struct model_vm *vm = &e->model->vms[v];
        if (needs_release(e, v))
            json_array_append_new(uuids, json_string(vm->id));
        else if (is_retired(e, v) && !needs_action(e, v) && text_is(vm->stopped_by, e->policy.name))
            json_array_append_new(uuids, json_pack("{s:s}", "retire", vm->id));
    }
    return uuids;
}

static void note_abandoned_vms(struct evaluation *e)
{
    for (int v = 0; e->model != NULL && v < e->model->n_vms; v++) {
        const struct model_vm *vm = &e->model->vms[v];
        struct fit_refusal ignored;
        if (vm->state != VM_STOPPED || !text_is(vm->stopped_by, e->policy.name))
            continue;
        if (policy_in_scope(&e->policy, vm) || vm_power_check_hold(vm, e->now, &ignored) != FIT_OK)
            continue;
        _cleanup_(freep) char *obstacle = xasprintf(
            "%s has left the policy's scope since the policy stopped it; to start it, run: %s",
            vm_label(vm),
            SHELL("skein vm start %s", shell_choose_vm_name_or_uuid(vm->name, vm->id)));
        note_unstarted(e, vm, obstacle);
    }
}

json_t *vm_power_describe_unstarted(struct evaluation *e)
{
    _cleanup_(buf_done) struct buf text = {0};
    note_abandoned_vms(e);
    if (e->not_started[0] == '\0')
        return NULL;
    size_t n = json_array_size(e->also_not_started);
    _cleanup_(freep) char *obstacle = sandbox_clean_text(e->not_started, strlen(e->not_started));
    buf_adds(&text, obstacle);
    for (size_t i = 0; i < n && i < NAMED_VMS_MAX; i++)
        buf_addf(&text, "%s%s", i > 0 ? ", " : "; also not started: ",
                 json_string_value(json_array_get(e->also_not_started, i)));
    if (n > NAMED_VMS_MAX)
        buf_addf(&text, " and %zu more", n - NAMED_VMS_MAX);
    return json_string(text.data);
}

int vm_power_plan(struct evaluation *e, struct err *err)
{
    const struct model *m = e->model;
    _cleanup_(freep) int *vms = xcalloc((size_t)m->n_vms + 1, sizeof *vms);
    _cleanup_(freep) char *reason = xasprintf("policy %s starts the VM", e->policy.name);
    struct vm_starts starts = {.req = e->req,
                               .model = m,
                               .now = e->now,
                               .vms = vms,
                               .actions_max = count_allowed_actions(e),
                               .reason = reason,
                               .asks_to_copy = e->objective.copy_storage};
    size_t n = 0;
    for (int v = 0; v < m->n_vms; v++)
        if (needs_action(e, v))
            vms[n++] = v;
    bool sheds_load = e->objective.is_emergency && e->objective.stop != NULL;
    qsort_r(vms, n, sizeof *vms, sheds_load ? by_rising_priority : by_falling_priority, e->model);
    e->allowance.left = INT64_MAX; /* the hourly limit counts only migrations */
    if (evaluation_propose_nothing(e, "no VM needs to be stopped or started", err) < 0)
        return -(int)err->code;
    for (size_t i = 0; i < n && e->result->n_actions < starts.actions_max; i++) {
        struct fit_refusal why = {0};
        if (check_vm(e, vms[i], &why) != FIT_OK)
            vm_power_add_refusal(e->result, vms[i], &why);
        else if (m->vms[vms[i]].state == VM_RUNNING)
            add_shutdown(e, vms[i]);
        else
            vms[starts.n_vms++] = vms[i];
    }
    if (vm_starts_plan(&starts, e->result, err) < 0)
        return -(int)err->code;
    describe_actions(e);
    note_obstacles(e);
    return 0;
}
