#include "agent/core/api/policy_conflicts.h"

#include "proto/json_read.h"
#include "proto/json_write.h"

#define HOUR_MS ((msec)3600000)
/* Longer than the shipped cooldowns, but too short for a morning to count as undoing the night. */
#define UNDONE_WITHIN_MS (3 * HOUR_MS)
#define REPORTED_MS (24 * HOUR_MS) /* a conflict of every night stays visible by day */
#define RETURNS_REPORTED 3         /* fewer VMs can return by chance */

/* An action that has run. */
struct change {
    const struct plan *plan;
    const struct plan_move *move;
    msec at; /* in the hypervisors' time */
};

static const char *get_subject(const struct change *change)
{
    return plan_move_is_power(change->move) ? change->move->to : change->move->uuid;
}

static int by_subject_and_time(const void *a, const void *b)
{
    const struct change *x = a, *y = b;
    int order = strcmp(get_subject(x), get_subject(y));
    if (order != 0)
        return order;
    return (x->at > y->at) - (x->at < y->at);
}

static size_t list_changes(const struct api_context *c, struct change **ret)
{
    const struct moment *now = &c->step->now;
    size_t n = 0, capacity = 0;
    FOR_EACH_PLAN (p, c->state)
        for (const struct plan_item *item = p->items; item < p->items + p->body->n_moves; item++) {
            if (plan_item_state(item) != SKEIN__ACTION_STATE__ACTION_SUCCEEDED)
                continue;
            msec at = hv_clock_at(&now->clock, (msec)item->report->ended_at_ms);
            if (sat_sub(moment_world(now), at) < REPORTED_MS)
                ARRAY_APPEND(*ret, n, capacity, (struct change){p, item->move, at});
        }
    ARRAY_SORT(*ret, n, by_subject_and_time);
    return n;
}

/* Returns true if the plan shows what a policy still prefers. Drains, heat and overload are events,
 * for which undoing earlier work is correct. A new version of a policy starts afresh. */
static bool shows_preference(const struct api_context *c, const struct plan_body *body)
{
    if (body->urgent || text_is(body->class, "drain") || text_is(body->class, "thermal"))
        return false;
    const Skein__PolicyRecord *policy = library_find(state_library(c->state), body->policy);
    if (policy == NULL)
        return body->policy[0] != '\0';
    return policy->switched_to == NULL && policy->active != NULL &&
           strcmp(policy->active->digest, body->policy_digest) == 0;
}

static bool undoes(const struct api_context *c, const struct change *first,
                   const struct change *second)
{
    const struct plan_body *earlier = first->plan->body, *later = second->plan->body;
    if (!plan_move_same_subject(first->move, second->move) ||
        second->at - first->at >= UNDONE_WITHIN_MS || strcmp(earlier->policy, later->policy) == 0 ||
        !shows_preference(c, earlier) || !shows_preference(c, later))
        return false;
    if (second->move->type == PLAN_WAKE) /* without migrations, it serves a placement or N+1 */
        return first->move->type == PLAN_STANDBY && later->n_steps > 1;
    return first->move->type == PLAN_MIGRATE && second->move->type == PLAN_MIGRATE &&
           strcmp(first->move->from, second->move->to) == 0;
}

static json_t *describe(const struct change *first, const struct change *second)
{
    const struct plan_body *earlier = first->plan->body, *later = second->plan->body;
    long long minutes = (second->at - first->at) / 60000;
    if (second->move->type == PLAN_WAKE)
        return json_sprintf("policy %s undoes %s: plan %s woke %s only %lld min after plan %s had "
                            "put it into standby",
                            later->policy, earlier->policy, later->id, second->move->to, minutes,
                            earlier->id);
    return json_sprintf("policy %s repeatedly undoes %s: for example, plan %s returned %s to %s "
                        "only %lld min after plan %s had moved it away",
                        later->policy, earlier->policy, later->id, second->move->vm,
                        second->move->to, minutes, earlier->id);
}

void api_add_policy_conflict_findings(const struct api_context *c, json_t *health)
{
    _cleanup_(freep) struct change *changes = NULL;
    _cleanup_json_ json_t *counts = json_object(), *messages = json_object();
    size_t n = list_changes(c, &changes);
    for (size_t i = 1; i < n; i++) {
        const struct change *first = &changes[i - 1], *second = &changes[i];
        if (!undoes(c, first, second))
            continue;
        const char *policy = second->plan->body->policy;
        _cleanup_(freep) char *pair = xasprintf("%s %s", policy, first->plan->body->policy);
        json_count_up(counts, pair);
        if (second->move->type == PLAN_WAKE ||
            json_integer_value(json_object_get(counts, pair)) == RETURNS_REPORTED)
            json_object_set_new(messages, policy, describe(first, second));
    }
    JSON_EACH_MEMBER (policy, message, messages)
        api_add_finding(health, CHECK_POLICIES_CONFLICT, policy, json_incref(message));
}
