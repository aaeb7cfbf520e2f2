/* planning/drain_policy.c - selects the policy that plans drains.
 *
 * The drain policy is the first active policy in this list:
 *   1. the policy that the cluster setting policies.drain names;
 *   2. the user's most recently promoted policy that empties draining hosts;
 *   3. maintenance_drain.
 * A host's shutdown cannot wait for an approval, so meanwhile maintenance_drain takes the place of
 * a policy without a standing order, if it has one itself. Only Lua can tell whether a policy
 * empties draining hosts, so the worker tries each version. */
#include <stdio.h>

#include "agent/core/planning/planning.h"
#include "agent/core/state/automation.h"
#include "planner/core/model/shipped.h"
#include "proto/base/shell.h"
#include "proto/json_read.h"

#define SHUTDOWN_DRAIN_MS (25 * (msec)60000) /* skein vacate waits no longer without progress */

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

static void take_manifest(void *owner, const struct job_reply *reply)
{
    struct planning *planning = owner;
    struct evaluator *e =
        FIND_BY_VALUE(planning->evaluators, planning->n_evaluators, trial.token, reply->token);
    if (e == NULL || task_was_lost(reply->err)) /* try_version() repeats a lost trial */
        return;
    _cleanup_json_ json_t *manifest = job_reply_parse_outcome(reply);
    e->trial.token = 0;
    e->trial.has_drain_class = work_kind_of_class(text_of(manifest, "class")) == WORK_DRAIN;
    e->trial.empties_draining_hosts = json_path_is_true(manifest, "empties_draining_hosts");
    planning_choose_drain_policy(planning, reply->s, reply->state);
}

static void try_version(struct planning *planning, struct step *s, const struct state *state,
                        struct evaluator *e)
{
    struct drain_trial *trial = &e->trial;
    char digest[HASH_HEX_SIZE];
    size_t len, shipped_len;
    if (e->in_shadow || shipped_policy(e->policy, &shipped_len) != NULL)
        return;
    const char *source = planning_get_source(planning, e, state, &len, digest);
    bool is_lost = trial->token != 0 && !jobs_is_open(&planning->term->jobs, trial->token);
    if (source == NULL || (strcmp(digest, trial->digest) == 0 && !is_lost))
        return;
    *trial = (struct drain_trial){0};
    memcpy(trial->digest, digest, sizeof trial->digest);
    if (!may_have_drain_class(source, len))
        return;
    struct evaluation *question = xcalloc(1, sizeof *question);
    *question = (struct evaluation){.policy = xstrdup(e->policy),
                                    .source = xmemdup(source, len),
                                    .source_len = len,
                                    .is_trial = true};
    trial->token = jobs_ask_worker(&planning->term->jobs, s, question, LEADER_EVALUATION_MS,
                                   (struct job_recipient){take_manifest, planning});
}

static uint64_t active_since(const struct state *state, const struct evaluator *e)
{
    const Skein__PolicyRecord *r = library_find(state_library(state), e->policy);
    return r != NULL && r->active != NULL ? r->active->since_ms : 0;
}

static const char *choose(const struct planning *planning, const struct state *state)
{
    const char *named = settings_get(state_settings(state), LEADER_DRAIN_SETTING);
    const struct evaluator *newest = NULL;
    for (const struct evaluator *e = planning->evaluators;
         e < planning->evaluators + planning->n_evaluators; e++) {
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

static bool has_active_vm(const struct state *state, const char *host)
{
    Skein__VmRecord *const *vms;
    for (size_t i = 0, n = ha_vms(state_ha(state), &vms); i < n; i++)
        if (ha_holder(vms[i], host) != NULL)
            return true;
    return false;
}

static bool has_recent_drain_plan(const struct state *state, const char *host, msec wall)
{
    FOR_EACH_PLAN_NEWEST_FIRST (p, state) {
        if (strcmp(p->body->policy, ADMIN_DRAIN_POLICY) != 0)
            continue;
        if (!plan_state_running(p->state) && !is_within(wall, p->changed_at, SHUTDOWN_DRAIN_MS))
            continue;
        for (size_t i = 0; i < p->body->n_moves; i++)
            if (text_is(p->body->moves[i].from, host))
                return true;
    }
    return false;
}

/* The order of a shutdown lasts until its host returns, which can take days. */
static bool is_shutdown_draining(const struct state *state, msec wall)
{
    Skein__HostAdmin *const *orders;
    for (size_t i = 0, n = admin_hosts(state_admin(state), &orders); i < n; i++) {
        if (!admin_is_taken(state_admin(state), orders[i]->host, ADMIN_SHUTDOWN))
            continue;
        bool is_recent = is_within(wall, (msec)orders[i]->since_ms, SHUTDOWN_DRAIN_MS) ||
                         has_recent_drain_plan(state, orders[i]->host, wall);
        if (is_recent && has_active_vm(state, orders[i]->host))
            return true;
    }
    return false;
}

static bool is_automatic(const struct state *state, const char *policy, msec wall)
{
    _cleanup_(freep) struct automation *list = NULL;
    size_t n = automation_list(state, wall, &list);
    const struct automation *order = automation_of(list, n, policy);
    return order != NULL && order->state >= AUTOMATION_EXPIRING;
}

static bool needs_default_for_shutdown(const struct state *state, const char *policy, msec wall)
{
    if (strcmp(policy, ADMIN_DRAIN_POLICY) == 0 || !is_shutdown_draining(state, wall))
        return false;
    return !is_automatic(state, policy, wall) && is_automatic(state, ADMIN_DRAIN_POLICY, wall);
}

/* Supersedes the waiting plans of the previous drain policy, which is no longer evaluated. */
static void supersede_others(struct planning *planning, struct step *s, const struct state *state)
{
    FOR_EACH_PLAN_NEWEST_FIRST (p, state) {
        if (!plan_state_waits(p->state))
            continue;
        _cleanup_(freep) char *why =
            planning_explain_drain_policy_conflict(planning, state, p->body);
        if (why != NULL)
            term_change_plan(planning->term, s, p, SKEIN__PLAN_STATE__PLAN_SUPERSEDED, why);
    }
}

void planning_choose_drain_policy(struct planning *planning, struct step *s,
                                  const struct state *state)
{
    for (size_t i = 0; i < planning->n_evaluators; i++)
        try_version(planning, s, state, &planning->evaluators[i]);
    if (!planning_has_chosen_drain_policy(planning))
        return;
    const char *chosen = choose(planning, state);
    if (needs_default_for_shutdown(state, chosen, s->now.wall))
        chosen = ADMIN_DRAIN_POLICY;
    if (strcmp(chosen, planning_get_drain_policy(planning)) != 0) {
        snprintf(planning->drain_policy, sizeof planning->drain_policy, "%s", chosen);
        effect_trace(s, "duty: policy %s answers drains", chosen);
        planning_evaluate_now(planning);
    }
    supersede_others(planning, s, state);
}

bool planning_has_chosen_drain_policy(const struct planning *planning)
{
    for (size_t i = 0; i < planning->n_evaluators; i++)
        if (planning->evaluators[i].trial.token != 0)
            return false;
    return true;
}

const struct evaluator *planning_get_drain_policy_evaluator(const struct planning *planning)
{
    const struct evaluator *found = NULL;
    for (const struct evaluator *e = planning->evaluators;
         e < planning->evaluators + planning->n_evaluators; e++)
        if (!e->in_shadow &&
            (strcmp(e->policy, planning->drain_policy) == 0 || (found == NULL && is_default(e))))
            found = e;
    return found;
}

const char *planning_get_drain_policy(const struct planning *planning)
{
    return planning_get_drain_policy_evaluator(planning)->policy;
}

bool planning_is_drain_policy(const struct planning *planning, const char *policy)
{
    return strcmp(policy, planning_get_drain_policy(planning)) == 0;
}

bool planning_is_unused_drain_policy(const struct planning *planning, const struct evaluator *e)
{
    return (is_default(e) || e->trial.empties_draining_hosts) &&
           !planning_is_drain_policy(planning, e->policy);
}

char *planning_explain_drain_policy_conflict(const struct planning *planning,
                                             const struct state *state,
                                             const struct plan_body *body)
{
    if (body->policy[0] == '\0' || work_kind_of(body) != WORK_DRAIN ||
        planning_is_drain_policy(planning, body->policy))
        return NULL;
    for (size_t i = 0; i < body->n_moves; i++)
        if (!plan_move_is_power(&body->moves[i]) &&
            admin_drains(state_admin(state), body->moves[i].from))
            return xasprintf("%s is being drained, and policy %s answers drains; to change that, "
                             "run: %s",
                             body->moves[i].from, planning_get_drain_policy(planning),
                             SHELL("skein config set " LEADER_DRAIN_SETTING " %s", body->policy));
    return NULL;
}

int planning_reject_drain_self_approval(const struct planning *planning, const struct state *state,
                                        const struct gate_vote *vote, struct err *err)
{
    const struct plan *p = state_plan(state, vote->plan);
    if (p == NULL || !planning_is_drain_policy(planning, p->body->policy) ||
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
