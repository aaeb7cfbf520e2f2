#include "planner/worker/evaluate/validate.h"

#include <stdio.h>

#include "planner/worker/evaluate/evaluate_priv.h"
#include "planner/worker/evaluate/guard.h"
#include "proto/canon.h"

/* A filter may use what the hooks before it have computed, so they run as in an evaluation. Their
 * answers and errors do not matter. */
static void prepare(struct evaluation *e)
{
    char why[FIT_TEXT_MAX];
    struct err ignored;
    _cleanup_(freep) bool *sources = xcalloc((size_t)e->model->n_hosts + 1, sizeof *sources);
    _cleanup_(freep) bool *selected = xcalloc((size_t)e->model->n_vms + 1, sizeof *selected);
    if (hook_trigger(&e->hooks, &e->triggered, why, &ignored) == 0 && e->triggered &&
        e->policy.has[HOOK_SOURCES])
        hook_sources(&e->hooks, sources, &ignored);
    for (int h = 0; h < e->model->n_hosts; h++)
        if (sources[h])
            hook_select(&e->hooks, h, selected, &ignored);
    guards_load(e);
}

static void ask_filters(struct evaluation *e, int view, struct planner_move m,
                        struct planner_verdict *ret)
{
    hook_judge(&e->hooks, view, m.vm, m.to, JUDGE_FILTER, ret);
    if (!ret->reject)
        guards_refuse(e->guards, view, m.vm, m.to, ret);
}

/* Judges moves[n], after moves[0] to moves[n - 1]. */
static int policy_refuses(struct evaluation *e, const struct planner_move *moves, int n,
                          struct planner_verdict *ret, struct err *err)
{
    *ret = (struct planner_verdict){0};
    if (e->unguarded[0] != '\0') {
        ret->reject = true;
        snprintf(ret->code, sizeof ret->code, "%s", fit_code_name(FIT_GUARD_BROKEN));
        snprintf(ret->message, sizeof ret->message, "%s", e->unguarded);
        return 0;
    }
    int rc = n > 0 ? api_project(e->api, moves, n, err) : 0;
    if (rc == 0 && n > 0)
        rc = guards_project(e->guards, moves, n, err);
    if (rc < 0)
        return rc;
    ask_filters(e, n > 0 ? API_PROJECTED : API_SNAPSHOT, moves[n], ret);
    return evaluation_fail_if_spent(e, err);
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

int policy_validate(const struct worker_request *req, struct sandbox_clock *clock, json_t **ret,
                    struct err *err)
{
    _cleanup_(evaluation_done) struct evaluation e = {.req = req, .clock = clock};
    _cleanup_json_ json_t *list = NULL, *refused = json_array();
    if (req->moves == NULL)
        return err_set(err, ERR_INVALID, "the request names no migrations to validate");
    int rc = canon_parse(req->moves, strlen(req->moves), "moves", &list, err), n = 0;
    if (rc < 0 || (rc = evaluation_load(&e, err)) < 0)
        return rc;
    prepare(&e);
    _cleanup_(freep) struct planner_move *moves = xcalloc(json_array_size(list) + 1, sizeof *moves);
    for (size_t i = 0; i < json_array_size(list); i++) {
        json_t *action = json_object_get(json_array_get(list, i), "action");
        struct planner_verdict v = {0};
        if (!find_move(e.model, json_array_get(list, i), &moves[n]))
            continue;
        /* A host in standby has no measurements yet. It is judged after it has woken. */
        bool judged = action != NULL && e.model->hosts[moves[n].to].state != HOST_STANDBY;
        if (judged && (rc = policy_refuses(&e, moves, n, &v, err)) < 0)
            return rc;
        if (!v.reject) {
            n++;
            continue;
        }
        _cleanup_(freep) char *message = sandbox_clean_text(v.message, strlen(v.message));
        json_array_append_new(refused, json_pack("{s:O, s:s, s:s}", "action", action, "code",
                                                 v.code, "message", message));
    }
    *ret = json_pack("{s:O}", "pairs", refused);
    return 0;
}
