/* What the planner and the policy say of single pairs. */

#include "planner/core/constraints/places.h"
#include "planner/worker/evaluate/evaluate_priv.h"
#include "planner/worker/evaluate/guard.h"
#include "planner/worker/evaluate/overruled.h"
#include "planner/worker/shared/points.h"
#include "proto/canon.h"

static void set_text(json_t *o, const char *key, const char *text)
{
    if (text[0] != '\0')
        json_object_set_new(o, key, clean_json(text));
}

/* What the core holds whatever the policy says: asked as for its search, but about every VM. A
 * policy that was not triggered has told no objective. */
static struct places *new_places(struct evaluation *e)
{
    struct planner_problem p;
    evaluation_problem(e, &p);
    p.candidate = NULL;
    p.n_limits = 0; /* these two are reported as the policy's refusals */
    p.excluded = NULL;
    if (!e->triggered) {
        p.mode = PLANNER_MOVES;
        p.n_plus = QUANTITY_UNKNOWN;
    }
    return places_new(&p);
}

static json_t *answer_of(const struct evaluation *e, int vm, int host, const char *by)
{
    const struct model *m = e->model;
    return json_pack("{s:s, s:s, s:s}", "vm", vm_label(&m->vms[vm]), "host", m->hosts[host].name,
                     "by", by);
}

static void add_refusal(json_t *list, json_t *o, const char *code, const char *message)
{
    json_object_set_new(o, "code", json_string(code));
    set_text(o, "message", message);
    json_array_append_new(list, o);
}

/* Of a host that could never run it a policy is not asked: what it looks at may not be known. */
static bool could_run(const struct evaluation *e, int vm, int host)
{
    return e->model->vms[vm].host != MODEL_NONE &&
           evaluation_vm_is_compatible_with_host(e, vm, host);
}

/* The host would do; that does not move a VM which the policy leaves out. */
static void set_reason(const struct evaluation *e, int vm, const char *reason, json_t *o)
{
    char text[2 * FIT_TEXT_MAX];
    const struct model_vm *v = &e->model->vms[vm];
    if (reason[0] == '\0')
        reason = "the host is a suitable destination";
    if (policy_in_scope(&e->policy, v) &&
        (e->candidate == NULL || e->wishes != NULL || e->candidate[vm] || !e->is_source[v->host])) {
        set_text(o, "reason", reason);
        return;
    }
    sandbox_text(text, sizeof text, "%s, but %s leaves %s out", reason,
                 policy_in_scope(&e->policy, v) ? "`select`" : "`scope`", vm_label(v));
    set_text(o, "reason", text);
}

static bool shared_hooks_refuse(struct evaluation *e, int vm, int host, struct planner_verdict *ret)
{
    struct shared_objections objections;
    evaluation_load_shared(e);
    if (shared_objects(e->shared, vm, host, &objections)) {
        *ret = objections.first;
        return true;
    }
    if (e->req->explain_vm != NULL && overruled_explain_host(e, vm, host, ret->reason))
        return false;
    if (!e->shared->prefers || ret->reason[0] != '\0')
        return false;
    milli there = shared_preference(e->shared, NULL, vm, host);
    milli here = shared_preference(e->shared, NULL, vm, e->model->vms[vm].host);
    if (there != QUANTITY_UNKNOWN && here != QUANTITY_UNKNOWN)
        sandbox_text(ret->reason, sizeof ret->reason,
                     "the preference is %.12g, and %.12g for the present host",
                     (double)there / 1000, (double)here / 1000);
    return false;
}

static bool is_unfit(struct evaluation *e, int vm, int host, struct planner_verdict *ret)
{
    char wish[FIT_TEXT_MAX];
    if (!evaluation_host_is_unfit(e, vm, host, ret))
        return false;
    if (e->req->explain_vm != NULL && overruled_explain_host(e, vm, host, wish))
        memcpy(ret->message, wish, sizeof ret->message);
    return true;
}

static void add_points(struct buf *text, const json_t *points)
{
    if (json_is_number(points))
        buf_addf(text, "%.12g", json_number_value(points));
    else
        buf_adds(text, "unknown");
}

static void add_shares(struct evaluation *e, int vm, int host, json_t *answer)
{
    _cleanup_(buf_done) struct buf text = {0};
    json_t *shares = points_list_shares(e->shared, vm, host);
    buf_adds(&text, text_of(answer, "reason"));
    JSON_EACH (share, shares) {
        buf_addf(&text, "; %s: ", text_of(share, "policy"));
        add_points(&text, json_object_get(share, "host"));
        buf_adds(&text, " against ");
        add_points(&text, json_object_get(share, "present_host"));
    }
    set_text(answer, "reason", text.data);
    json_object_set_new(answer, "points", shares);
}

/* Where the planner refuses, the policy may have words of its own for it. */
static void explain_pair(struct evaluation *e, struct places *places, int vm, int host,
                         json_t *list)
{
    struct fit_refusal why = {0};
    struct planner_verdict v;
    enum fit_code c = places_ask(places, vm, host, &why);
    if (c != FIT_OK) {
        json_t *o = answer_of(e, vm, host, "planner");
        set_text(o, "relax", why.relax);
        add_refusal(list, o, fit_code_name(c), why.message);
    }
    if (!could_run(e, vm, host))
        return;
    if (!policy_in_scope(&e->policy, &e->model->vms[vm])) /* no plan calls the hooks for this VM */
        v = (struct planner_verdict){0};
    else if (!evaluation_objective_refuses(e, vm, host, &v))
        hook_judge(&e->hooks, API_SNAPSHOT, vm, host, JUDGE_REASON, &v);
    if (v.reject || guards_refuse(e->guards, API_SNAPSHOT, vm, host, &v) ||
        shared_hooks_refuse(e, vm, host, &v) || is_unfit(e, vm, host, &v)) {
        add_refusal(list, answer_of(e, vm, host, e->policy.name), v.code, v.message);
    } else if (e->unguarded[0] != '\0') {
        add_refusal(list, answer_of(e, vm, host, e->policy.name), fit_code_name(FIT_GUARD_BROKEN),
                    e->unguarded);
    } else if (c == FIT_OK) {
        json_t *o = answer_of(e, vm, host, e->policy.name);
        json_object_set_new(o, "score", canon_milli(v.score));
        set_reason(e, vm, v.reason, o);
        if (e->shared->prefers && e->req->explain_vm != NULL)
            add_shares(e, vm, host, o);
        json_array_append_new(list, o);
    }
}

json_t *evaluation_pairs(struct evaluation *e, int vm, int host)
{
    const struct model *m = e->model;
    _cleanup_(places_freep) struct places *places = new_places(e);
    json_t *list = json_array();
    if (!e->triggered && vm != MODEL_NONE && e->wishes == NULL) /* nobody has needed them so far */
        guards_load(e);
    for (int v = 0; v < m->n_vms; v++) {
        bool is_candidate = e->wishes != NULL || (e->candidate != NULL && e->candidate[v]);
        if (vm != MODEL_NONE ? v != vm : !is_candidate)
            continue;
        for (int h = 0; h < m->n_hosts; h++) {
            if ((host != MODEL_NONE && h != host) || h == m->vms[v].host)
                continue;
            if (json_array_size(list) >= EVALUATION_PAIRS_MAX || sandbox_is_spent(e->sandbox))
                return list;
            explain_pair(e, places, v, h, list);
        }
    }
    return list;
}
