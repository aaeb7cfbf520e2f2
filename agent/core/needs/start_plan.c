#include "agent/core/needs/start_plan.h"

#include <inttypes.h>
#include <stdio.h>

#include "agent/core/base/task.h"
#include "agent/core/model/snapshot.h"
#include "agent/core/orders/spread_request.h"
#include "agent/core/orders/start_request.h"
#include "agent/core/plan/work.h"
#include "agent/core/planning/placement.h"
#include "planner/core/model/fleet_json.h"
#include "planner/core/place.h"
#include "planner/core/plan/plan_doc.h"
#include "planner/core/wake.h"
#include "proto/base/shell.h"
#include "proto/json_read.h"
#include "proto/json_write.h"

/* Each start is {"uuid", "host", "vm"}, with "vm" in the format of a snapshot. `wakes` maps each
 * host in standby that is needed to the UUID of a VM that needs it. */
struct starts {
    json_t *list, *wakes;
};

static void starts_done(struct starts *starts)
{
    json_decref(starts->list);
    json_decref(starts->wakes);
}

static int add_wakes(const struct model *m, json_t *wakes, struct planner_action *ret)
{
    int n = 0;
    JSON_EACH_MEMBER (name, uuid, wakes) {
        int host = model_find_host(m, name);
        ret[n] = wake_make_action(m, host);
        snprintf(ret[n].reason, sizeof ret[n].reason,
                 "%s is in standby, and the start of %s needs it", m->hosts[host].name,
                 vm_label(&m->vms[model_find_vm(m, json_string_value(uuid))]));
        n++;
    }
    return n;
}

static int add_relocations(const struct model *m, const json_t *starts, int step,
                           struct planner_action *ret)
{
    int n = 0;
    JSON_EACH (start, starts) {
        int vm = model_find_vm(m, text_of(start, "uuid"));
        int to = model_find_host(m, text_of(start, "host"));
        if (m->vms[vm].host == to)
            continue;
        ret[n++] = (struct planner_action){
            .type = PLAN_MIGRATE,
            .vm = vm,
            .from = m->vms[vm].host,
            .to = to,
            .step = step,
            .how.mode = MIGRATE_OFFLINE,
            .reason = "the definition moves to the host on which the VM starts"};
    }
    return n;
}

static struct planner_action make_start(const struct model *m, const json_t *command,
                                        const json_t *start, int step)
{
    int vm = model_find_vm(m, text_of(start, "uuid"));
    int to = model_find_host(m, text_of(start, "host"));
    const struct model_vm *v = &m->vms[vm];
    struct planner_action action = {
        .type = PLAN_START, .vm = vm, .from = to, .to = to, .step = step};
    snprintf(action.reason, sizeof action.reason,
             "%s with %" PRId64 " vCPU%s and %" PRId64 " MiB%s",
             json_at(command, "source") != NULL ? "define and start a new VM" : "start the VM",
             v->vcpus, v->vcpus == 1 ? "" : "s", v->memory_mib,
             json_path_is_true(command, "privileged")
                 ? "; PRIVILEGED: its definition gives access to the host"
                 : "");
    return action;
}

/* The plan's steps are the wake-ups, the moves of definitions, and the starts. */
static int make_body(const struct model *m, const char *reason, const json_t *command,
                     const struct starts *starts, struct evaluated *ret, struct err *err)
{
    JSON_EACH (item, starts->list)
        if (model_find_vm(m, text_of(item, "uuid")) == MODEL_NONE ||
            model_find_host(m, text_of(item, "host")) == MODEL_NONE)
            return err_set(err, ERR_NOT_FOUND, "VM %s or host %s is not known",
                           text_of(item, "uuid"), text_of(item, "host"));
    json_t *source = json_object_get(command, "source");
    _cleanup_(freep) struct planner_action *actions = xcalloc(
        json_object_size(starts->wakes) + 2 * json_array_size(starts->list), sizeof *actions);
    int n = add_wakes(m, starts->wakes, actions), steps = n > 0;
    int n_relocations = add_relocations(m, starts->list, steps, &actions[n]);
    n += n_relocations;
    steps += n_relocations > 0;
    JSON_EACH (item, starts->list)
        actions[n++] = make_start(m, command, item, steps);
    steps++;
    _cleanup_(freep) struct planner_forecast *none = xcalloc((size_t)m->n_hosts + 1, sizeof *none);
    const struct planner_result result = {.actions = actions,
                                          .n_actions = n,
                                          .n_steps = steps,
                                          .stopped_by = "",
                                          .before = none,
                                          .after = none};
    const struct plan_origin origin = {.class = "user", .reason = reason, .seed = m->seed};
    _cleanup_json_ json_t *body = NULL;
    int rc = plan_body_new(m, &result, &origin, &body, err);
    if (rc < 0)
        return rc;
    json_t *step = json_array_get(json_object_get(body, "steps"), (size_t)steps - 1);
    json_t *start = json_array_get(json_object_get(step, "actions"), 0);
    if (source != NULL) {
        json_object_set(start, "definition", source);
        json_object_set(start, "placement", json_object_get(command, "placement"));
    }
    return canon_dump(body, &ret->body, &ret->body_len, err);
}

/* A plan whose actions have all ended stays open until the hosts have reported its VMs. A plan that
 * stays open for other actions no longer has a say in a VM whose start has ended. */
static bool is_pending_start(const struct plan *p, const struct plan_item *i)
{
    if (i->move->type != PLAN_START)
        return false;
    /* Less urgent work gives way to the user until it has a permit (arbiter/claims.h). */
    bool is_less_urgent = work_of(p->body)->priority > work_get(WORK_USER)->priority;
    if (is_less_urgent && plan_item_state(i) == SKEIN__ACTION_STATE__ACTION_PENDING)
        return false;
    return !plan_action_ended(plan_item_state(i)) || plan_step(p) == p->body->n_steps;
}

/* name is NULL for a defined VM. Each request for a new VM may have generated another UUID. */
static int check_not_pending(const struct state *state, const char *uuid, const char *name,
                             struct err *err)
{
    FOR_EACH_PLAN_NEWEST_FIRST (p, state) {
        const struct plan_body *body = p->body;
        for (size_t k = 0; !plan_state_ended(p->state) && k < body->n_moves; k++) {
            const struct plan_move *m = p->items[k].move;
            if (is_pending_start(p, &p->items[k]) &&
                (strcmp(m->uuid, uuid) == 0 || (name != NULL && strcmp(m->vm, name) == 0)))
                return err_set(
                    err, ERR_EXISTS,
                    "plan %s already starts VM %s on %s; approve or cancel that plan; try: %s",
                    body->id, m->vm, m->to, SHELL("skein plan show %s", body->id));
        }
    }
    return 0;
}

struct plan_task {
    struct needs *needs;
    const struct view *view;
    const struct state *state;
    uint64_t seed;
    /* Valid only for the task's work. */
    struct step *s;
    const Skein__RequestRecord *request;
    const char *reason;
};

static struct fleet_model *build_fleet(const struct plan_task *task, struct err *err)
{
    const struct purpose purpose = {.asked = true};
    struct fleet_model *fleet = planning_build_fleet(task->needs->planning, task->s, task->view,
                                                     task->state, &purpose, task->seed, err);
    /* planning_check_start_host() counts the reservations, without the VM's own. */
    if (fleet != NULL)
        json_object_del(fleet->terms, "reservations");
    return fleet;
}

/* Adds one start, if its host can take the VM. placement is NULL for a defined VM. */
static int add_start(const struct plan_task *task, const struct fleet_model *fleet,
                     const json_t *placement, const char *uuid, const char *host,
                     struct starts *starts, struct err *err)
{
    _cleanup_json_ json_t *vm = NULL, *wake = NULL;
    if (check_not_pending(task->state, uuid, text_at(placement, "name"), err) < 0 ||
        planning_check_start_host(task->needs->planning, task->s, task->view, fleet, placement,
                                  uuid, host, &vm, &wake, err) < 0)
        return -(int)err->code;
    json_array_append_new(starts->list,
                          json_pack("{s:s, s:s, s:O}", "uuid", uuid, "host", host, "vm", vm));
    JSON_EACH (name, wake)
        json_put_string(starts->wakes, json_string_value(name), uuid);
    return 0;
}

/* Each VM must fit beside the earlier ones, which a model of its own assumes to run. */
static int add_starts(const struct plan_task *task, const json_t *moves, struct starts *starts,
                      struct err *err)
{
    _cleanup_(fleet_model_freep) struct fleet_model *fleet = build_fleet(task, err);
    if (fleet == NULL)
        return -(int)err->code;
    if (json_array_size(moves) == 0)
        return err_set(err, ERR_INVALID, "the request names no VM");
    JSON_EACH (move, moves) {
        const char *uuid = text_of(move, "uuid"), *host = text_of(move, "to");
        if (add_start(task, fleet, NULL, uuid, host, starts, err) < 0) {
            const struct model_vm *vm = fleet_find_vm(fleet, uuid);
            return err_wrap(err, "no VM starts, because %s cannot start on %s",
                            vm != NULL ? vm_label(vm) : uuid, host);
        }
        if (fleet_assume_vm(fleet, move, host, VM_RUNNING, err) < 0)
            return -(int)err->code;
    }
    return 0;
}

/* The result is the snapshot, followed by a JSON object. */
static int make_plan(void *input, struct buf *result, struct err *err)
{
    const struct plan_task *task = input;
    const struct node_conf *conf = task->needs->term->conf;
    struct step *s = task->s;
    const struct view *view = task->view;
    const Skein__RequestRecord *request = task->request;
    struct evaluated answer = {0};
    _cleanup_(trust_command_done) struct trust_command signed_request = {0};
    _cleanup_(model_freep) struct model *m = NULL;
    _cleanup_(starts_done) struct starts starts = {json_array(), json_object()};
    int rc = command_open(conf->trust, conf->cluster_uuid, request->vote->envelope.data,
                          request->vote->envelope.len, s->now.wall, &signed_request, err);
    if (rc < 0)
        return rc;
    const json_t *placement = json_object_get(signed_request.command, "placement");
    _cleanup_(fleet_model_freep) struct fleet_model *fleet = build_fleet(task, err);
    if (fleet == NULL)
        return -(int)err->code;
    if (spread_request_is(request->vote))
        rc = add_starts(task, json_at(signed_request.command, "moves"), &starts, err);
    else
        rc = add_start(task, fleet, placement, request->uuid, request->to, &starts, err);
    if (rc < 0)
        return rc;
    const json_t *vm = json_at(json_array_get(starts.list, 0), "vm");
    /* The plan treats a new VM as shut off on its host. */
    if (placement != NULL && (rc = fleet_assume_vm(fleet, vm, request->to, VM_STOPPED, err)) < 0)
        return rc;
    if ((rc = snapshot_text(fleet, view, s->now, &result->data, &result->len, err)) < 0 ||
        (rc = model_from_fleet(fleet, &m, err)) < 0)
        return rc;
    result->cap = result->len;
    hash_domain_hex(SNAPSHOT_SCHEMA, result->data, result->len, m->digest);
    if ((rc = make_body(m, task->reason, signed_request.command, &starts, &answer, err)) < 0)
        return rc;
    const struct question q = {.snapshot = result->data, .snapshot_len = result->len};
    struct err verdict;
    bool is_rejected = question_check_plan(&q, &answer, moment_world(&s->now), &verdict) < 0;
    _cleanup_json_ json_t *facts =
        json_pack("{s:s%, s:s, s:O, s:O, s:s*}", "body", answer.body, answer.body_len, "digest",
                  m->digest, "starts", starts.list, "wakes", starts.wakes, "rejection",
                  is_rejected ? verdict.msg : NULL);
    free(answer.body);
    task_push_json(result, facts);
    return 0;
}

static void reserve_capacity(const struct plan_task *task, struct step *s, const json_t *facts)
{
    struct reservations *reservations = task->needs->planning->reservations;
    /* The start plan wakes these hosts itself. */
    JSON_EACH_MEMBER (host, uuid, json_object_get(facts, "wakes"))
        reservations_block_host_standby(reservations, host, 0);
    JSON_EACH (start, json_object_get(facts, "starts")) {
        json_t *vm = json_object_get(start, "vm");
        struct reservation_terms terms = {.id = (uint32_t)step_random(s)};
        reservations_find(reservations, vm, s->now.mono, &terms);
        terms.until = s->now.mono + RESERVATION_HOLD_MS;
        reservations_add(reservations, task->view, text_of(start, "host"), vm, terms);
    }
}

static void propose_plan(void *context, struct step *s, const struct err *err, struct buf *result)
{
    const struct plan_task *task = context;
    struct needs *needs = task->needs;
    struct question *q = &needs->requests.q;
    if (task_was_lost(err)) /* the request is still open, and is planned again */
        return;
    if (err->code != ERR_OK) {
        needs_requests_heard(needs, s, task->view, task->state, NULL, err->msg,
                             &(struct evaluated){0});
        return;
    }
    _cleanup_json_ json_t *facts = task_pop_json(result);
    _cleanup_(freep) char *body = xstrdup(text_of(facts, "body"));
    struct err verdict = {0};
    if (text_at(facts, "rejection") != NULL)
        err_set(&verdict, ERR_POLICY, "%s", text_at(facts, "rejection"));
    reserve_capacity(task, s, facts);
    q->snapshot_len = result->len;
    q->snapshot = buf_take(result);
    q->seed = task->seed;
    q->check = &verdict;
    snprintf(q->snapshot_digest, sizeof q->snapshot_digest, "%s", text_of(facts, "digest"));
    needs_requests_heard(needs, s, task->view, task->state, NULL, NULL,
                         &(struct evaluated){.body = body, .body_len = strlen(body)});
    question_forget(q);
}

void needs_start_plan(struct needs *needs, struct step *s, const struct view *view,
                      const struct state *state, const Skein__RequestRecord *request,
                      const char *reason)
{
    struct plan_task *task = xmalloc(sizeof *task);
    *task = (struct plan_task){needs, view, state, step_random(s) % INT32_MAX, s, request, reason};
    needs->requests.start_job =
        jobs_run_task(&needs->term->jobs, s, TASK_VITAL, view_count_vms(view), make_plan, task,
                      &(struct task){propose_plan, free, task});
}
