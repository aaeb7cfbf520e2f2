#include "agent/core/api/policy_conflicts.h"

#include "proto/canon.h"
#include "proto/json_read.h"

#define HOUR_MS ((msec)3600000)
/* Longer than the shipped cooldowns, but too short for a morning to count as undoing the night. */
#define UNDONE_WITHIN_MS (3 * HOUR_MS)
#define REPORTED_MS (24 * HOUR_MS) /* a conflict of every night stays visible by day */
#define EXAMINED_MS (48 * HOUR_MS) /* such a conflict repeats only after a day */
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
            if (sat_sub(moment_world(now), at) < EXAMINED_MS)
                ARRAY_APPEND(*ret, n, capacity, (struct change){p, item->move, at});
        }
    ARRAY_SORT(*ret, n, by_subject_and_time);
    return n;
}

/* Returns true if the plan shows what a policy still prefers. The drain policy only follows an
 * operator's orders. A new version of a policy starts afresh. */
static bool shows_preference(const struct api_context *c, const struct plan_body *body)
{
    if (text_is(body->policy, planning_get_drain_policy(leader_get_planning(c->duty))))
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
    if (!plan_move_same_subject(first->move, second->move) || !shows_preference(c, earlier) ||
        !shows_preference(c, later))
        return false;
    if (first->plan == second->plan) /* the VM has only made way for another one */
        return false;
    if (second->move->type == PLAN_WAKE) /* a policy wakes its own hosts whenever demand rises */
        return first->move->type == PLAN_STANDBY && strcmp(earlier->policy, later->policy) != 0;
    return first->move->type == PLAN_MIGRATE && second->move->type == PLAN_MIGRATE &&
           strcmp(first->move->from, second->move->to) == 0;
}

static json_t *describe(const struct change *first, const struct change *second)
{
    const struct plan_body *earlier = first->plan->body, *later = second->plan->body;
    long long minutes = (second->at - first->at) / 60000;
    if (second->move->type == PLAN_WAKE)
        return json_sprintf(
            "policy %s repeatedly undoes %s: plan %s woke %s only %lld min after plan %s had "
            "put it into standby",
            later->policy, earlier->policy, later->id, second->move->to, minutes, earlier->id);
    return json_sprintf("policy %s repeatedly undoes %s: for example, plan %s returned %s to %s "
                        "only %lld min after plan %s had moved it away",
                        later->policy,
                        text_is(earlier->policy, later->policy) ? "itself" : earlier->policy,
                        later->id, second->move->vm, second->move->to, minutes, earlier->id);
}

struct reversal {
    const struct change *first, *second;
    char *dispute; /* equal for the reversals that may form one conflict; owned */
};

/* In a large cluster, unrelated reversals are common. Two policies must therefore disagree about
 * one host, and a single policy must contradict itself about one VM. */
static char *name_dispute(const struct change *first, const struct change *second)
{
    const char *earlier = first->plan->body->policy, *later = second->plan->body->policy;
    return xasprintf("%s %s %d %s %s", earlier, later, (int)second->move->type, second->move->to,
                     strcmp(earlier, later) == 0 ? get_subject(second) : "");
}

static int by_dispute_and_time(const void *a, const void *b)
{
    const struct reversal *x = a, *y = b;
    int order = strcmp(x->dispute, y->dispute);
    if (order != 0)
        return order;
    return (x->second->at > y->second->at) - (x->second->at < y->second->at);
}

/* Returns true if one policy has twice taken a VM off the same host, or put it into standby. */
static bool repeats(const struct change *a, const struct change *b)
{
    if (a->move->type != b->move->type || !text_is(a->plan->body->policy, b->plan->body->policy))
        return false;
    if (plan_move_is_power(a->move))
        return text_is(a->move->to, b->move->to);
    return text_is(a->move->from, b->move->from);
}

/* One repair can return many VMs. In a conflict, the work is done again between two reversals,
 * often with other VMs, because the returned ones are in their cooldown. */
static bool is_conflict(const struct reversal *oldest, const struct reversal *newest,
                        const struct change *changes, size_t n_changes)
{
    if (oldest->second->move->type == PLAN_MIGRATE && newest - oldest + 1 < RETURNS_REPORTED)
        return false;
    for (size_t i = 0; i < n_changes; i++) {
        bool is_between = changes[i].at > oldest->second->at && changes[i].at < newest->second->at;
        if (is_between && repeats(oldest->first, &changes[i]))
            return true;
    }
    return false;
}

static bool is_optional(const struct plan_body *body)
{
    return text_is(body->class, "optimise") && !body->urgent;
}

/* The remedy is to stop this policy, so it should not be the one that protects the cluster. */
static const char *choose_policy_to_stop(const struct reversal *r)
{
    const struct plan_body *earlier = r->first->plan->body, *later = r->second->plan->body;
    return is_optional(earlier) && !is_optional(later) ? earlier->policy : later->policy;
}

void api_add_policy_conflict_findings(const struct api_context *c, json_t *health)
{
    _cleanup_(freep) struct change *changes = NULL;
    _cleanup_(freep) struct reversal *list = NULL;
    _cleanup_json_ json_t *messages = json_object();
    size_t n_changes = list_changes(c, &changes), n = 0, capacity = 0;
    for (size_t i = 1; i < n_changes; i++) {
        const struct change *first = &changes[i - 1], *second = &changes[i];
        if (second->at - first->at < UNDONE_WITHIN_MS && undoes(c, first, second))
            ARRAY_APPEND(list, n, capacity,
                         (struct reversal){first, second, name_dispute(first, second)});
    }
    ARRAY_SORT(list, n, by_dispute_and_time);
    for (size_t begin = 0, end = 0; begin < n; begin = end) {
        while (end < n && strcmp(list[end].dispute, list[begin].dispute) == 0)
            end++;
        const struct reversal *oldest = &list[begin], *newest = &list[end - 1];
        bool is_recent = sat_sub(moment_world(&c->step->now), newest->second->at) < REPORTED_MS;
        if (is_recent && is_conflict(oldest, newest, changes, n_changes))
            json_object_set_new(messages, choose_policy_to_stop(oldest),
                                describe(oldest->first, oldest->second));
    }
    for (size_t i = 0; i < n; i++)
        free(list[i].dispute);
    JSON_EACH_MEMBER (policy, message, messages)
        api_add_finding(health, CHECK_POLICIES_CONFLICT, policy, json_incref(message));
}
