#include "planner/worker/evaluate/fallback_verdicts.h"

#include "planner/worker/evaluate/evaluate.h"
#include "proto/base/texts.h"
#include "proto/base/util.h"
#include "proto/canon.h"
#include "proto/json_read.h"

/* Returns the refusal that sums up all hosts, or NULL. */
static const struct planner_refusal *find_refusal(const struct planner_result *r, int vm)
{
    for (const struct planner_refusal *x = r->refusals; x < r->refusals + r->n_refusals; x++)
        if (x->vm == vm && x->host == MODEL_NONE)
            return x;
    return NULL;
}

/* An unfinished search proves only the obstacles that need no search, such as a passed-through
 * device. */
static bool is_undecided(const struct evaluation *e, int vm)
{
    const struct planner_result *r = e->result;
    if (text_is(r->stopped_by, "done") || e->model->vms[vm].state != VM_RUNNING)
        return false;
    if (FIND_BY_VALUE(r->actions, r->n_actions, vm, vm) != NULL)
        return false;
    const struct planner_refusal *refusal = find_refusal(r, vm);
    if (refusal == NULL)
        return e->candidate != NULL && e->candidate[vm];
    return evaluation_is_refusal_temporary(refusal);
}

/* Returns a new string that says why the VM can keep running, or NULL. If the policy says nothing
 * about the VM, for example because its trigger has not fired, the approved stop stands. */
static json_t *describe_alternative(const struct evaluation *e, int vm)
{
    const struct planner_result *r = e->result;
    const struct planner_action *own = FIND_BY_VALUE(r->actions, r->n_actions, vm, vm);
    if (own != NULL && own->type == PLAN_MIGRATE)
        return json_sprintf("it can now migrate to %s", e->model->hosts[own->to].name);
    if (own != NULL || e->model->vms[vm].state != VM_RUNNING)
        return NULL;
    const struct planner_action *wake = FIND_BY_VALUE(r->actions, r->n_actions, type, PLAN_WAKE);
    if (wake != NULL)
        return json_sprintf("%s can now be woken", e->model->hosts[wake->to].name);
    if (is_undecided(e, vm))
        return json_string("the search for a destination was cut short");
    const struct planner_refusal *refusal = find_refusal(r, vm);
    if (refusal == NULL || !evaluation_is_refusal_temporary(refusal))
        return NULL;
    _cleanup_(freep) char *text =
        xasprintf("its obstacle is now temporary (%s)", refusal->why.message);
    return clean_json(text);
}

/* Searches again for the VMs of one host, unless `narrow` holds that search already. */
static int search_for_host(const struct evaluation *whole, int vm, struct evaluation *narrow,
                           struct err *err)
{
    const char *host = whole->model->hosts[whole->model->vms[vm].host].name;
    if (text_is(narrow->only_source, host))
        return 0;
    evaluation_done(narrow);
    *narrow = (struct evaluation){
        .req = whole->req, .clock = whole->clock, .is_preview = true, .only_source = host};
    return evaluation_run(narrow, err);
}

int fallback_verdicts_run(const struct worker_request *req, struct sandbox_clock *clock,
                          const json_t *fallbacks, json_t **ret, struct err *err)
{
    _cleanup_(evaluation_done) struct evaluation e = {
        .req = req, .clock = clock, .is_preview = true};
    if (evaluation_run(&e, err) < 0)
        return -(int)err->code;
    _cleanup_(evaluation_done) struct evaluation narrow = {0};
    _cleanup_json_ json_t *refused = json_array();
    JSON_EACH (item, fallbacks) {
        int vm = model_find_vm(e.model, text_of(item, "vm"));
        if (vm < 0)
            continue;
        bool searches_again = e.n_sources > 1 && is_undecided(&e, vm);
        if (searches_again && search_for_host(&e, vm, &narrow, err) < 0)
            return -(int)err->code;
        json_t *message = describe_alternative(searches_again ? &narrow : &e, vm);
        if (message != NULL)
            json_array_append_new(refused, json_pack("{s:s, s:o}", "action",
                                                     text_of(item, "action"), "message", message));
    }
    *ret = json_pack("{s:O}", "pairs", refused);
    return 0;
}
