#include "agent/core/planning/awake_hosts.h"

#include "agent/core/planning/power_pause.h"
#include "planner/core/plan/decision.h"
#include "proto/base/shell.h"
#include "proto/json_read.h"

static json_t *find_pause_or_freeze(const struct step *s, const struct state *state)
{
    const Skein__Vote *policy_pause = library_get_policy_pause_command(state_library(state));
    struct err why;
    if (power_pause_check(state, s->now.wall, &why) < 0)
        return awake_reason_advise(awake_reason_new(AWAKE_PAUSED, "%s", why.msg), "end the pause",
                                   "skein power resume");
    if (admin_freeze(state_admin(state), s->now.wall) != NULL)
        return awake_reason_advise(awake_reason_new(AWAKE_FROZEN, "the cluster is frozen"),
                                   "end the freeze", "skein unfreeze");
    if (policy_pause != NULL)
        return awake_reason_advise(awake_reason_new(AWAKE_PAUSED, "%s has paused the policies",
                                                    or_empty(policy_pause->person)),
                                   "end the pause", "skein policy resume");
    return NULL;
}

/* Takes ownership of reason. Of several policies, the one that is nearest to a standby answers. */
static void keep_nearest(json_t **kept, json_t *reason)
{
    if (*kept != NULL && awake_reason_code(*kept) >= awake_reason_code(reason)) {
        json_decref(reason);
        return;
    }
    json_decref(*kept);
    *kept = reason;
}

static void add_for_host(struct awake_hosts *a, const char *host, json_t *reason)
{
    json_t *kept = json_incref(json_object_get(a->by_host, host));
    keep_nearest(&kept, json_incref(reason));
    json_object_set_new(a->by_host, host, kept);
}

static json_t *explain_closed_window(const struct evaluator *e, const char *opens_at)
{
    json_t *reason =
        awake_reason_new(AWAKE_OUTSIDE_SCHEDULE, "the next window of %s opens %s%s", e->policy,
                         opens_at != NULL ? "at " : "in more than a week", or_empty(opens_at));
    if (opens_at != NULL)
        json_object_set_new(reason, "until", json_string(opens_at));
    return reason;
}

/* The worker is not trusted, so only the known members are copied, and only as text. */
static json_t *copy_reason(const struct evaluator *e, const json_t *given)
{
    static const char *const members[] = {"remedy", "command", "until"};
    enum awake_code code = awake_reason_code(given);
    if (code == AWAKE_POSTPONED) /* the leader knows why there is no plan yet */
        return awake_reason_new(code, "%s; %s", text_of(given, "message"), or_empty(e->q.outcome));
    json_t *reason = awake_reason_new(code, "%s", text_of(given, "message"));
    for (size_t i = 0; i < ARRAY_SIZE(members); i++)
        if (text_at(given, members[i]) != NULL)
            json_object_set(reason, members[i], json_at(given, members[i]));
    return reason;
}

static void add_policy(struct awake_hosts *a, const struct evaluator *e)
{
    const json_t *health = e->q.health;
    const json_t *decision = json_at(health, "decision");
    /* The purpose of a policy without an answer is unknown. */
    if (decision == NULL && e->q.failures > 0)
        keep_nearest(
            &a->otherwise,
            awake_reason_advise(awake_reason_new(AWAKE_NOT_EVALUATED, "policy %s fails", e->policy),
                                "read its error", SHELL("skein policy show %s", e->policy)));
    else if (e->q.at == 0)
        keep_nearest(&a->otherwise, awake_reason_new(AWAKE_NOT_EVALUATED,
                                                     "policy %s has not answered yet", e->policy));
    if (!json_path_equals(decision, "purpose", PURPOSE_POWER))
        return;

    a->window_ends_at = MAX(a->window_ends_at, time_at(decision, "window_ends_at"));
    if (json_at(health, "awake") == NULL) /* the worker omits it outside the windows */
        keep_nearest(&a->otherwise, explain_closed_window(e, text_at(decision, "window_opens_at")));
    else
        keep_nearest(&a->otherwise,
                     awake_reason_new(AWAKE_NOT_EVALUATED, "policy %s has not considered it yet",
                                      e->policy));
    JSON_EACH (given, json_at(health, "awake")) {
        _cleanup_json_ json_t *reason = copy_reason(e, given);
        JSON_EACH (host, json_at(given, "hosts"))
            add_for_host(a, or_empty(json_string_value(host)), reason);
    }
}

static void add_plan(struct awake_hosts *a, const struct plan *p)
{
    const char *id = p->body->id;
    for (const struct plan_item *item = p->items; item < p->items + p->body->n_moves; item++) {
        if (item->move->type != PLAN_STANDBY || plan_action_ended(plan_item_state(item)))
            continue;
        _cleanup_json_ json_t *reason = NULL;
        if (plan_state_waits(p->state))
            reason = awake_reason_advise(
                awake_reason_new(AWAKE_AWAITING_APPROVAL,
                                 "plan %s, which puts it into standby, waits for approval", id),
                "approve the plan", SHELL("skein plan approve %s", id));
        else
            reason = awake_reason_advise(
                awake_reason_new(AWAKE_PLAN_APPROVED,
                                 "plan %s, which puts it into standby, is under way", id),
                "follow the plan", SHELL("skein why %s", id));
        add_for_host(a, item->move->to, reason);
    }
}

void awake_hosts_init(struct awake_hosts *a, const struct planning *planning, const struct step *s,
                      const struct state *state)
{
    *a = (struct awake_hosts){
        .everywhere = find_pause_or_freeze(s, state),
        .by_host = json_object(),
        .otherwise = awake_reason_advise(
            awake_reason_new(AWAKE_NO_POLICY, "no policy that saves power is on"),
            "switch power saving on", "skein power enable")};
    for (size_t i = 0; i < planning->n_evaluators; i++) {
        const struct evaluator *e = &planning->evaluators[i];
        if (!e->in_shadow && !e->resting)
            add_policy(a, e);
    }
    FOR_EACH_PLAN (p, state)
        if (!plan_state_ended(p->state))
            add_plan(a, p);
}

void awake_hosts_done(struct awake_hosts *a)
{
    json_decref(a->everywhere);
    json_decref(a->by_host);
    json_decref(a->otherwise);
}

json_t *awake_hosts_get_last(const struct awake_hosts *a, const char *host)
{
    if (a->everywhere != NULL)
        return a->everywhere;
    json_t *reason = json_object_get(a->by_host, host);
    return reason != NULL ? reason : a->otherwise;
}

json_t *awake_hosts_explain(const struct awake_hosts *a, const char *host, json_t *obstacle)
{
    json_t *last = awake_hosts_get_last(a, host);
    enum awake_code code = awake_reason_code(last);
    /* A pause also marks every host in the fleet, as if it had a duty. */
    if (code == AWAKE_PAUSED || code == AWAKE_PLAN_APPROVED)
        return last;
    /* The wishes of policies influence which voter may sleep, and only the worker knows them. */
    bool is_about_votes = obstacle == NULL || awake_reason_code(obstacle) == AWAKE_VOTER;
    if (is_about_votes && (code == AWAKE_VOTER || code >= AWAKE_KEPT_AWAKE))
        return last;
    if (obstacle != NULL)
        return obstacle;
    /* The obstacle that the policy saw has gone. */
    return code < AWAKE_NO_POLICY ? a->otherwise : last;
}
