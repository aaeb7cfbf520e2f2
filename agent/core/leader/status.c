/* status.c - the state of the policies and of stalled plans, for the API. */
#include "agent/core/leader/leader_priv.h"

/* Returns a copy that the API may extend, or NULL. */
static json_t *copy_health(const struct evaluator *e)
{
    _cleanup_json_ json_t *members = json_copy(e->q.health);
    json_object_del(members, "awake"); /* it grows with the cluster, and has its own route */
    return json_deep_copy(members);
}

static json_t *version_state(const struct evaluator *e)
{
    json_t *health = copy_health(e);
    json_t *o = json_pack("{s:s, s:o, s:s?, s:i, s:o, s:O?, s:s, s:O?}", "name", e->policy, "at",
                          e->q.at != 0 ? json_string(TIME_TEXT(e->q.at)) : json_null(), "outcome",
                          e->q.outcome, "failures", (int)e->q.failures, "health",
                          health != NULL ? health : json_null(), "refused", e->q.refused, "digest",
                          e->digest, "moves", e->moves);
    if (e->broken[0] != '\0')
        json_object_set_new(o, "broken",
                            json_pack("{s:s, s:s}", "digest", e->broken, "reason", e->broken_why));
    json_object_set_new(o, "cooldown_ms", json_integer(e->cooldown));
    if (e->guard_error.code != ERR_OK)
        json_object_set_new(o, "guard_error", json_string(e->guard_error.msg));
    if (e->blocked)
        json_object_set_new(o, "blocked", json_true());
    return o;
}

json_t *leader_status(const struct leader *d)
{
    json_t *policies = json_array(), *shadows = json_array();
    for (size_t i = 0; i < d->planning->n_evaluators; i++) {
        const struct evaluator *e = &d->planning->evaluators[i];
        if (e->resting)
            continue;
        json_t *o = version_state(e);
        if (e->in_shadow) {
            const struct shadow *w = &e->shadow;
            json_t *seen =
                json_pack("{s:i, s:i, s:i, s:i}", "rounds", (int)w->rounds, "proposed",
                          (int)w->proposed, "agreed", (int)w->agreed, "differed", (int)w->differed);
            json_object_update_new(o, seen);
        }
        json_array_append_new(e->in_shadow ? shadows : policies, o);
    }
    json_t *stalled = json_array();
    for (size_t i = 0; i < d->driver->n_runs; i++)
        if (d->driver->runs[i].is_stalled)
            json_array_append_new(stalled, json_string(d->driver->runs[i].body->id));
    const char *stop =
        needs_planning_has_stopped(d->needs) ? needs_get_stop_reason(d->needs) : NULL;
    return json_pack("{s:s, s:o, s:o, s:o, s:s*}", "idle_reason", d->idle, "policies", policies,
                     "shadows", shadows, "stalled_plans", stalled, "planning_stopped", stop);
}
