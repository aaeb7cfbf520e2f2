/* waiting.c - a policy's own proposal that nobody has answered yet: proposed again while it is as
 * good as what a new search finds, so that a plan does not change under its approver's eyes. */
#include "planner/core/wake.h"
#include "planner/worker/evaluate/approval_groups.h"
#include "planner/worker/evaluate/evaluate_priv.h"
#include "proto/canon.h"

int waiting_moves(const struct evaluation *e, struct planner_move **ret)
{
    const char *text = e->model->decision_state_json;
    _cleanup_json_ json_t *doc = text != NULL ? json_loads(text, 0, NULL) : NULL;
    int n = 0;
    *ret = NULL;
    JSON_EACH (plan, json_object_get(doc, "waiting")) {
        const char *policy = json_string_value(json_object_get(plan, "policy"));
        json_t *moves = json_object_get(plan, "moves");
        if (policy == NULL || strcmp(policy, e->policy.name) != 0 || n > 0)
            continue;
        *ret = xcalloc(json_array_size(moves), sizeof **ret);
        JSON_EACH (move, moves) {
            const char *vm = json_string_value(json_object_get(move, "vm"));
            const char *to = json_string_value(json_object_get(move, "to"));
            struct planner_move m = {vm != NULL ? model_find_vm(e->model, vm) : MODEL_NONE,
                                     to != NULL ? model_find_host(e->model, to) : MODEL_NONE};
            if (m.vm == MODEL_NONE || m.to == MODEL_NONE || !e->candidate[m.vm])
                return 0;
            (*ret)[n++] = m;
        }
    }
    return n;
}

/* Counts the migrations that empty no source, and so can only make room. */
static int count_side_moves(const struct evaluation *e, const struct planner_result *r)
{
    int n = 0;
    for (const struct planner_action *a = r->actions; a < r->actions + r->n_actions; a++)
        n += is_move(a) && !e->is_source[a->from];
    return n;
}

/* By the measure of the goal, does the old do no worse than the new? Balance may be worse by 2 %,
 * so that noise does not decide. */
bool waiting_is_as_good(const struct evaluation *e, const struct planner_problem *p,
                        const struct planner_result *old, const struct planner_result *new)
{
    if (approval_groups_delay_more(e, old, new))
        return false;
    switch (e->objective.goal) {
    case PLANNER_RELIEVE:
        return wake_missing_relief(p, old) <= wake_missing_relief(p, new);
    case PLANNER_DRAIN:
        /* The old plan may still empty a host whose drain has ended. */
        return count_side_moves(e, old) <= count_side_moves(e, new) &&
               old->n_actions >= new->n_actions;
    case PLANNER_CONSOLIDATE:
        return old->hosts_used_after <= new->hosts_used_after;
    case PLANNER_BALANCE:
        return old->imbalance_after <= sat_add(new->imbalance_after, 2000);
    case PLANNER_ENFORCE:
        return old->violations_after <= new->violations_after &&
               old->broken_should_rules <= new->broken_should_rules &&
               old->n_actions <= new->n_actions;
    case PLANNER_SECURE:
        return old->n_actions <= new->n_actions;
    case PLANNER_RESTART:
    case PLANNER_MOVES:
        break;
    }
    return false;
}
