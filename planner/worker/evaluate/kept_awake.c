#include "planner/worker/evaluate/kept_awake.h"

#include "planner/core/model/policy_text.h"
#include "planner/core/plan/applied.h"
#include "planner/worker/evaluate/evaluate_priv.h"
#include "proto/base/texts.h"
#include "proto/canon.h"

#define SEARCHES_MAX 6 /* each one can choose other hosts, which a policy then asks for too */

/* ---- asking the policies ---- */

struct question {
    struct evaluation *e;
    const char *policy; /* the one that is being asked */
};

static int ignore_move(void *ctx _unused_, const struct api_move *move _unused_)
{
    return MODEL_NONE;
}

static bool ignore_vm_power(void *ctx _unused_, const struct api_vm_power *request _unused_)
{
    return false;
}

static bool note_wake(void *ctx, const struct api_power *request)
{
    const struct question *q = ctx;
    struct model *m = q->e->model;
    for (int h = 0; request->wakes && h < m->n_hosts; h++) {
        struct model_host *host = &m->hosts[h];
        if (!request->hosts[h] || host->state != HOST_UP ||
            json_object_get(q->e->kept_awake, host->name) != NULL)
            continue;
        json_object_set_new(
            q->e->kept_awake, host->name,
            json_pack("{s:s, s:o}", "policy", q->policy, "reason", clean_json(request->why)));
        if (host->needed_for == NULL)
            host->needed_for = "policy";
    }
    return request->wakes;
}

/* A policy that fails keeps no host awake. Its own evaluation reports the failure. */
static void ask_policy(struct evaluation *e, struct model *shown, const struct worker_request *req)
{
    if (memmem(req->policy, req->policy_len, "wake", strlen("wake")) == NULL ||
        !policy_text_has_api_2(req->policy, req->policy_len))
        return;
    _cleanup_(evaluation_done) struct evaluation other = {.req = req, .model = shown};
    if (evaluation_load(&other, &(struct err){0}) < 0 || !hooks_are_scheduled(&other.hooks))
        return;
    struct question q = {e, other.policy.name};
    hook_plan(&other.hooks, &(struct api_mover){ignore_move, note_wake, ignore_vm_power, &q}, NULL);
}

static void ask_policies(struct evaluation *e, struct model *shown)
{
    const char *text = e->model->guards_json;
    _cleanup_json_ json_t *active = text != NULL ? json_loads(text, 0, NULL) : NULL;
    if (e->policy.has[HOOK_PLAN])
        ask_policy(e, shown, e->req);
    JSON_EACH (item, active) {
        struct worker_request req = *e->req;
        req.policy_name = text_of(item, "name");
        req.policy = text_of(item, "source");
        req.policy_len = strlen(req.policy);
        req.params = NULL;
        if (!text_is(req.policy_name, e->policy.name) && text_at(item, "failure") == NULL)
            ask_policy(e, shown, &req);
    }
}

static void ask_about_result(struct evaluation *e)
{
    const struct planner_result *r = e->result;
    _cleanup_(freep) int *at = xcalloc((size_t)e->model->n_vms + 1, sizeof *at);
    for (int v = 0; v < e->model->n_vms; v++)
        at[v] = MODEL_NONE;
    for (const struct planner_action *a = r->actions; a < r->actions + r->n_actions; a++)
        if (is_move(a))
            at[a->vm] = a->to;
    _cleanup_(model_freep) struct model *after = applied_new(e->model, at);
    for (const struct planner_action *a = r->actions; a < r->actions + r->n_actions; a++) {
        if (a->type == PLAN_WAKE)
            after->hosts[a->to].state = HOST_UP;
        if (a->type != PLAN_STANDBY)
            continue;
        after->hosts[a->to].state = HOST_STANDBY;
        after->hosts[a->to].standby_by = e->policy.name;
    }
    ask_policies(e, after);
}

/* ---- planning ---- */

static bool has_standby(const struct planner_result *r)
{
    return FIND_BY_VALUE(r->actions, r->n_actions, type, PLAN_STANDBY) != NULL;
}

static bool result_goes_against_wish(const struct evaluation *e)
{
    const struct planner_result *r = e->result;
    for (const struct planner_action *a = r->actions; a < r->actions + r->n_actions; a++)
        if (a->type == PLAN_STANDBY &&
            json_object_get(e->kept_awake, e->model->hosts[a->to].name) != NULL)
            return true;
    return false;
}

static void add_refusals(struct evaluation *e)
{
    struct planner_result *r = e->result;
    JSON_EACH_MEMBER (host, wish, e->kept_awake) {
        const char *why = text_of(wish, "reason");
        int h = model_find_host(e->model, host);
        if (e->objective.awake != NULL && e->objective.awake[h])
            continue; /* this policy would not have chosen the host */
        r->refusals = xrealloc(r->refusals, (size_t)r->n_refusals + 1, sizeof *r->refusals);
        struct planner_refusal *refusal = &r->refusals[r->n_refusals++];
        *refusal = (struct planner_refusal){
            .vm = MODEL_NONE, .host = h, .nearest = MODEL_NONE, .code = "KEPT_AWAKE"};
        fit_refuse(&refusal->why, FIT_POLICY, "policy %s keeps %s awake%s%s",
                   text_of(wish, "policy"), host, why[0] != '\0' ? ": " : "", why);
        if (r->n_actions == 0)
            sandbox_text(r->reason, sizeof r->reason, "%s", refusal->why.message);
    }
}

static bool may_put_hosts_into_standby(const struct evaluation *e)
{
    if (!e->req->power || !text_is(e->policy.class, "optimise"))
        return false;
    return e->objective.goal == PLANNER_CONSOLIDATE || e->objective.awake != NULL;
}

int kept_awake_plan(struct evaluation *e, int (*plan)(struct evaluation *e, struct err *err),
                    struct err *err)
{
    struct model *m = e->model;
    if (!may_put_hosts_into_standby(e))
        return plan(e, err);
    /* The hosts may be borrowed from the caller's model. */
    m->hosts = memcpy(arena_array(&m->arena, (size_t)m->n_hosts + 1, sizeof *m->hosts), m->hosts,
                      (size_t)m->n_hosts * sizeof *m->hosts);
    e->kept_awake = json_object();
    ask_policies(e, m);
    for (int searches = 1;; searches++) {
        if (plan(e, err) < 0)
            return -(int)err->code;
        if (has_standby(e->result))
            ask_about_result(e);
        if (!result_goes_against_wish(e))
            break;
        if (searches == SEARCHES_MAX) {
            if (evaluation_propose_nothing(e, "", err) < 0)
                return -(int)err->code;
            break;
        }
        planner_result_free(TAKE_PTR(e->result));
    }
    add_refusals(e);
    return 0;
}
