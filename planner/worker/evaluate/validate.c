/* validate.c - checks whether a policy still allows the migrations that it planned earlier. A
 * trigger that has become false does not by itself refuse a migration. */
#include "planner/worker/evaluate/handlers.h"

#include "planner/core/constraints/lower.h"
#include "planner/core/plan/rule_changes.h"
#include "planner/worker/evaluate/evaluate_priv.h"
#include "planner/worker/evaluate/fallback_verdicts.h"
#include "planner/worker/evaluate/guard.h"
#include "planner/worker/evaluate/need.h"
#include "planner/worker/evaluate/restart_tag_rules.h"
#include "planner/worker/evaluate/restart_verdicts.h"
#include "proto/canon.h"

static bool one_leaves(const struct model *m, const struct planner_move *moves, int n, int host)
{
    for (int i = 0; i < n; i++)
        if (m->vms[moves[i].vm].host == host)
            return true;
    return false;
}

/* Judges moves[n]: in the snapshot, and after moves[0] to moves[n - 1]. The snapshot says nothing
 * about a move of a later step to a host that an earlier move makes room on. */
static int policy_refuses(struct evaluation *e, const struct planner_move *moves, int n, bool later,
                          struct planner_verdict *ret, struct err *err)
{
    const struct planner_move m = moves[n];
    int rc = 0;
    if (e->unguarded[0] != '\0' && !evaluation_vm_is_urgent(e, m.vm)) {
        verdict_refuse(ret, FIT_GUARD_BROKEN, e->unguarded);
        return 0;
    }
    if (!later || !one_leaves(e->model, moves, n, m.to))
        rc = evaluation_may_move(e, m.vm, m.to, ret, err);
    if (rc < 0 || ret->reject || n == 0 || (rc = api_project(e->api, moves, n, err)) < 0 ||
        (rc = guards_project(e->guards, moves, n, err)) < 0)
        return rc;
    hook_judge(&e->hooks, API_PROJECTED, m.vm, m.to, JUDGE_FILTER, ret);
    if (!ret->reject)
        guards_refuse(e->guards, API_PROJECTED, m.vm, m.to, ret);
    return evaluation_fail_if_spent(e, err);
}

/* Urgent plans are not checked, because they may override these hooks. */
static void shared_hooks_refuse(struct evaluation *e, const struct planner_move *moves, int n,
                                struct planner_verdict *ret)
{
    struct shared_objections objections;
    if (strcmp(e->policy.class, "optimise") != 0)
        return;
    evaluation_load_shared(e);
    for (int i = 0; i < n; i++)
        shared_place(e->shared, moves[i].vm, moves[i].to);
    if (shared_objects(e->shared, moves[n].vm, moves[n].to, &objections) &&
        (objections.refusals > 0 || !evaluation_vm_is_urgent(e, moves[n].vm)))
        *ret = objections.first;
}

/* The objective's limits hold for all arrivals on a host together. */
static void take_room(struct evaluation *e, struct planner_move m)
{
    evaluation_count_move(e, m.vm, m.to);
    for (const struct planner_limit *l = e->limits; l < e->limits + e->n_limits; l++)
        if (l->room[m.to] != QUANTITY_UNKNOWN && l->load[m.vm] != QUANTITY_UNKNOWN)
            l->room[m.to] = MAX(l->room[m.to] - l->load[m.vm], 0);
}

static bool find_move(const struct model *m, const json_t *o, struct planner_move *ret)
{
    const char *vm = json_string_value(json_object_get(o, "vm"));
    const char *to = json_string_value(json_object_get(o, "to"));
    if (vm == NULL || to == NULL)
        return false;
    *ret = (struct planner_move){model_find_vm(m, vm), model_find_host(m, to)};
    return ret->vm >= 0 && ret->to >= 0 && m->vms[ret->vm].host != MODEL_NONE &&
           m->vms[ret->vm].host != ret->to;
}

/* The rules that the whole list changes. Only balancing and consolidation promise to keep should
 * rules: any other plan may break one as a last resort. */
static json_t *rule_changes_of(const struct evaluation *e, const json_t *list, int first_tag_rule)
{
    const struct objective *o = &e->objective;
    if (e->model->n_rules == first_tag_rule || o->weights.soft_rule > 0 ||
        (o->goal != PLANNER_BALANCE && o->goal != PLANNER_CONSOLIDATE))
        return NULL;
    _cleanup_(freep) struct planner_action *actions =
        xcalloc(json_array_size(list) + 1, sizeof *actions);
    struct planner_result plan = {.actions = actions};
    struct planner_move m;
    JSON_EACH (item, list)
        if (json_object_get(item, "alone") == NULL && find_move(e->model, item, &m))
            actions[plan.n_actions++] =
                (struct planner_action){.type = PLAN_MIGRATE, .vm = m.vm, .to = m.to};
    return rule_changes_json(e->model, &plan);
}

static bool is_broken(const json_t *changes, const struct model_rule *rule)
{
    JSON_EACH (change, changes)
        if (json_path_equals(change, "rule", rule->name) &&
            json_path_equals(change, "effect", "breaks"))
            return true;
    return false;
}

static void tag_rules_refuse(const struct model *model, int first_tag_rule, const json_t *changes,
                             struct planner_move m, struct planner_verdict *ret)
{
    for (int i = first_tag_rule; json_array_size(changes) > 0 && i < model->n_rules; i++) {
        const struct model_rule *r = &model->rules[i];
        if (!ARRAY_CONTAINS(r->vms, r->n_vms, m.vm) || !lower_rule_is_firm(r) ||
            !is_broken(changes, r))
            continue;
        verdict_refuse(ret, r->type == RULE_AFFINITY ? FIT_RULE_AFFINITY : FIT_RULE_ANTI_AFFINITY,
                       "");
        sandbox_text(ret->message, sizeof ret->message,
                     "the plan would now break the rule %s (%s), which applies to %s", r->name,
                     rule_type_name(r->type), vm_label(&model->vms[m.vm]));
        return;
    }
}

int policy_validate(const struct worker_request *req, struct sandbox_clock *clock, json_t **ret,
                    struct err *err)
{
    _cleanup_(evaluation_done) struct evaluation e = {.req = req, .clock = clock};
    _cleanup_json_ json_t *list = NULL, *refused = json_array();
    if (req->moves == NULL)
        return err_set(err, ERR_INVALID, "the request names no migrations to validate");
    int rc = canon_parse(req->moves, strlen(req->moves), "moves", &list, err), n = 0;
    if (json_object_get(list, "restarts") != NULL)
        return restart_verdicts_run(req, json_object_get(list, "restarts"), NULL, ret, err);
    if (json_object_get(list, "fallbacks") != NULL)
        return fallback_verdicts_run(req, clock, json_object_get(list, "fallbacks"), ret, err);
    if (rc < 0 || (rc = evaluation_load(&e, err)) < 0)
        return rc;
    int first_tag_rule = e.model->n_rules;
    if ((rc = evaluation_prepare_may_move(&e, NULL, err)) < 0)
        return rc;
    /* Like the objective, the rules of a policy that is not triggered may fail. */
    if ((rc = evaluation_add_rules(&e, &e.hooks, err)) < 0 &&
        (e.triggered || (rc = evaluation_fail_if_spent(&e, err)) < 0))
        return rc;
    _cleanup_json_ json_t *changes = rule_changes_of(&e, list, first_tag_rule);
    _cleanup_(freep) struct planner_move *moves = xcalloc(json_array_size(list) + 1, sizeof *moves);
    JSON_EACH (item, list) {
        json_t *action = json_object_get(item, "action");
        struct planner_verdict v = {0};
        if (!find_move(e.model, item, &moves[n]))
            continue;
        /* A host in standby has no measurements yet. It is judged after it has woken. */
        bool judged = action != NULL && e.model->hosts[moves[n].to].state != HOST_STANDBY;
        bool later = json_is_true(json_object_get(item, "later"));
        if (judged && (rc = policy_refuses(&e, moves, n, later, &v, err)) < 0)
            return rc;
        bool alone = json_is_true(json_object_get(item, "alone"));
        if (alone && !v.reject)
            continue;
        if (judged && !v.reject)
            evaluation_host_is_unfit(&e, moves[n].vm, moves[n].to, &v);
        if (judged && !v.reject)
            shared_hooks_refuse(&e, moves, n, &v);
        if (action != NULL && !v.reject)
            tag_rules_refuse(e.model, first_tag_rule, changes, moves[n], &v);
        if (!v.reject) {
            take_room(&e, moves[n++]);
            continue;
        }
        json_array_append_new(refused, json_pack("{s:O, s:s, s:o}", "action", action, "code",
                                                 v.code, "message", clean_json(v.message)));
    }
    restart_tag_rules_add(e.model, first_tag_rule, list, refused);
    *ret = json_pack("{s:O}", "pairs", refused);
    return 0;
}
