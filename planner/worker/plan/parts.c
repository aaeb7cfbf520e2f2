#include "planner/worker/plan/parts.h"

#include "planner/worker/plan/planning_priv.h"

/* A part uses half of each limit, which leaves room for wake-ups, fallbacks and longer names. */
#define PART_DIVISOR 2
#define REFUSALS_DIVISOR 4 /* the share of the bytes that a shortened list of refusals may use */

static int64_t count_bytes(const json_t *value)
{
    return (int64_t)json_dumpb(value, NULL, 0, JSON_COMPACT);
}

/* Keeps the refusals that fit. One that sums up all hosts comes before those for single hosts. */
static void shorten_refusals(json_t *body, int64_t bytes_left)
{
    _cleanup_json_ json_t *sorted = json_array(), *details = json_array();
    json_t *refused = json_object_get(body, "refused");
    JSON_EACH (refusal, refused) {
        /* The VMs of the later parts are not blocked, and must not be reported as such. */
        if (!json_path_equals(refusal, "code", fit_code_name(FIT_LIMIT)))
            json_array_append(text_at(refusal, "host") == NULL ? sorted : details, refusal);
    }
    json_array_extend(sorted, details);
    json_array_clear(refused);
    JSON_EACH (refusal, sorted) {
        bytes_left -= count_bytes(refusal);
        if (bytes_left < 0)
            return;
        json_array_append(refused, refusal);
    }
}

int planning_reduce_to_first_part(struct evaluation *e, const struct model *parsed, json_t **body,
                                  struct err *err)
{
    const struct model_limits limits = e->model->limits;
    int64_t n_actions = e->result->n_actions, effort = e->result->effort;
    if (limits.plan_actions <= 0 || limits.plan_bytes <= 0 || n_actions == 0)
        return 0;
    if (count_bytes(*body) > limits.plan_bytes)
        shorten_refusals(*body, limits.plan_bytes / REFUSALS_DIVISOR);
    _cleanup_(freep) char *text = NULL;
    size_t len;
    if (canon_dump(*body, &text, &len, err) < 0)
        return -(int)err->code;
    int64_t n_fitting =
        MIN(limits.plan_actions, sat_mul(n_actions, limits.plan_bytes) / (int64_t)len);
    if (n_actions <= n_fitting)
        return 0;

    _cleanup_json_ json_t *operation = json_incref(e->operation);
    if (operation == NULL)
        operation = evaluation_describe_operation(e, e->result);
    /* The next part has VMs of the same group, and must not overtake this part's canary. */
    json_object_del(operation, "by_approval_rules");
    const struct evaluation part = {.req = e->req,
                                    .clock = e->clock,
                                    .model = (struct model *)(uintptr_t)parsed,
                                    .part_moves = MAX(n_fitting / PART_DIVISOR, 1)};
    evaluation_done(e);
    *e = part;
    json_decref(TAKE_PTR(*body));
    if (e->clock != NULL) /* each run of the policy gets the full CPU limit */
        e->clock->used_ns = 0;
    if (evaluation_run(e, err) < 0)
        return -(int)err->code;
    e->result->effort = MAX(e->result->effort, effort); /* a replay gives it to both runs */
    if (evaluation_body(e, body, err) < 0)
        return -(int)err->code;
    shorten_refusals(*body, limits.plan_bytes / REFUSALS_DIVISOR);
    if (strcmp(e->policy.class, "drain") == 0)
        json_object_set(*body, "operation", operation);
    return 0;
}
