/* goal.c - makes a plan for a built-in planner goal, under the hooks of the active policies. */
#include "planner/core/constraints/destinations.h"
#include "planner/worker/plan/planning_priv.h"
#include "planner/worker/shared/search.h"

char *planning_write_goal_request(const struct plan_request *request)
{
    const struct plan_goal *goal = request->goal;
    _cleanup_json_ json_t *doc =
        json_pack("{s:i, s:b, s:i, s:I, s:I, s:o, s:b, s:s, s:o}", "goal", (int)goal->mode, "power",
                  goal->power, "max_moves", goal->max_moves, "deadline", (json_int_t)goal->deadline,
                  "n_plus", (json_int_t)MAX(goal->n_plus, (int64_t)-1), "hosts",
                  json_deep_copy(request->hosts), "copy_storage", request->copy_storage, "class",
                  request->class, "reason", planning_sanitize_text(request->reason));
    return json_dumps(doc, JSON_COMPACT);
}

bool planning_read_goal_request(const json_t *doc, struct plan_goal *goal, struct plan_request *ret)
{
    if (json_object_get(doc, "kind") != NULL || json_object_get(doc, "goal") == NULL)
        return false;
    int64_t n_plus = json_integer_at_path(doc, "n_plus");
    *goal = (struct plan_goal){.mode = (enum planner_mode)json_integer_at_path(doc, "goal"),
                               .power = json_path_is_true(doc, "power"),
                               .max_moves = (int)json_integer_at_path(doc, "max_moves"),
                               .deadline = json_integer_at_path(doc, "deadline"),
                               .n_plus = n_plus >= 0 ? n_plus : QUANTITY_UNKNOWN};
    *ret = (struct plan_request){.kind = PLAN_KIND_GOAL,
                                 .goal = goal,
                                 .hosts = json_object_get(doc, "hosts"),
                                 .copy_storage = json_path_is_true(doc, "copy_storage"),
                                 .class = text_at(doc, "class"),
                                 .reason = text_at(doc, "reason")};
    return true;
}

/* Treats the task's policy as active, with the task's parameters, in place of any other version. */
static int activate_task_policy(const struct planning *p, struct model *m, struct err *err)
{
    _cleanup_(evaluation_done) struct evaluation e = {
        .req = p->task, .clock = p->clock, .model = m};
    if (evaluation_load(&e, err) < 0)
        return -(int)err->code;
    _cleanup_json_ json_t *guards =
        json_loads(m->guards_json != NULL ? m->guards_json : "[]", 0, NULL);
    if (json_array_append_new(guards, json_pack("{s:s, s:s%}", "name", e.policy.name, "source",
                                                p->task->policy, p->task->policy_len)) < 0)
        return err_set(err, ERR_INVALID,
                       "%s cannot be added to the snapshot; it must be UTF-8 text", e.policy.file);
    _cleanup_(freep) char *text = json_dumps(guards, JSON_COMPACT);
    m->guards_json = arena_copy(&m->arena, text, strlen(text));
    JSON_EACH (item, e.settings)
        if (json_path_equals(item, "name", POLICY_ANY))
            json_object_set_new(item, "name", json_string(e.policy.name));
    _cleanup_(freep) char *settings = json_dumps(e.settings, JSON_COMPACT);
    if (settings != NULL)
        m->policies_json = arena_copy(&m->arena, settings, strlen(settings));
    return 0;
}

static int search_under_hooks(const struct planning *p, const struct planner_problem *problem,
                              struct planner_result **ret, struct err *err)
{
    enum shared_why why = WHY_POLICY;
    if (problem->mode == PLANNER_DRAIN)
        why = WHY_DRAIN;
    else if (problem->mode == PLANNER_RESTART)
        why = WHY_RESTART;
    const struct shared_terms terms = {
        .authority = why == WHY_POLICY ? SHARED_OBEY : SHARED_LAST_RESORT,
        .is_optional = problem->mode == PLANNER_BALANCE || problem->mode == PLANNER_CONSOLIDATE};
    struct shared_conf conf = evaluation_shared_conf(p->task, problem->model, why);
    conf.goal = why == WHY_POLICY ? planner_mode_name(problem->mode) : NULL;
    _cleanup_(shared_freep) struct shared *s = evaluation_new_shared_from(&conf);
    return shared_search(s, problem, terms, ret, err);
}

/* Prepares a failed host for the search, by treating its crashed VMs as VMs that must leave. As in
 * a real restart (recovery.c), a keep rule does not apply. */
static void assume_restart(struct model *m, struct model_host *h)
{
    h->state = HOST_MAINTENANCE; /* the planner does not take VMs from an offline host */
    for (int k = 0; k < h->n_vms; k++) {
        struct model_vm *vm = &m->vms[h->vms[k]];
        vm->keep_rule = MODEL_NONE;
        if (vm->state == VM_CRASHED)
            vm->state = VM_RUNNING;
    }
}

int planning_handle_goal_request(const struct planning *p, json_t **ret, struct err *err)
{
    const struct plan_request *request = p->request;
    enum planner_mode mode = request->goal->mode;
    _cleanup_(model_freep) struct model *m = planning_copy_model(p->model);
    _cleanup_(planner_result_freep) struct planner_result *result = NULL;
    int n = (int)json_array_size(request->hosts);
    _cleanup_(freep) int *sources = xcalloc((size_t)n + 1, sizeof *sources);
    for (int i = 0; i < n; i++) {
        if (planning_find_host(m, json_array_get(request->hosts, (size_t)i), &sources[i], err) < 0)
            return -(int)err->code;
        if (mode == PLANNER_RESTART)
            assume_restart(m, &m->hosts[sources[i]]);
    }
    /* The reserve exists for restarts, so they keep one only on request. */
    bool uses_reserve = mode == PLANNER_RESTART && request->goal->n_plus == QUANTITY_UNKNOWN;
    const struct planner_problem problem = {
        .model = m,
        .mode = mode,
        .fitness.need = destinations_need_of_goal(mode),
        .now = planning_get_time(p),
        .sources = n > 0 ? sources : NULL,
        .n_sources = n,
        .override_holds = mode == PLANNER_DRAIN || mode == PLANNER_RESTART,
        .copy_storage = request->copy_storage && mode != PLANNER_RESTART,
        .power = request->goal->power,
        .alternatives = true,
        .max_moves = request->goal->max_moves,
        .busiest_first = mode == PLANNER_BALANCE && request->goal->max_moves > 0,
        .deadline_ms = request->goal->deadline,
        .n_plus = uses_reserve ? 0 : request->goal->n_plus,
        .seed = planning_get_random_seed(p)};
    if ((p->task->policy_len > 0 && activate_task_policy(p, m, err) < 0) ||
        search_under_hooks(p, &problem, &result, err) < 0)
        return -(int)err->code;
    return planning_make_result_with_plan(p, m, result, ret, err);
}
