#include "agent/core/driving/verdicts.h"

#include "agent/core/base/task.h"
#include "agent/core/driving/drive_pass.h"
#include "agent/core/fleet/reports.h"
#include "agent/core/fleet/view_thermal.h"
#include "agent/core/model/fleet.h"
#include "agent/core/model/fleet_check.h"
#include "agent/core/plan/guest_return.h"
#include "agent/core/planning/sleeping_reserve.h"

#define ANSWER_FRESH_MS 2000 /* less than one observation period of a host */
/* A waiting plan is validated when a user reads it, but at most this often. A snapshot costs more
 * in a large fleet, so the period grows with the number of hosts. */
#define PREVIEW_MS 3000
#define PREVIEW_MS_PER_HOST 20
#define PREVIEW_WAIT_MS 3000 /* the reader waits at most this long for the worker */
#define PREVIEW_MOVES_MAX 50 /* later migrations are not shown to the filter until their turn */

#define VERDICT_TICKS 2 /* a task's verdicts are dropped if no action uses them this soon */
#define OUTDATED_MAX 3
/* Verdicts serve for a multiple of the time that the validation took. Otherwise each migration in a
 * large fleet would wait for a validation, which can take longer than the migration. */
#define REUSE_FACTOR 4
#define REUSE_MAX_MS 10000

enum verdicts_stage {
    VERDICTS_NONE,
    VERDICTS_AWAITED, /* a task is making them */
    VERDICTS_ARRIVED, /* in `tick`; they may be outdated */
    VERDICTS_IN_USE,  /* they are valid during `tick`, and possibly until `reuse_until` */
};

struct validation {
    char plan[PLAN_ID_SIZE];
    struct question q;
    msec answered;      /* mono; 0: never */
    size_t ended;       /* drive_pass_count_ends() when the policy was asked */
    json_t *vetoes;     /* {action: sentence}; owned; NULL: the last question failed */
    struct err failure; /* of the last question */
    enum verdicts_stage stage;
    uint64_t tick;
    msec checked_at;              /* mono: the verdicts describe the fleet at this time */
    uint64_t constraints_version; /* the leader's, at that time */
    size_t checked_ends;          /* drive_pass_count_ends() at that time */
    uint64_t checked_hosts;       /* hash_host_states() at that time */
    msec reuse_until;             /* mono */
    unsigned n_outdated; /* consecutive results that a change of constraints made useless */
    bool is_filtered;    /* the verdicts include a current answer of the policy */
    struct recheck_action *verdicts; /* the plan's actions first, in their order; owned */
};

/* ---- records ---- */

static struct validation *find_validation(const struct driver *driver, const char *plan)
{
    return FIND_BY_TEXT(driver->validations, driver->n_validations, plan, plan);
}

static struct validation *validation_of(struct driver *driver, const struct plan *p)
{
    struct validation *x = find_validation(driver, p->body->id);
    if (x != NULL)
        return x;
    x = ARRAY_APPEND(driver->validations, driver->n_validations, driver->cap_validations,
                     (struct validation){0});
    memcpy(x->plan, p->body->id, sizeof x->plan);
    return x;
}

void driver_validations_forget(struct driver *driver, const struct state *state)
{
    size_t kept = 0;
    for (size_t i = 0; i < driver->n_validations; i++) {
        struct validation *x = &driver->validations[i];
        const struct plan *p = state != NULL ? state_plan(state, x->plan) : NULL;
        if (p != NULL && !plan_state_ended(p->state)) {
            driver->validations[kept++] = *x;
            continue;
        }
        question_done(&x->q);
        json_decref(x->vetoes);
        free(x->verdicts);
    }
    driver->n_validations = kept;
}

/* ---- the actions to validate ---- */

/* A permit that is proposed counts as given. A permit that expired unused does not. */
static bool is_under_way(const struct driver *driver, const struct plan *p,
                         const struct plan_item *item)
{
    char key[LEADER_KEY_SIZE];
    term_action_key(key, p->body->id, item->move->id);
    for (size_t i = 0; i < driver->term->n_proposals; i++)
        if (driver->term->proposals[i].permit && strcmp(driver->term->proposals[i].key, key) == 0)
            return true;
    const struct run *r = driver_find_run((struct driver *)driver, p->body->id, item->move->id);
    bool unused = r != NULL && r->not_started && item->permit != NULL &&
                  strcmp(r->permit, item->permit->id) == 0;
    return plan_item_live(item) && !unused;
}

/* Other actions, and those that failed, are passed as done and without a VM: they change nothing.
 */
static struct recheck_action action_of(const struct driver *driver, const struct plan *p,
                                       const struct plan_item *item, unsigned step)
{
    const struct plan_move *m = item->move;
    Skein__ActionState state = plan_item_state(item);
    struct recheck_action a = {.phase = RECHECK_DONE, .step = m->step};
    bool failed = plan_action_ended(state) && state != SKEIN__ACTION_STATE__ACTION_SUCCEEDED;
    if (failed || plan_move_is_in_place(m) || (plan_state_running(p->state) && m->step > step))
        return a;
    if (m->type == PLAN_PREPARE_COPY)
        return a;
    if (plan_move_is_power(m))
        a.type = m->type == PLAN_WAKE ? RECHECK_WAKE : RECHECK_STANDBY;
    if (!plan_action_ended(state))
        a.phase = is_under_way(driver, p, item) ? RECHECK_UNDER_WAY : RECHECK_OPEN;
    a.vm = m->vm;
    a.uuid = m->uuid;
    a.from = m->from;
    a.to = m->to;
    a.copies_storage = m->how.storage != MIGRATE_STORAGE_NONE;
    a.accepts_losses = m->how.accepted != 0;
    return a;
}

/* The plan's actions, then those of other plans that are under way. To be freed. */
static struct recheck_action *list_actions(const struct driver *driver, const struct state *state,
                                           const struct plan *p, size_t *ret_n)
{
    size_t n = p->body->n_moves, cap = n + 1;
    struct recheck_action *list = xcalloc(cap, sizeof *list);
    unsigned step = plan_step(p);
    for (size_t i = 0; i < n; i++)
        list[i] = action_of(driver, p, &p->items[i], step);
    FOR_EACH_PLAN_NEWEST_FIRST (o, state) {
        for (size_t k = 0; o != p && plan_state_running(o->state) && k < o->body->n_moves; k++) {
            if (!is_under_way(driver, o, &o->items[k]))
                continue;
            ARRAY_APPEND(list, n, cap, action_of(driver, o, &o->items[k], o->items[k].move->step))
                ->of_other_plan = true;
        }
    }
    *ret_n = n;
    return list;
}

/* ---- the policy's filter ---- */

static const char *version_text(const Skein__PolicyVersion *v, size_t *ret_len)
{
    *ret_len = v->source.len;
    return (const char *)v->source.data;
}

/* The version that made the plan or, if the cluster no longer has it, the nearest. NULL: the plan
 * has no policy. */
static const char *policy_text(const struct driver *driver, const struct state *state,
                               const struct plan_body *body, size_t *ret_len)
{
    const Skein__PolicyRecord *r = library_find(state_library(state), body->policy);
    if (r != NULL && r->previous != NULL &&
        (r->active == NULL || strcmp(r->previous->digest, body->policy_digest) == 0))
        return version_text(r->previous, ret_len);
    if (r != NULL && r->active != NULL)
        return version_text(r->active, ret_len);
    for (size_t i = 0; i < driver->term->conf->n_sources; i++)
        if (strcmp(driver->term->conf->sources[i].name, body->policy) == 0) {
            *ret_len = driver->term->conf->sources[i].source_len;
            return driver->term->conf->sources[i].source;
        }
    return NULL;
}

static bool has_policy(const struct driver *driver, const struct state *state, const struct plan *p)
{
    size_t len;
    return policy_text(driver, state, p->body, &len) != NULL;
}

/* The filter judges running VMs. The host of a shut-off VM is checked before its start. */
static bool is_filtered_action(const struct plan_move *move)
{
    return move->type == PLAN_MIGRATE && move->how.mode != MIGRATE_OFFLINE;
}

bool verdicts_is_fallback(const struct plan_body *body, const struct plan_move *move)
{
    return plan_move_stops(move) && work_kind_of(body) == WORK_DRAIN;
}

/* Returns the fallbacks of the current step as JSON text (fallback_verdicts.h), or NULL if it has
 * none. They have a step of their own. The caller frees the text. */
static char *fallbacks_text(const struct plan *p)
{
    unsigned step = plan_step(p);
    _cleanup_json_ json_t *list = json_array();
    for (const struct plan_item *item = p->items; item < p->items + p->body->n_moves; item++) {
        const struct plan_move *m = item->move;
        if (m->step != step || plan_action_ended(plan_item_state(item)))
            continue;
        if (verdicts_is_fallback(p->body, m))
            json_array_append_new(list, json_pack("{s:s, s:s}", "vm", m->uuid, "action", m->id));
    }
    _cleanup_json_ json_t *request = json_pack("{s:O}", "fallbacks", list);
    return json_array_size(list) > 0 ? json_dumps(request, JSON_COMPACT) : NULL;
}

/* Returns the plan's moves as JSON text (planner/worker/evaluate/handlers.h). Caller frees it. */
static char *moves_text(const struct driver *driver, const struct state *state,
                        const struct plan *p)
{
    size_t n, asked = 0;
    unsigned step = plan_step(p);
    _cleanup_(freep) struct recheck_action *a = list_actions(driver, state, p, &n);
    _cleanup_json_ json_t *list = json_array();
    for (size_t i = 0; i < n; i++)
        if (a[i].type == RECHECK_MIGRATE && a[i].phase == RECHECK_UNDER_WAY)
            json_array_append_new(list, json_pack("{s:s, s:s}", "vm", a[i].uuid, "to", a[i].to));
    for (size_t i = 0; i < p->body->n_moves; i++)
        if (is_filtered_action(&p->body->moves[i]) && a[i].phase == RECHECK_OPEN &&
            (asked++ < PREVIEW_MOVES_MAX || a[i].step == step))
            json_array_append_new(list, json_pack("{s:s, s:s, s:s, s:b}", "vm", a[i].uuid, "to",
                                                  a[i].to, "action", p->body->moves[i].id, "later",
                                                  a[i].step > step));
    return json_dumps(list, JSON_COMPACT);
}

static json_t *read_vetoes(const struct plan *p, const json_t *refusals)
{
    json_t *vetoes = json_object();
    JSON_EACH (o, refusals) {
        const char *action = json_string_value(json_object_get(o, "action"));
        const struct plan_move *m = action != NULL ? plan_body_move(p->body, action) : NULL;
        struct err line;
        if (m == NULL)
            continue;
        if (verdicts_is_fallback(p->body, m))
            err_set(&line, ERR_POLICY, "the drain no longer needs to stop VM %s, because %s", m->vm,
                    text_of(o, "message"));
        else
            err_set(&line, ERR_POLICY, "policy %s no longer allows moving VM %s to %s: %s (%s)",
                    p->body->policy, m->vm, m->to, text_or(o, "message", "refused"),
                    text_or(o, "code", "POLICY"));
        json_object_set_new(vetoes, action, json_string(line.msg));
    }
    return vetoes;
}

static void take_vetoes(void *owner, const struct job_reply *reply)
{
    const struct driver *driver = owner;
    struct validation *x =
        FIND_BY_VALUE(driver->validations, driver->n_validations, q.token, reply->token);
    if (x == NULL) /* the plan has ended */
        return;
    question_forget(&x->q);
    json_decref(TAKE_PTR(x->vetoes));
    x->answered = MAX(reply->s->now.mono, (msec)1);
    if (reply->answer == NULL) {
        err_set(&x->failure, ERR_POLICY, "%s", reply->err->msg);
        return;
    }
    const struct plan *p = state_plan(reply->state, x->plan);
    _cleanup_json_ json_t *refusals = json_loads(or_empty(reply->answer->refusals), 0, NULL);
    if (p != NULL && json_is_array(refusals))
        x->vetoes = read_vetoes(p, refusals);
    else
        err_set(&x->failure, ERR_POLICY, "the policy worker's response is malformed");
}

static void ask_policy(struct driver *driver, struct step *s, const struct view *view,
                       const struct state *state, const struct plan *p, struct validation *x)
{
    if (x->q.token != 0)
        return;
    struct evaluation *e =
        question_make(driver->planning, &x->q, s, view, state, p->body->policy, true);
    x->ended = drive_pass_count_ends(p);
    const char *source = policy_text(driver, state, p->body, &e->source_len);
    e->policy = xstrdup(p->body->policy);
    e->source = xmemdup(source, e->source_len);
    e->validate = fallbacks_text(p);
    if (e->validate == NULL)
        e->validate = moves_text(driver, state, p);
    x->q.asked = s->now.mono;
    x->q.token = jobs_ask_worker(&driver->term->jobs, s, e, LEADER_EVALUATION_MS,
                                 (struct job_recipient){take_vetoes, driver});
}

static bool answer_is_current(const struct validation *x, const struct step *s, size_t n_ended)
{
    return x->answered != 0 && x->q.token == 0 && s->now.mono - x->answered <= ANSWER_FRESH_MS &&
           x->ended == n_ended;
}

bool verdicts_check_fallback(const struct drive *v, struct err *ret)
{
    *ret = (struct err){0};
    if (!has_policy(v->driver, v->state, v->p))
        return true;
    struct validation *x = validation_of(v->driver, v->p);
    if (!answer_is_current(x, v->s, v->pass->n_ended)) {
        ask_policy(v->driver, v->s, v->view, v->state, v->p, x);
        return false;
    }
    const char *veto = json_string_value(json_object_get(x->vetoes, v->i->move->id));
    if (x->vetoes == NULL) {
        *ret = x->failure;
        err_wrap(ret, "policy %s could not validate stopping VM %s", v->p->body->policy,
                 v->i->move->vm);
    } else if (veto != NULL) {
        err_set(ret, ERR_CONFLICT, "%s", veto);
    }
    return true;
}

/* ---- rules and N+1 ---- */

bool verdicts_avoid_hot_air(const struct plan_body *body)
{
    return work_of(body)->approval == APPROVAL_USER && work_kind_of(body) != WORK_EMERGENCY;
}

/* A drained host takes its silent guest back, unless it is shutting down, which it checks itself.
 */
static void open_host_for_guest_return(const struct plan_body *body, struct fleet_model *fleet)
{
    for (size_t i = 0; plan_is_guest_return(body) && i < body->n_moves; i++) {
        struct model_host *host = fleet_find_host(fleet, body->moves[i].to);
        if (host != NULL && host->state == HOST_DRAINING)
            host->state = HOST_UP;
    }
}

/* A VM that is being restarted counts for the rules before its new host has listed it. */
static void assume_restarts(const struct state *state, struct fleet_model *fleet)
{
    for (struct running_cursor at = {0}; state_next_running_item(state, &at);) {
        const struct plan_move *m = at.item->move;
        if (m->type != PLAN_START || m->definition_digest == NULL || !plan_item_live(at.item))
            continue;
        struct model_vm *vm = fleet_find_vm(fleet, m->uuid);
        if (vm == NULL || fleet_find_host(fleet, m->to) == NULL)
            continue;
        vm->home_name = m->to;
        vm->state = VM_RUNNING;
    }
}

/* The verdicts of the plan's actions, in their order; to be freed. */
static struct recheck_action *recheck(const struct driver *driver, const struct step *s,
                                      const struct view *view, const struct state *state,
                                      const struct plan *p, const json_t *vetoes)
{
    const struct recheck_options options = {.n_plus = p->body->n_plus,
                                            .n_plus_asked = p->body->n_plus_asked,
                                            .skips_tied = p->body->skips_tied,
                                            .needs_full_reserve = work_of(p->body)->is_preference,
                                            .with_fit = !plan_state_running(p->state)};
    size_t n;
    struct recheck_action *list = list_actions(driver, state, p, &n);
    _cleanup_(fleet_model_freep) struct fleet_model *fleet = fleet_build(view, state, s, 0);
    planning_drop_back_off(fleet->terms);
    assume_restarts(state, fleet);
    open_host_for_guest_return(p->body, fleet);
    sleeping_reserve_mark_fleet(s, view, state, fleet);
    reservations_put(driver->planning->reservations, view, s->now.mono, fleet->terms);
    for (size_t i = 0; i < p->body->n_moves; i++)
        list[i].veto = json_string_value(json_object_get(vetoes, p->body->moves[i].id));
    if (verdicts_avoid_hot_air(p->body))
        fleet_veto_hot_destinations(fleet, list, p->body->n_moves);
    fleet_recheck(fleet, options, list, n);
    return list;
}

struct recheck_task {
    struct driver *driver;
    char plan[PLAN_ID_SIZE];
};

static int make_verdicts(void *input, struct buf *result, struct err *err _unused_)
{
    const struct drive *v = input;
    const struct validation *x = find_validation(v->driver, v->p->body->id);
    _cleanup_(freep) struct recheck_action *list =
        recheck(v->driver, v->s, v->view, v->state, v->p, x->vetoes);
    buf_add(result, list, v->p->body->n_moves * sizeof *list);
    return 0;
}

static void take_verdicts(void *context, struct step *s _unused_, const struct err *err,
                          struct buf *result)
{
    const struct recheck_task *task = context;
    struct validation *x = find_validation(task->driver, task->plan);
    if (x == NULL || x->stage != VERDICTS_AWAITED)
        return;
    free(x->verdicts);
    x->verdicts = (void *)buf_take(result);
    x->stage = err->code == ERR_OK ? VERDICTS_ARRIVED : VERDICTS_NONE;
    x->tick = task->driver->ticks;
}

static bool has_unused_verdicts(const struct driver *driver, const struct validation *x)
{
    return x->stage == VERDICTS_ARRIVED && driver->ticks - x->tick <= VERDICT_TICKS &&
           x->constraints_version == driver->constraints_version;
}

/* Plans take turns, because a permit of one plan outdates the verdicts of all others. */
static bool is_any_plan_being_checked(const struct driver *driver)
{
    for (const struct validation *o = driver->validations;
         o < driver->validations + driver->n_validations; o++)
        if (o->stage == VERDICTS_AWAITED || has_unused_verdicts(driver, o))
            return true;
    return false;
}

/* N+1 depends on which hosts are up, and the policies' filters on the hosts' thermal states. */
static uint64_t hash_host_states(const struct view *view)
{
    uint64_t hash = 0;
    FOR_EACH_VIEW_HOST (host, view) {
        const struct view_thermal *thermal = view_thermal_of(host, false);
        hash = hash * 31 + view_reachable(host);
        hash = hash * 31 + (reports_get_hypervisor_state(host->summary) == TRI_YES);
        hash = hash * 31 + (uint64_t)(thermal != NULL ? thermal->verdict.state : THERMAL_OK);
    }
    return hash;
}

static void request_verdicts(const struct drive *v, struct validation *x, bool is_filtered)
{
    struct driver *driver = v->driver;
    if (is_any_plan_being_checked(driver))
        return;
    bool is_outdated =
        x->stage == VERDICTS_ARRIVED && x->constraints_version != driver->constraints_version;
    x->n_outdated = is_outdated ? x->n_outdated + 1 : 0;
    enum task_kind kind = x->n_outdated >= OUTDATED_MAX ? TASK_PERISHABLE : TASK_ORDINARY;
    struct recheck_task *task = xmalloc(sizeof *task);
    *task = (struct recheck_task){.driver = driver};
    memcpy(task->plan, x->plan, sizeof task->plan);
    x->stage = VERDICTS_AWAITED;
    x->checked_at = v->s->now.mono;
    x->constraints_version = driver->constraints_version;
    x->checked_ends = v->pass->n_ended;
    x->checked_hosts = hash_host_states(v->view);
    x->is_filtered = is_filtered;
    jobs_run_task(&driver->term->jobs, v->s, kind, view_count_vms(v->view), make_verdicts,
                  (void *)v, &(struct task){take_verdicts, free, task});
}

/* Returns true if a VM outside the plan has begun to run on the action's destination. */
static bool destination_has_new_vm(const struct drive *v, msec since)
{
    const struct view_host *to = view_find(v->view, v->i->move->to);
    for (size_t i = 0; to != NULL && i < to->n_vms; i++) {
        if (view_vm_runs_since(to, i) <= since)
            continue;
        const struct plan_move vm = {.type = PLAN_MIGRATE, .uuid = to->vms[i]->uuid};
        if (plan_body_next_of_subject(v->p->body, &vm, NULL) == NULL)
            return true;
    }
    return false;
}

static void begin_using_verdicts(const struct drive *v, struct validation *x)
{
    msec now = v->s->now.mono, took = now - x->checked_at;
    if (x->is_filtered)
        took += x->answered - x->q.asked;
    x->stage = VERDICTS_IN_USE;
    x->tick = v->driver->ticks;
    x->reuse_until = now + MIN(REUSE_FACTOR * took, (msec)REUSE_MAX_MS);
}

static bool are_verdicts_current(const struct drive *v, const struct validation *x)
{
    if (x->stage != VERDICTS_IN_USE)
        return false;
    if (x->tick == v->driver->ticks)
        return true;
    /* Only the destination's VMs are watched, and a standby can use up the whole reserve. */
    if (v->i->move->type != PLAN_MIGRATE || x->verdicts[v->i - v->p->items].depends_on_other_hosts)
        return false;
    return v->s->now.mono < x->reuse_until && x->checked_ends == v->pass->n_ended &&
           x->constraints_version == v->driver->constraints_version &&
           !is_any_plan_being_checked(v->driver) && x->checked_hosts == hash_host_states(v->view);
}

/* The verdicts of a step hold for all of its migrations together, so a permit outdates only the
 * verdicts of other plans. */
void driver_validation_note_permit(const struct drive *v)
{
    struct validation *x = find_validation(v->driver, v->p->body->id);
    if (x != NULL && x->stage == VERDICTS_IN_USE &&
        x->constraints_version == v->driver->constraints_version) {
        x->verdicts[v->i - v->p->items].phase = RECHECK_UNDER_WAY;
        x->constraints_version++;
    }
    v->driver->constraints_version++;
}

/* Returns the action's verdict, or NULL if there is none that still applies. */
static const struct recheck_action *find_verdict(const struct drive *v, struct validation *x,
                                                 bool needs_filter)
{
    if (has_unused_verdicts(v->driver, x))
        begin_using_verdicts(v, x);
    if (!are_verdicts_current(v, x) || (needs_filter && !x->is_filtered))
        return NULL;
    const struct recheck_action *a = &x->verdicts[v->i - v->p->items];
    /* An action that was running or belonged to a later step has not been judged. */
    if (a->phase != RECHECK_OPEN || destination_has_new_vm(v, x->checked_at))
        return NULL;
    return a;
}

bool verdicts_get(const struct drive *v, enum recheck_verdict *ret, struct err *ret_why)
{
    struct validation *x = validation_of(v->driver, v->p);
    bool needs_filter = is_filtered_action(v->i->move) && has_policy(v->driver, v->state, v->p);
    const struct recheck_action *a = find_verdict(v, x, needs_filter);
    if (a == NULL && x->stage != VERDICTS_AWAITED) {
        if (needs_filter && !answer_is_current(x, v->s, v->pass->n_ended)) {
            ask_policy(v->driver, v->s, v->view, v->state, v->p, x);
            return false;
        }
        if (needs_filter && x->vetoes == NULL) {
            *ret = RECHECK_REFUSED;
            *ret_why = x->failure;
            err_wrap(ret_why, "policy %s could not validate moving VM %s to %s", v->p->body->policy,
                     v->i->move->vm, v->i->move->to);
            return true;
        }
        request_verdicts(v, x, needs_filter);
        a = find_verdict(v, x, needs_filter);
    }
    if (a == NULL)
        return false;
    *ret = a->verdict;
    err_set(ret_why, ERR_CONFLICT, "%s", a->message);
    return true;
}

bool verdicts_are_awaited(const struct drive *v)
{
    const struct validation *x = find_validation(v->driver, v->p->body->id);
    if (x == NULL || are_verdicts_current(v, x) || has_unused_verdicts(v->driver, x))
        return false;
    return x->stage == VERDICTS_AWAITED || x->q.token != 0;
}

/* ---- for the approver ---- */

bool driver_preview(struct driver *driver, struct step *s, const struct view *view,
                    const struct state *state, const struct plan *p)
{
    if (!driver->term->leads || plan_state_ended(p->state) || plan_state_running(p->state) ||
        !has_policy(driver, state, p) || !term_time_known(driver->term, s))
        return false;
    struct validation *x = validation_of(driver, p);
    msec period = MAX((msec)PREVIEW_MS, (msec)view_count(view) * PREVIEW_MS_PER_HOST);
    if (s->now.mono - x->answered >= period && s->now.wall - p->made_at >= period)
        ask_policy(driver, s, view, state, p, x);
    return x->q.token != 0 && s->now.mono - x->q.asked < PREVIEW_WAIT_MS;
}

struct recheck_action *verdicts_compute(const struct driver *driver, const struct step *s,
                                        const struct view *view, const struct state *state,
                                        const struct plan *p)
{
    const struct validation *x = find_validation(driver, p->body->id);
    return recheck(driver, s, view, state, p, x != NULL ? x->vetoes : NULL);
}
