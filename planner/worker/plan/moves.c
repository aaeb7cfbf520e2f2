/* moves.c - plans explicit requests: a user's migration, a restore, a rollback or a wake test. */
#include <stdio.h>

#include "planner/core/constraints/fit_defects.h"
#include "planner/core/constraints/side_effects.h"
#include "planner/core/plan/predict.h"
#include "planner/core/wake.h"
#include "planner/worker/plan/planning_priv.h"
#include "planner/worker/shared/search.h"
#include "proto/base/shell.h"
#include "proto/base/texts.h"

struct named_moves {
    const struct planning *p;
    struct model *model; /* a private copy that may be modified */
    struct planner_move *moves;
    int n;
    struct migration_choice how;
};

static void named_moves_done(struct named_moves *x)
{
    model_free(x->model);
    free(x->moves);
}

static bool has_class(const struct planning *p, const char *class)
{
    return strcmp(planning_get_plan_class(p), class) == 0;
}

static int find_move(const struct model *m, const json_t *move, struct planner_move *ret,
                     struct err *err)
{
    const char *vm = json_string_value(json_object_get(move, "vm"));
    const char *to = json_string_value(json_object_get(move, "to"));
    *ret = (struct planner_move){model_find_vm(m, vm), model_find_host(m, to)};
    if (ret->vm < 0)
        return err_set(err, ERR_NOT_FOUND, "unknown VM %s", vm);
    if (ret->to == MODEL_NONE)
        return err_set(err, ERR_NOT_FOUND, "unknown host %s", to);
    return 0;
}

/* Resolves the requested VMs and hosts. An unknown name fails a user's request, whereas a restore
 * or a rollback skips the VMs that no longer exist or have already returned. */
static int find_moves(struct named_moves *x, struct err *err)
{
    const json_t *list = x->p->request->moves;
    bool is_strict = has_class(x->p, "user");
    x->moves = xcalloc(json_array_size(list) + 1, sizeof *x->moves);
    JSON_EACH (item, list) {
        struct planner_move *move = &x->moves[x->n];
        struct err ignored;
        int rc = find_move(x->model, item, move, is_strict ? err : &ignored);
        if (rc < 0 && is_strict)
            return rc;
        if (rc == 0 && (is_strict || x->model->vms[move->vm].host != move->to))
            x->n++;
    }
    if (x->n == 0)
        return err_set(err, ERR_NOT_FOUND,
                       "there is nothing to migrate: every requested VM is either unknown or "
                       "already on its destination");
    return 0;
}

/* Builds a plan from the given actions, without a search. Each action gets its own step. */
static int fixed_plan(const struct planning *p, const struct model *m,
                      struct planner_action *actions, int n, json_t **ret, struct err *err)
{
    _cleanup_(freep) struct planner_forecast *none = xcalloc((size_t)m->n_hosts + 1, sizeof *none);
    int64_t makespan_ms = 0;
    for (int i = 0; i < n; i++)
        makespan_ms = sat_add(makespan_ms, actions[i].estimate.ms);
    const struct planner_result result = {.actions = actions,
                                          .makespan_ms = makespan_ms,
                                          .n_actions = n,
                                          .n_steps = n,
                                          .stopped_by = "",
                                          .before = none,
                                          .after = none};
    return planning_make_result_with_plan(p, m, &result, ret, err);
}

/* ---- moving a disk ---- */

/* Returns why the disk cannot move to another pool, or NULL. The caller frees the text. Free space
 * is checked later by the host, which alone knows the disk's size. */
static char *disk_obstacle(const struct named_moves *x)
{
    const struct model_vm *vm = &x->model->vms[x->moves[0].vm];
    const struct model_host *host = &x->model->hosts[x->moves[0].to];
    if (vm->host != x->moves[0].to || vm->in_flight)
        return xasprintf("VM %s is not on %s, or is being migrated", vm_label(vm), host->name);
    if (vm->state != VM_RUNNING)
        return xasprintf(
            "VM %s is %s, and only the disk of a running VM can move to another pool; %s",
            vm_label(vm), vm->state == VM_PAUSED ? "paused" : "not running",
            vm->state == VM_PAUSED ? "resume the VM first (virsh resume)" : "start the VM first");
    if (FIND_BY_TEXT(host->storage, host->n_storage, name, x->how.pool) == NULL)
        return xasprintf("host %s has no active pool %s", host->name, x->how.pool);
    struct fit_refusal why;
    if (fit_defects_check_copy(x->model, vm, vm->host, &why) != FIT_OK)
        return fit_sentence(fit_code_name(why.code), &why);
    return NULL;
}

static int move_disk(const struct named_moves *x, json_t **ret, struct err *err)
{
    const struct planner_move at = x->moves[0];
    _cleanup_(freep) char *obstacle = disk_obstacle(x);
    if (obstacle != NULL) {
        *ret = planning_make_result_without_plan(obstacle);
        return 0;
    }
    struct planner_action copy = {
        .type = PLAN_COPY_STORAGE, .vm = at.vm, .from = at.to, .to = at.to, .how = x->how};
    snprintf(copy.reason, sizeof copy.reason, "disk %s goes to pool %s", x->how.disks, x->how.pool);
    return fixed_plan(x->p, x->model, &copy, 1, ret, err);
}

/* ---- preparing a copy ---- */

/* Returns why the host cannot get a copy, or NULL. The caller frees the text. */
static char *preparation_obstacle(const struct model *m, struct planner_move at)
{
    const struct model_vm *vm = &m->vms[at.vm];
    const struct model_host *to = &m->hosts[at.to];
    struct fit_refusal why;
    if (vm->host == MODEL_NONE || vm->host == at.to || vm->in_flight)
        return xasprintf("VM %s is on %s, or is being migrated", vm_label(vm), to->name);
    if (m->hosts[vm->host].site != to->site)
        return xasprintf("%s is in another site, to which disks are always sent in full", to->name);
    /* A copy is useless on a host to which the VM cannot move. */
    if (fit_compatible(m, at.vm, at.to, true, &why) != FIT_OK)
        return fit_sentence(fit_code_name(why.code), &why);
    return NULL;
}

static int prepare_copy(const struct named_moves *x, json_t **ret, struct err *err)
{
    const struct planner_move at = x->moves[0];
    const struct model_vm *vm = &x->model->vms[at.vm];
    _cleanup_(freep) char *obstacle = preparation_obstacle(x->model, at);
    if (obstacle != NULL) {
        *ret = planning_make_result_without_plan(obstacle);
        return 0;
    }
    struct planner_action copy = {
        .type = PLAN_PREPARE_COPY, .vm = at.vm, .from = vm->host, .to = at.to, .how = x->how};
    predict_preparation(x->model, &copy);
    snprintf(copy.reason, sizeof copy.reason, "requested by a user");
    return fixed_plan(x->p, x->model, &copy, 1, ret, err);
}

/* ---- migrations ---- */

static json_t *refusal_json(const char *code, const struct fit_refusal *why)
{
    return json_pack("{s:s, s:o, s:o}", "code", code, "message",
                     planning_sanitize_text(why->message), "relax",
                     planning_sanitize_text(why->relax));
}

/* Builds a "no plan" result that lists the refusals. Takes ownership of `refused`. */
static json_t *refused_answer(const char *why, json_t *refused)
{
    json_t *answer = planning_make_result_without_plan(why);
    json_object_set_new(json_object_get(answer, "notes"), "refused", refused);
    return answer;
}

/* The user has named a destination, so the suggested command must name it too. */
static void suggest_copy(const struct named_moves *x, int vm, struct fit_refusal *why)
{
    if (why->code != FIT_LOCAL_DISK || !text_is(why->unit, "copy_storage"))
        return;
    for (const struct planner_move *move = x->moves; move < x->moves + x->n; move++) {
        if (move->vm != vm)
            continue;
        const struct model_vm *v = &x->model->vms[vm];
        snprintf(why->relax, sizeof why->relax, "copy the disk: %s",
                 SHELL("skein migrate --copy-storage %s %s",
                       shell_choose_vm_name_or_uuid(v->name, v->uuid),
                       x->model->hosts[move->to].name));
    }
}

/* Returns true if the VM has files that an offline migration to the host has to copy. */
static bool needs_offline_copy(const struct model *m, struct planner_move at)
{
    return fit_offline(m, at.vm, at.to, false, NULL) != FIT_OK;
}

/* Plans the offline migration of a shut-off VM, which needs no search. */
static int move_offline(const struct named_moves *x, json_t **ret, struct err *err)
{
    const struct planner_move at = x->moves[0];
    const struct model_vm *vm = &x->model->vms[at.vm];
    struct fit_refusal why = {0};
    _cleanup_(freep) char *obstacle = NULL;
    if (vm->state != VM_STOPPED) {
        obstacle =
            xasprintf("VM %s is not shut off, so it cannot be migrated offline", vm_label(vm));
        *ret = planning_make_result_without_plan(obstacle);
        return 0;
    }
    struct migration_choice how = x->how;
    /* A VM whose files were copied when it left needs another copy to return. */
    bool may_copy = x->p->request->copy_storage || has_class(x->p, "rollback");
    if (may_copy && needs_offline_copy(x->model, at))
        how.storage = MIGRATE_STORAGE_ALL;
    if (fit_offline(x->model, at.vm, at.to, migration_is_verbatim_copy(&how), &why) != FIT_OK) {
        const char *code = fit_code_name(why.code);
        suggest_copy(x, at.vm, &why);
        obstacle = fit_sentence(code, &why);
        *ret = refused_answer(obstacle, json_pack("[o]", refusal_json(code, &why)));
        return 0;
    }
    struct planner_action move = {
        .type = PLAN_MIGRATE, .vm = at.vm, .from = vm->host, .to = at.to, .how = how};
    if (migration_is_verbatim_copy(&how))
        predict_as_asked(x->model, at.vm, vm->host, at.to, &how, &move.how, &move.estimate);
    snprintf(move.reason, sizeof move.reason, "requested by a user");
    _cleanup_(shared_freep) struct shared *shared =
        evaluation_new_shared(x->p->task, x->model, WHY_REQUEST);
    shared_describe_objections(shared, at.vm, at.to, move.overrides);
    return fixed_plan(x->p, x->model, &move, 1, ret, err);
}

static json_t *explain_nothing(const struct planner_result *r)
{
    if (r->n_refusals == 0)
        return planning_make_result_without_plan(r->reason);
    json_t *refused = json_array();
    for (int i = 0; i < r->n_refusals; i++)
        json_array_append_new(refused, refusal_json(r->refusals[i].code, &r->refusals[i].why));
    _cleanup_(freep) char *why = fit_sentence(r->refusals[0].code, &r->refusals[0].why);
    return refused_answer(why, refused);
}

/* A return is optional, unless it relieves the hosts that the drain has filled. */
static struct planner_fitness fitness_of_return(const struct named_moves *x)
{
    static const enum planner_need needs[] = {[FITNESS_FIT] = NEED_OPTIONAL,
                                              [FITNESS_TIGHT] = NEED_RELIEF,
                                              [FITNESS_FULL] = NEED_RELIEF,
                                              [FITNESS_HARMED] = NEED_SHORTAGE};
    struct planner_fitness terms = {.need = NEED_OPTIONAL};
    for (int i = 0; i < x->n; i++) {
        int source = x->model->vms[x->moves[i].vm].host;
        if (source == MODEL_NONE)
            continue;
        const struct model_host *h = &x->model->hosts[source];
        struct figures f;
        figures_of_host(x->model, source, &f);
        terms.need = MAX(terms.need, needs[fitness_of_host(h, &f)]);
        if (h->pressure_cpu >= fitness_bounds[FITNESS_FIT].cpu_pressure)
            terms.accepts_cpu_pressure = true;
    }
    return terms;
}

static int move_live(const struct named_moves *x, json_t **ret, struct err *err)
{
    const struct planning *p = x->p;
    _cleanup_(planner_result_freep) struct planner_result *result = NULL;
    bool is_restore = has_class(p, "restore");
    /* A VM whose local disks were copied when it left needs another copy to return. */
    bool copies_back = is_restore || has_class(p, "rollback");
    const struct planner_problem problem = {
        .model = x->model,
        .mode = PLANNER_MOVES,
        .how = p->request->parameters != NULL ? &x->how : NULL,
        .copy_storage =
            x->how.storage != MIGRATE_STORAGE_NONE || p->request->copy_storage || copies_back,
        .job_class = is_restore ? "restore" : NULL,
        .deadline_ms = (msec)x->how.deadline_s * 1000,
        .now = planning_get_time(p),
        /* A restore must respect holds, or the checker would refuse the whole plan. */
        .override_holds = !is_restore,
        .fitness = is_restore ? fitness_of_return(x) : (struct planner_fitness){0},
        .moves = x->moves,
        .n_moves = x->n,
        .n_plus = QUANTITY_UNKNOWN,
        .seed = planning_get_random_seed(p),
    };
    const struct shared_terms terms = {.authority = is_restore ? SHARED_OBEY : SHARED_ONLY_NAME,
                                       .is_optional = is_restore};
    _cleanup_(shared_freep) struct shared *shared =
        evaluation_new_shared(p->task, x->model, is_restore ? WHY_RETURN : WHY_REQUEST);
    int rc = shared_search(shared, &problem, terms, &result, err);
    if (rc < 0)
        return rc;
    if (result->n_actions > 0)
        return planning_make_result_with_plan(p, x->model, result, ret, err);
    for (int i = 0; i < result->n_refusals; i++)
        suggest_copy(x, result->refusals[i].vm, &result->refusals[i].why);
    *ret = explain_nothing(result);
    return 0;
}

/* Returns the refusal of a request that would disturb a guest's network without consent, or NULL.
 */
static json_t *refuse_network_loss(const struct named_moves *x)
{
    for (const struct planner_move *move = x->moves; move < x->moves + x->n; move++) {
        const struct model_vm *vm = &x->model->vms[move->vm];
        struct fit_refusal why;
        if (vm->host == MODEL_NONE || vm->host == move->to || !vm_can_migrate_live(vm))
            continue;
        if (vm->accepts_network_loss || side_effects_check_networks(x->model, vm, &why) == FIT_OK)
            continue;
        const char *code = fit_code_name(why.code);
        _cleanup_(freep) char *obstacle = fit_sentence(code, &why);
        return refused_answer(obstacle, json_pack("[o]", refusal_json(code, &why)));
    }
    return NULL;
}

int planning_handle_migration_request(const struct planning *p, json_t **ret, struct err *err)
{
    _cleanup_(named_moves_done) struct named_moves x = {.p = p,
                                                        .model = planning_copy_model(p->model)};
    const json_t *parameters = p->request->parameters;
    if ((parameters != NULL && migration_read(parameters, "parameters", &x.how, err) < 0) ||
        find_moves(&x, err) < 0)
        return -(int)err->code;
    if (x.how.mode == MIGRATE_STORAGE)
        return move_disk(&x, ret, err);
    if (x.how.mode == MIGRATE_PREPARE)
        return prepare_copy(&x, ret, err);
    /* A user has named these destinations, so they may be in any site. */
    for (int i = 0; i < x.n; i++)
        x.model->vms[x.moves[i].vm].reach = REACH_ANY_SITE;
    struct model_vm *first = &x.model->vms[x.moves[0].vm];
    if (x.how.accepted != 0) /* only a request for one VM has parameters */
        fit_accept_losses(first, x.how.accepted);
    /* A VM that was migrated offline and is still shut off is also rolled back offline. */
    if (has_class(p, "rollback") && x.n == 1 && first->state == VM_STOPPED)
        x.how = (struct migration_choice){.mode = MIGRATE_OFFLINE};
    if (x.how.mode == MIGRATE_OFFLINE)
        return move_offline(&x, ret, err);
    /* A restore or a rollback takes a guest back to its own network. */
    json_t *refusal = has_class(p, "user") ? refuse_network_loss(&x) : NULL;
    if (refusal == NULL)
        return move_live(&x, ret, err);
    *ret = refusal;
    return 0;
}

/* ---- standby, wake-up and the wake test ---- */

/* Returns why the host cannot be woken or put into standby, or NULL. The caller frees the text. */
static char *power_obstacle(const struct model_host *h, bool wakes)
{
    if (wakes && h->state == HOST_OFFLINE && h->can_wake == TRI_YES)
        return NULL;
    if (wakes && h->state == HOST_OFFLINE)
        return xasprintf("%s is offline and has not passed a wake test; switch it on yourself",
                         h->name);
    if (wakes)
        return h->state != HOST_STANDBY ? xasprintf("%s is already awake", h->name) : NULL;
    if (h->state == HOST_STANDBY)
        return xasprintf("%s is already in standby", h->name);
    if (h->state == HOST_OFFLINE)
        return xasprintf("%s is offline", h->name);
    if (h->stays_awake != NULL)
        return xasprintf("%s cannot enter standby, because %s", h->name, h->stays_awake);
    if (h->standby_allowed == TRI_NO)
        return xasprintf("%s cannot enter standby, because its power.standby is \"never\"",
                         h->name);
    if (h->can_wake != TRI_YES)
        return xasprintf("%s has not passed a wake test, so it might not wake again; try: %s",
                         h->name, SHELL("skein host drill %s", h->name));
    if (h->needed_for != NULL)
        return xasprintf("%s cannot enter standby, because a %s needs it; try: skein status",
                         h->name, wake_describe_why_host_is_needed(h));
    return NULL;
}

static int change_power(const struct planning *p, struct planner_action *action, json_t **ret,
                        struct err *err)
{
    _cleanup_(freep) char *obstacle =
        power_obstacle(&p->model->hosts[action->to], action->type == PLAN_WAKE);
    if (obstacle != NULL) {
        *ret = planning_make_result_without_plan(obstacle);
        return 0;
    }
    snprintf(action->reason, sizeof action->reason, "requested by a user");
    struct plan_request request = *p->request;
    struct planning as_user = *p;
    request.class = "user";
    as_user.request = &request;
    return fixed_plan(&as_user, p->model, action, 1, ret, err);
}

/* Plans a wake test: standby and then a wake-up, or only the wake-up if the host is in standby. A
 * request of the class "wake" or "standby" gets only that action, in a "user" plan. */
int planning_handle_wake_or_standby_request(const struct planning *p, json_t **ret, struct err *err)
{
    if (json_array_size(p->request->hosts) != 1)
        return err_set(err, ERR_INVALID, "a wake test is for exactly one host");
    int host;
    if (planning_find_host(p->model, json_array_get(p->request->hosts, 0), &host, err) < 0)
        return -(int)err->code;
    const struct model_host *h = &p->model->hosts[host];
    struct planner_action actions[2] = {
        {.type = PLAN_STANDBY, .vm = MODEL_NONE, .from = MODEL_NONE, .to = host},
        wake_make_action(p->model, host)};
    if (text_is(p->request->class, "standby"))
        return change_power(p, &actions[0], ret, err);
    if (text_is(p->request->class, "wake"))
        return change_power(p, &actions[1], ret, err);
    snprintf(actions[0].reason, sizeof actions[0].reason, "does it sleep?");
    snprintf(actions[1].reason, sizeof actions[1].reason, "does it wake?");
    if (h->state == HOST_STANDBY)
        return fixed_plan(p, p->model, &actions[1], 1, ret, err);
    actions[1].step = 1;
    return fixed_plan(p, p->model, actions, 2, ret, err);
}
