#include "planner/core/model/shipped.h"
#include "planner/core/plan/applied.h"
#include "planner/core/plan/plan_doc.h"
#include "planner/worker/plan/planning_priv.h"

int planning_handle_request(const struct planning *p, json_t **ret, struct err *err)
{
    static planning_kind *const kinds[] = {
        [PLAN_KIND_POLICY] = planning_handle_policy_request,
        [PLAN_KIND_DRAIN] = planning_handle_drain_request,
        [PLAN_KIND_MOVES] = planning_handle_migration_request,
        [PLAN_KIND_DRILL] = planning_handle_wake_or_standby_request,
        [PLAN_KIND_WAKE] = planning_handle_wake_request,
        [PLAN_KIND_START] = planning_handle_start_request,
        [PLAN_KIND_WAVE] = planning_handle_site_drain_wave_request,
        [PLAN_KIND_ROLL] = planning_handle_rolling_update_request,
        [PLAN_KIND_SPREAD] = planning_handle_spread_request,
        [PLAN_KIND_GOAL] = planning_handle_goal_request,
        [PLAN_KIND_COOLING] = planning_handle_cooling_request,
        [PLAN_KIND_RESTART] = planning_handle_ha_simulation_request,
    };
    return kinds[p->request->kind](p, ret, err);
}

int planning_handle_with_builtin_policy(const struct plan_request *request, const char *policy,
                                        const struct model *m, size_t snapshot_len, json_t **ret,
                                        struct err *err)
{
    struct model unguarded = *m;
    struct worker_request task = {.policy_name = policy, .power = true};
    unguarded.guards_json = NULL;
    task.policy = shipped_policy(policy, &task.policy_len);
    worker_limits_default(&task.limits);
    worker_limits_scale(&task.limits, snapshot_len);
    return planning_handle_request(&(struct planning){request, &task, &unguarded, NULL}, ret, err);
}

msec planning_get_time(const struct planning *p)
{
    return p->task->has_at ? p->task->at : p->model->taken_at;
}

uint64_t planning_get_random_seed(const struct planning *p)
{
    return p->task->has_seed ? p->task->seed : p->model->seed;
}

const char *planning_get_plan_class(const struct planning *p)
{
    return p->request->class != NULL ? p->request->class : "user";
}

struct model *planning_copy_model(const struct model *m)
{
    return applied_new(m, NULL);
}

int planning_find_host(const struct model *m, const json_t *name, int *ret, struct err *err)
{
    int host = model_find_host(m, json_string_value(name));
    if (host == MODEL_NONE)
        return err_set(err, ERR_NOT_FOUND, "there is no host \"%.64s\"; try: skein host list",
                       json_string_value(name));
    *ret = host;
    return 0;
}

json_t *planning_sanitize_text(const char *text)
{
    _cleanup_(freep) char *copy = xstrdup(text);
    sandbox_repair_text(copy);
    return json_string(copy);
}

json_t *planning_list_moves(const struct model *m, const struct planner_result *r)
{
    json_t *list = json_array();
    for (int i = 0; i < r->n_actions; i++) {
        const struct planner_action *a = &r->actions[i];
        if (a->type != PLAN_MIGRATE)
            continue;
        json_array_append_new(
            list, json_pack("{s:s, s:s?, s:s, s:s, s:I, s:I, s:I, s:i, s:o}", "vm",
                            vm_label(&m->vms[a->vm]), "uuid", m->vms[a->vm].uuid, "from",
                            m->hosts[a->from].name, "to", m->hosts[a->to].name, "ms",
                            (json_int_t)a->estimate.ms, "downtime_ms",
                            (json_int_t)a->estimate.downtime_ms, "mib", (json_int_t)a->estimate.mib,
                            "step", a->step + 1, "parameters", migration_request(&a->how)));
        if (a->overrides[0] != '\0')
            json_object_set_new(json_array_get(list, json_array_size(list) - 1), "overrides",
                                json_string(a->overrides));
    }
    return list;
}

/* Sanitises all strings in the document, as messages may quote names with arbitrary characters. */
static void repair_strings(json_t *value)
{
    if (json_is_string(value)) {
        _cleanup_json_ json_t *repaired = planning_sanitize_text(json_string_value(value));
        json_string_set(value, json_string_value(repaired));
    }
    JSON_EACH (item, value)
        repair_strings(item);
    JSON_EACH_MEMBER (key, member, value)
        if (strcmp(key, "vm") != 0)
            repair_strings(member);
}

json_t *planning_make_result_from_outcome(json_t *outcome)
{
    repair_strings(outcome);
    return json_pack("{s:o}", "notes", outcome);
}

json_t *planning_make_result_without_plan(const char *why)
{
    return planning_make_result_from_outcome(
        json_pack("{s:o}", "nothing", planning_sanitize_text(why)));
}

int planning_make_result_with_plan(const struct planning *p, const struct model *m,
                                   const struct planner_result *r, json_t **ret, struct err *err)
{
    const struct plan_origin origin = {.class = planning_get_plan_class(p),
                                       .reason = p->request->reason,
                                       .seed = planning_get_random_seed(p)};
    json_t *body = NULL;
    if (p->request->preview) {
        *ret = planning_make_result_from_outcome(
            json_pack("{s:o}", "moves", planning_list_moves(m, r)));
        return 0;
    }
    int rc = plan_body_new(m, r, &origin, &body, err);
    if (rc < 0)
        return rc;
    repair_strings(body);
    *ret = json_pack("{s:o, s:{}}", "body", body, "notes");
    return 0;
}
