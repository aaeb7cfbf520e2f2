/* leader/drain_policy.c - selects the policy that plans drains.
 *
 * The drain policy is the first active policy in this list:
 *   1. the policy that the cluster setting policies.drain names;
 *   2. the user's most recently promoted policy that empties draining hosts;
 *   3. maintenance_drain.
 * Only Lua can tell whether a policy empties draining hosts, so the worker tries each version. */
#include <stdio.h>

#include "agent/core/leader/leader_priv.h"
#include "planner/core/model/shipped.h"
#include "proto/base/shell.h"
#include "proto/json_read.h"

static bool is_default(const struct evaluator *e)
{
    return strcmp(e->policy, ADMIN_DRAIN_POLICY) == 0;
}

/* Returns true if the source contains the string literal "drain", as every drain policy must. */
static bool may_have_drain_class(const char *source, size_t len)
{
    static const char *const spellings[] = {"\"drain\"", "'drain'", "[[drain]]"};
    for (size_t i = 0; i < ARRAY_SIZE(spellings); i++)
        if (memmem(source, len, spellings[i], strlen(spellings[i])) != NULL)
            return true;
    return false;
}

static void try_version(const struct leader *d, struct step *s, const struct state *state,
                        struct evaluator *e)
{
    struct drain_trial *trial = &e->trial;
    char digest[HASH_HEX_SIZE];
    size_t len, shipped_len;
    if (e->in_shadow || shipped_policy(e->policy, &shipped_len) != NULL)
        return;
    const char *source = leader_source(d, e, state, &len, digest);
    bool is_lost = trial->token != 0 && s->now.mono - trial->asked >= LEADER_EVALUATION_MS;
    if (source == NULL || (strcmp(digest, trial->digest) == 0 && !is_lost))
        return;
    *trial = (struct drain_trial){.asked = s->now.mono};
    memcpy(trial->digest, digest, sizeof trial->digest);
    if (!may_have_drain_class(source, len))
        return;
    struct evaluation *question = xcalloc(1, sizeof *question);
    *question = (struct evaluation){.policy = xstrdup(e->policy),
                                    .source = xmemdup(source, len),
                                    .source_len = len,
                                    .is_trial = true};
    trial->token = effect_evaluate(s, OWNER_LEADER, question);
}

static uint64_t active_since(const struct state *state, const struct evaluator *e)
{
    const Skein__PolicyRecord *r = library_find(state_library(state), e->policy);
    return r != NULL && r->active != NULL ? r->active->since_ms : 0;
}

static const char *choose(const struct leader *d, const struct state *state)
{
    const char *named = settings_get(state_settings(state), LEADER_DRAIN_SETTING);
    const struct evaluator *newest = NULL;
    for (const struct evaluator *e = d->evaluators; e < d->evaluators + d->n_evaluators; e++) {
        if (e->in_shadow)
            continue;
        if (named != NULL && strcmp(e->policy, named) == 0 &&
            (is_default(e) || e->trial.has_drain_class))
            return e->policy;
        if (e->trial.empties_draining_hosts &&
            (newest == NULL || active_since(state, e) > active_since(state, newest)))
            newest = e;
    }
    return newest != NULL ? newest->policy : ADMIN_DRAIN_POLICY;
}

/* Supersedes the waiting plans of the previous drain policy, which is no longer evaluated. */
static void supersede_others(struct leader *d, struct step *s, const struct state *state)
{
    FOR_EACH_PLAN_NEWEST_FIRST (p, state) {
        if (!plan_state_waits(p->state))
            continue;
        _cleanup_(freep) char *why = leader_explain_drain_policy_conflict(d, state, p->body);
        if (why != NULL)
            leader_change(d, s, p, SKEIN__PLAN_STATE__PLAN_SUPERSEDED, why);
    }
}

void leader_choose_drain_policy(struct leader *d, struct step *s, const struct state *state)
{
    for (size_t i = 0; i < d->n_evaluators; i++)
        try_version(d, s, state, &d->evaluators[i]);
    if (!leader_has_chosen_drain_policy(d))
        return;
    const char *chosen = choose(d, state);
    if (strcmp(chosen, leader_get_drain_policy(d)) != 0) {
        snprintf(d->drain_policy, sizeof d->drain_policy, "%s", chosen);
        effect_trace(s, "duty: policy %s answers drains", chosen);
        leader_evaluate_now(d);
    }
    supersede_others(d, s, state);
}

bool leader_on_drain_policy_test_result(struct leader *d, struct step *s, const struct state *state,
                                        uint64_t token, const struct evaluated *answer)
{
    for (struct evaluator *e = d->evaluators; e < d->evaluators + d->n_evaluators; e++) {
        if (token == 0 || e->trial.token != token)
            continue;
        _cleanup_json_ json_t *manifest =
            answer != NULL && answer->outcome != NULL ? json_loads(answer->outcome, 0, NULL) : NULL;
        e->trial.token = 0;
        e->trial.has_drain_class = work_kind_of_class(text_of(manifest, "class")) == WORK_DRAIN;
        e->trial.empties_draining_hosts = json_path_is_true(manifest, "empties_draining_hosts");
        if (d->leads)
            leader_choose_drain_policy(d, s, state);
        return true;
    }
    return false;
}

bool leader_has_chosen_drain_policy(const struct leader *d)
{
    for (size_t i = 0; i < d->n_evaluators; i++)
        if (d->evaluators[i].trial.token != 0)
            return false;
    return true;
}

const struct evaluator *leader_get_drain_policy_evaluator(const struct leader *d)
{
    const struct evaluator *found = NULL;
    for (const struct evaluator *e = d->evaluators; e < d->evaluators + d->n_evaluators; e++)
        if (!e->in_shadow &&
            (strcmp(e->policy, d->drain_policy) == 0 || (found == NULL && is_default(e))))
            found = e;
    return found;
}

const char *leader_get_drain_policy(const struct leader *d)
{
    return leader_get_drain_policy_evaluator(d)->policy;
}

bool leader_is_drain_policy(const struct leader *d, const char *policy)
{
    return strcmp(policy, leader_get_drain_policy(d)) == 0;
}

bool leader_is_unused_drain_policy(const struct leader *d, const struct evaluator *e)
{
    return (is_default(e) || e->trial.empties_draining_hosts) &&
           !leader_is_drain_policy(d, e->policy);
}

char *leader_explain_drain_policy_conflict(const struct leader *d, const struct state *state,
                                           const struct plan_body *body)
{
    if (body->policy[0] == '\0' || work_kind_of(body) != WORK_DRAIN ||
        leader_is_drain_policy(d, body->policy))
        return NULL;
    for (size_t i = 0; i < body->n_moves; i++)
        if (!plan_move_is_power(&body->moves[i]) &&
            admin_drains(state_admin(state), body->moves[i].from))
            return xasprintf("%s is being drained, and policy %s answers drains; to change that, "
                             "run: %s",
                             body->moves[i].from, leader_get_drain_policy(d),
                             SHELL("skein config set " LEADER_DRAIN_SETTING " %s", body->policy));
    return NULL;
}

int leader_reject_drain_self_approval(const struct leader *d, const struct state *state,
                                      const struct gate_vote *vote, struct err *err)
{
    const struct plan *p = state_plan(state, vote->plan);
    if (p == NULL || !leader_is_drain_policy(d, p->body->policy) ||
        strcmp(p->body->policy, ADMIN_DRAIN_POLICY) == 0 ||
        (state_gates(state) != NULL && state_gates(state)->one_person))
        return 0;
    for (size_t i = 0; i < p->body->n_moves; i++) {
        const Skein__HostAdmin *host = admin_host(state_admin(state), p->body->moves[i].from);
        if (host != NULL && admin_drains(state_admin(state), host->host) &&
            (strcmp(host->vote->person, vote->person) == 0 ||
             strcmp(host->vote->key, vote->key) == 0))
            return err_set(
                err, ERR_DENIED,
                "plan %s: %s issued the command that caused this plan and cannot approve "
                "it; another user must approve the plan",
                p->body->id, vote->person);
    }
    return 0;
}
