#include "planner/worker/evaluate/kept_awake.h"

#include "planner/core/constraints/sleeping_reserve.h"
#include "planner/core/model/policy_traits.h"
#include "planner/core/plan/applied.h"
#include "planner/core/power.h"
#include "planner/worker/evaluate/evaluate_priv.h"
#include "proto/base/texts.h"
#include "proto/canon.h"

#define ATTEMPTS_MAX 6 /* each one can choose other hosts, which a policy then asks for too */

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
    const struct model *m = q->e->model;
    for (int h = 0; request->wakes && h < m->n_hosts; h++) {
        const struct model_host *host = &m->hosts[h];
        if (!request->hosts[h] || host->state != HOST_UP ||
            json_object_get(q->e->kept_awake, host->name) != NULL)
            continue;
        json_object_set_new(
            q->e->kept_awake, host->name,
            json_pack("{s:s, s:o}", "policy", q->policy, "reason", clean_json(request->why)));
    }
    return request->wakes;
}

/* A policy that fails keeps no host awake. Its own evaluation reports the failure. */
static void ask_policy(struct evaluation *e, struct model *shown, const struct worker_request *req)
{
    if (memmem(req->policy, req->policy_len, "wake", strlen("wake")) == NULL)
        return;
    _cleanup_(evaluation_done) struct evaluation other = {.req = req, .model = shown};
    if (evaluation_load(&other, &(struct err){0}) < 0 || !hooks_are_scheduled(&other.hooks))
        return;
    struct question q = {e, other.policy.name};
    hook_plan(&other.hooks, &(struct api_mover){ignore_move, note_wake, ignore_vm_power, NULL, &q},
              NULL);
}

static void ask_policies(struct evaluation *e, struct model *shown)
{
    const char *text = e->model->guards_json;
    _cleanup_json_ json_t *active = text != NULL ? json_loads(text, 0, NULL) : NULL;
    JSON_EACH (item, active) {
        struct worker_request req = *e->req;
        req.policy_name = text_of(item, "name");
        req.policy = text_of(item, "source");
        req.policy_len = strlen(req.policy);
        req.params = NULL;
        if (text_is(req.policy_name, e->policy.name) || text_at(item, "failure") != NULL)
            continue;
        if (policy_traits_from_json(item).has_plan)
            ask_policy(e, shown, &req);
    }
    if (e->policy.has[HOOK_PLAN])
        ask_policy(e, shown, e->req);
}

static void ask_about_result(struct evaluation *e, const struct kept_awake *k)
{
    const struct planner_result *r = e->result;
    _cleanup_(freep) int *at = xcalloc((size_t)e->model->n_vms + 1, sizeof *at);
    for (int v = 0; v < e->model->n_vms; v++)
        at[v] = MODEL_NONE;
    for (const struct planner_action *a = r->actions; a < r->actions + r->n_actions; a++)
        if (is_move(a))
            at[a->vm] = a->to;
    _cleanup_(model_freep) struct model *after = applied_new(e->model, at);
    /* A policy that reads this field would otherwise choose other hosts than it has chosen. */
    for (int h = 0; h < after->n_hosts; h++)
        after->hosts[h].standby_allowed = k->unmarked[h].standby_allowed;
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

static bool could_otherwise_sleep(const struct evaluation *e, const struct kept_awake *k, int host)
{
    if (e->wishes != NULL) /* c:standby explains its own refusals */
        return false;
    struct model_host h = k->unmarked[host];
    h.spare_voter = sleeping_reserve_is_on(e->model);
    return !power_host_cannot_sleep(&h);
}

static void add_refusals(struct evaluation *e, const struct kept_awake *k)
{
    struct planner_result *r = e->result;
    bool lacks_reason = r->n_actions == 0 && e->triggered;
    JSON_EACH_MEMBER (host, wish, e->kept_awake) {
        const char *why = text_of(wish, "reason");
        int h = model_find_host(e->model, host);
        if (!could_otherwise_sleep(e, k, h))
            continue;
        r->refusals = xrealloc(r->refusals, (size_t)r->n_refusals + 1, sizeof *r->refusals);
        struct planner_refusal *refusal = &r->refusals[r->n_refusals++];
        *refusal = (struct planner_refusal){
            .vm = MODEL_NONE, .host = h, .nearest = MODEL_NONE, .code = "KEPT_AWAKE"};
        fit_refuse(&refusal->why, FIT_POLICY, "policy %s keeps %s awake%s%s",
                   text_of(wish, "policy"), host, why[0] != '\0' ? ": " : "", why);
        if (!lacks_reason)
            continue;
        size_t n = strlen(r->reason);
        sandbox_text(r->reason + n, sizeof r->reason - n, "%s%s", n > 0 ? "; " : "",
                     refusal->why.message);
        lacks_reason = false;
    }
}

static bool is_bound_by_wishes(const struct evaluation *e)
{
    return e->req->power && text_is(e->policy.class, "optimise");
}

/* Another policy can still turn out to save power, because its objective can change the goal. */
static bool is_known_to_save_power(const struct evaluation *e)
{
    if (e->policy.has[HOOK_TRIGGER])
        return e->policy.goal == PLANNER_CONSOLIDATE;
    return memmem(e->req->policy, e->req->policy_len, ":standby", strlen(":standby")) != NULL;
}

static void mark_hosts(struct evaluation *e)
{
    struct model *m = e->model;
    /* The hosts may be borrowed from the caller's model. */
    m->hosts = arena_copy_array(&m->arena, m->hosts, m->n_hosts, 0, sizeof *m->hosts);
    JSON_EACH_MEMBER (host, wish, e->kept_awake) {
        /* A basic policy must see what it saw when it made its own wish. */
        if (e->policy.has[HOOK_TRIGGER] || !json_path_equals(wish, "policy", e->policy.name))
            m->hosts[model_find_host(m, host)].standby_allowed = TRI_NO;
    }
    sleeping_reserve_mark_spare_voter(m);
}

void kept_awake_begin(struct evaluation *e, struct kept_awake *k)
{
    k->unmarked = e->model->hosts;
    k->must_repeat = false;
    k->n_attempts++;
    if (e->kept_awake == NULL && is_bound_by_wishes(e) && is_known_to_save_power(e)) {
        e->kept_awake = json_object();
        ask_policies(e, e->model);
    }
    if (json_object_size(e->kept_awake) > 0)
        mark_hosts(e);
}

int kept_awake_check_result(struct evaluation *e, struct kept_awake *k, struct err *err)
{
    if (!is_bound_by_wishes(e))
        return 0;
    if (e->objective.goal != PLANNER_CONSOLIDATE && e->objective.awake == NULL)
        return 0;
    if (e->kept_awake == NULL) {
        e->kept_awake = json_object();
        ask_policies(e, e->model);
        k->must_repeat = json_object_size(e->kept_awake) > 0;
    }
    if (has_standby(e->result))
        ask_about_result(e, k);
    k->must_repeat |= result_goes_against_wish(e);
    if (k->must_repeat && k->n_attempts < ATTEMPTS_MAX)
        return 0;
    if (k->must_repeat && evaluation_propose_nothing(e, "", err) < 0)
        return -(int)err->code;
    k->must_repeat = false;
    add_refusals(e, k);
    return 0;
}

void kept_awake_explain_no_trigger(struct evaluation *e, const struct kept_awake *k)
{
    if (json_object_size(e->kept_awake) > 0 && hooks_are_scheduled(&e->hooks))
        add_refusals(e, k);
}
