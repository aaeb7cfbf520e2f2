#include "agent/io/effects/worker_exchange.h"

#include "proto/canon.h"

/* ---- the request ---- */

int worker_exchange_prepare(const struct evaluation *e, struct worker_exchange *ret,
                            struct err *err)
{
    *ret = (struct worker_exchange){0};
    if (e->failure.code != ERR_OK)
        return err_set(err, e->failure.code, "%s", e->failure.msg);
    if (e->policy != NULL && e->source == NULL)
        return err_set(err, ERR_NOT_FOUND,
                       "policy %s: the cluster stores no version of this policy; try: skein policy "
                       "promote FILE",
                       e->policy);
    ret->file = e->policy != NULL ? xasprintf("%s.lua", e->policy) : xstrdup("planner");
    struct worker_request *request = &ret->request;
    *request = (struct worker_request){
        .task = e->is_trial ? WORKER_CHECK : WORKER_PLAN,
        .snapshot = e->snapshot,
        .snapshot_len = e->snapshot_len,
        .policy = e->source != NULL ? e->source : "",
        .policy_len = e->source_len,
        .policy_name = ret->file,
        .moves = e->validate,
        .has_seed = true,
        .seed = e->seed,
        .has_at = true,
        .at = e->at,
        .power = true,
    };
    if (e->validate != NULL)
        request->task = strcmp(e->class, "placement") == 0 ? WORKER_PLACE : WORKER_VALIDATE;
    if (e->request != NULL) {
        request->task = WORKER_REQUEST;
        request->moves = e->request_text;
        if (request->moves == NULL)
            request->moves = ret->planning_request = json_dumps(e->request, JSON_COMPACT);
    }
    return 0;
}

void worker_exchange_done(struct worker_exchange *exchange)
{
    free(exchange->file);
    free(exchange->planning_request);
}

bool worker_exchange_runs_policy(const struct evaluation *e)
{
    return !e->is_trial && e->request == NULL && e->validate == NULL;
}

/* ---- the result ---- */

/* A number of the policy's description, from an enemy: within bounds. */
static json_int_t described(const json_t *manifest, const char *key, json_int_t max)
{
    return MIN(MAX(json_integer_value(json_object_get(manifest, key)), (json_int_t)0), max);
}

/* A body without steps is an answer, too: it says why there is nothing to do. */
static int body_of(const struct worker_result *result, struct evaluated *ret, struct err *err)
{
    int rc = 0;
    ret->agreement = (unsigned)described(result->manifest, "agreement", 100);
    ret->hold = described(result->manifest, "hold_ms", (json_int_t)7 * 86400000);
    ret->cooldown = described(result->manifest, "cooldown_ms", (json_int_t)365 * 86400000);
    if (result->health != NULL)
        rc = canon_dump(result->health, &ret->health, NULL, err);
    return rc < 0 ? rc : canon_dump(result->body, &ret->body, &ret->body_len, err);
}

/* Converts the worker's result, which is a plan, the reason for having none, or a JSON report. */
static int outcome_of(const struct worker_result *result, struct evaluated *ret, struct err *err)
{
    const char *nothing = json_string_value(json_object_get(result->notes, "nothing"));
    if (result->body != NULL)
        return canon_dump(result->body, &ret->body, &ret->body_len, err);
    if (nothing != NULL)
        ret->nothing = xstrdup(nothing);
    return canon_dump(result->notes, &ret->outcome, NULL, err);
}

int worker_exchange_read_result(const struct evaluation *e, const struct worker_result *result,
                                struct evaluated *ret, struct err *err)
{
    if (worker_exchange_runs_policy(e))
        return body_of(result, ret, err);
    if (e->is_trial)
        return canon_dump(result->manifest, &ret->outcome, NULL, err);
    if (e->request != NULL)
        return outcome_of(result, ret, err);
    return canon_dump(result->pairs != NULL ? result->pairs : result->notes, &ret->refusals, NULL,
                      err);
}

void evaluated_done(struct evaluated *evaluated)
{
    free(evaluated->body);
    free(evaluated->nothing);
    free(evaluated->health);
    free(evaluated->refusals);
    free(evaluated->outcome);
    *evaluated = (struct evaluated){0};
}
