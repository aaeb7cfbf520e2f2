#include "planner/worker/evaluate/unmet.h"

#include "planner/worker/evaluate/wishes.h"
#include "proto/base/format.h"

#define UNMET_MAX 32 /* the leader keeps each policy's health */

void unmet_add(struct evaluation *e, const char *subject, const char *fmt, ...)
{
    char text[2 * SANDBOX_TEXT_MAX], key[SANDBOX_TEXT_MAX];
    FORMAT_ARGS(text, sizeof text, fmt);
    sandbox_repair_text(text);
    sandbox_text(key, sizeof key, "%s", subject);
    if (e->unmet == NULL)
        e->unmet = json_object();
    if (json_object_size(e->unmet) < UNMET_MAX && json_object_get(e->unmet, key) == NULL)
        json_object_set_new(e->unmet, key, json_string(text));
}

static void add_vm(struct evaluation *e, int v)
{
    const struct planner_result *r = e->result;
    const struct model_vm *vm = &e->model->vms[v];
    const struct planner_refusal *refusal = FIND_BY_VALUE(r->refusals, r->n_refusals, vm, v);
    if (refusal == NULL) /* a refusal of the whole plan, such as the hourly limit */
        refusal = FIND_BY_VALUE(r->refusals, r->n_refusals, vm, MODEL_NONE);
    const char *cause = refusal != NULL ? refusal->why.message : "no other host can take it";
    const char *remedy = refusal != NULL ? refusal->why.relax : "";
    unmet_add(e, vm->id, "%s; %s stays on %s: %s%s%s", e->wishes->of[v]->why, vm_label(vm),
              e->model->hosts[vm->host].name, cause, remedy[0] != '\0' ? "; " : "", remedy);
}

static void add_host(struct evaluation *e, int h)
{
    const struct planner_result *r = e->result;
    const char *cause = "the other hosts cannot take its VMs, or lack the N+1 reserve without it";
    for (const struct planner_refusal *x = r->refusals; x < r->refusals + r->n_refusals; x++) {
        int about = x->vm != MODEL_NONE ? e->model->vms[x->vm].host : x->host;
        if (about == h) {
            cause = x->why.message;
            break;
        }
    }
    unmet_add(e, e->model->hosts[h].name, "%s, but it cannot: %s", e->wishes->power_why[h], cause);
}

static void add_wishes(struct evaluation *e)
{
    const struct wishes *w = e->wishes;
    int n_refusals;
    const struct api_refusal *refusals = api_refusals(e->api, &n_refusals);
    for (const struct api_refusal *x = refusals; x < refusals + n_refusals; x++)
        unmet_add(e, x->vm != MODEL_NONE ? e->model->vms[x->vm].id : e->model->hosts[x->host].name,
                  "%s", x->message);

    /* A plan serves one kind of wish, and the next plan may serve the others. */
    if (e->result->n_actions > 0) {
        int stranded = wishes_find_stranded_vm(w);
        if (stranded != MODEL_NONE)
            add_vm(e, stranded);
        return;
    }
    for (int v = 0; v < e->model->n_vms; v++)
        if (w->of[v] != NULL)
            add_vm(e, v);
    for (int h = 0; h < e->model->n_hosts; h++)
        if (w->power_why[h] != NULL && !w->has_enough_standby)
            add_host(e, h);
}

/* These goals only seek an improvement, so an empty plan leaves no wish unmet. */
static bool only_improves(const struct evaluation *e)
{
    return e->objective.goal == PLANNER_BALANCE || e->objective.goal == PLANNER_CONSOLIDATE;
}

void unmet_complete(struct evaluation *e)
{
    const struct planner_result *r = e->result;
    if (r == NULL)
        return;
    if (e->wishes != NULL) {
        add_wishes(e);
        return;
    }
    if (!e->triggered || r->n_actions > 0 || r->must_rules_hold)
        return;
    /* The policy or the minimum gain has declined the migrations. */
    if (e->decision == DECISION_DECLINED || e->none_moves)
        return;
    if (only_improves(e) || e->unmet != NULL)
        return;
    const struct planner_refusal *veto =
        FIND_BY_VALUE(r->refusals, r->n_refusals, why.code, FIT_POLICY);
    if (veto != NULL && strstr(r->reason, veto->why.message) == NULL)
        unmet_add(e, "trigger", "%s; %s", r->reason, veto->why.message);
    else
        unmet_add(e, "trigger", "%s", r->reason);
}
