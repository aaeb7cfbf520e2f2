/* needs/evaluate.c - when a policy is asked, and the frozen snapshot that goes with each question.
 */

#include "agent/core/arbiter/claims.h"
#include "agent/core/arbiter/scopes.h"
#include "agent/core/base/future_snapshot.h"
#include "agent/core/needs/drains.h"
#include "agent/core/needs/needs.h"
#include "agent/core/planning/needed.h"

static void reset(struct question *q, const struct step *s)
{
    question_forget(q);
    q->next = s->now.mono;
    q->failures = 0;
}

void needs_evaluators_reset(struct needs *needs, struct step *s)
{
    for (size_t i = 0; i < needs->planning->n_evaluators; i++) {
        struct evaluator *e = &needs->planning->evaluators[i];
        reset(&e->q, s);
        e->disagreed = 0;
        e->wanted = 0;
        e->blocked = false;
        e->blocked_since = e->answered_at = 0;
        e->digest[0] = e->broken[0] = e->heard[0] = '\0';
        e->proven = false;
        free(TAKE_PTR(e->memory)); /* another leader may have stored a newer one */
    }
    reset(&needs->requests.q, s);
}

static bool sees_alerts(const struct state *state, const char *policy, msec wall)
{
    Skein__Alert *const *alerts = NULL;
    for (size_t i = state_alerts(state, &alerts); i-- > 0;)
        if (state_alert_fires(alerts[i], wall) &&
            state_admits_alerts(state, alerts[i]->person, alerts[i]->host, policy, wall))
            return true;
    return false;
}

/* A new evaluation of q's snapshot. */
static struct evaluation *copy_question(struct question *q, const struct step *s)
{
    struct evaluation *question = xcalloc(1, sizeof *question);
    *question = (struct evaluation){.future = future_snapshot_share(q->future),
                                    .class = "user",
                                    .seed = q->seed,
                                    .at = moment_world(&s->now)};
    return question;
}

static bool has_binding_plan(const struct arbiter *a, const char *policy)
{
    FOR_EACH_PLAN_NEWEST_FIRST (p, a->state)
        if (claims_bind_capacity(a, p, WORK_PRIORITY_FIRST) && strcmp(p->body->policy, policy) == 0)
            return true;
    return false;
}

/* Sends the policy to the worker for evaluation. Snapshots are slow to build, so the policies of
 * one tick share *shared, except those that use alerts, plan drains or have terms of their own. */
static void ask(struct needs *needs, struct evaluator *e, struct step *s, const struct view *view,
                const struct state *state, struct question **shared)
{
    const struct arbiter a = planning_get_arbiter(needs->planning, s, view, state);
    bool shares = !e->q.is_replanning && !planning_is_drain_policy(needs->planning, e->policy) &&
                  !sees_alerts(state, e->policy, s->now.wall) && !has_binding_plan(&a, e->policy);
    if (!e->q.is_replanning)
        e->q.terms = proposal_get_first_terms(&a, e->policy);
    e->q.is_replanning = false;
    struct evaluation *question =
        shares && *shared != NULL
            ? copy_question(*shared, s)
            : question_make(needs->planning, &e->q, s, view, state, e->policy, false);
    if (shares)
        *shared = &e->q;
    if (e == planning_get_drain_policy_evaluator(needs->planning))
        needs_drain_note_question(needs, s, view, state);
    planning_put_policy(needs->planning, e, state, question);
    question_ask(&e->q, needs->term, s, question, (struct job_recipient){needs_take_answer, needs});
}

/* A drain measures nothing that has to settle: only what was seen before the moves must be gone. */
static msec settle_time(const struct needs *needs, const char *policy)
{
    return planning_is_drain_policy(needs->planning, policy) ? 0 : LEADER_SETTLE_MS;
}

static bool anything_drains(const struct state *state)
{
    Skein__HostAdmin *const *hosts = NULL;
    for (size_t i = admin_hosts(state_admin(state), &hosts); i-- > 0;)
        if (admin_drains(state_admin(state), hosts[i]->host))
            return true;
    return false;
}

/* A policy whose plan ran until just now waits for what the plan does: a host cools for
 * minutes after its guests left, and what is measured meanwhile would ask for too much. That takes
 * the world's time; that agents see it and say so takes real time, too. The plan, or NULL. */
static const struct plan *settling(const struct needs *needs, const struct step *s,
                                   const struct state *state, const char *policy)
{
    FOR_EACH_PLAN_NEWEST_FIRST (p, state) {
        bool carried_out = p->state == SKEIN__PLAN_STATE__PLAN_SUCCEEDED ||
                           p->state == SKEIN__PLAN_STATE__PLAN_PARTIAL ||
                           p->state == SKEIN__PLAN_STATE__PLAN_FAILED;
        if (carried_out && strcmp(p->body->policy, policy) == 0 &&
            term_is_recent(s, p->changed_at, settle_time(needs, policy)))
            return p;
    }
    return NULL;
}

/* A version that is new here starts with a clean record, and what the one before it proposed does
 * not stand any more: an approval or a standing order is for one version's plans. */
static void take_version(struct needs *needs, struct step *s, struct evaluator *e,
                         const struct state *state)
{
    size_t len;
    char digest[HASH_HEX_SIZE];
    if (planning_get_source(needs->planning, e, state, &len, digest) == NULL ||
        strcmp(digest, e->digest) == 0)
        return;
    memcpy(e->digest, digest, sizeof e->digest);
    free(TAKE_PTR(e->memory));
    e->q.failures = e->disagreed = 0;
    e->guard_error.code = ERR_OK;
    e->omitted_until = 0;
    e->wanted = 0;
    e->proven = false;
    const struct plan *waiting = e->in_shadow ? NULL : scopes_find_waiting_plan(state, e->policy);
    if (waiting == NULL || strcmp(waiting->body->policy_digest, digest) == 0)
        return;
    _cleanup_(freep) char *reason =
        xasprintf("policy %s has changed to version %.12s", e->policy, digest);
    term_change_plan(needs->term, s, waiting, SKEIN__PLAN_STATE__PLAN_SUPERSEDED, reason);
}

/* The version in shadow answers the same question as the active one has just been asked. */
static void ask_shadow(struct needs *needs, struct step *s, struct evaluator *active,
                       const struct state *state)
{
    struct evaluator *e = planning_find_evaluator(needs->planning, active->policy, true);
    if (e == NULL || e->q.token != 0 || active->q.token == 0)
        return;
    take_version(needs, s, e, state);
    struct evaluation *question = copy_question(&active->q, s);
    planning_put_policy(needs->planning, e, state, question);
    question_ask(&e->q, needs->term, s, question, (struct job_recipient){needs_take_answer, needs});
}

/* Why this policy is not asked now; NULL: it is. To be freed. */
static char *waits_for(const struct needs *needs, const struct step *s, const struct evaluator *e,
                       const struct view *view, const struct state *state)
{
    const Skein__Vote *pause = library_get_policy_pause_command(state_library(state));
    if (pause != NULL && !planning_is_drain_policy(needs->planning, e->policy))
        return xasprintf("paused by %s", pause->person);
    const struct plan_move *moved = term_find_unreported_migration(s, view, state);
    if (moved != NULL)
        return xasprintf("%s has not reported VM %s yet, which has just arrived", moved->to,
                         moved->vm);
    const struct arbiter a = planning_get_arbiter(needs->planning, s, view, state);
    const struct plan *plan = scopes_find_plan_occupying_policy(&a, e->policy);
    if (plan != NULL)
        return xasprintf("plan %s is running", plan->body->id);
    plan = settling(needs, s, state, e->policy);
    if (plan != NULL)
        return xasprintf("settling after plan %s", plan->body->id);
    return NULL;
}

/* Each evaluation reads the whole fleet, so the interval grows to 12.5 s at 50,000 VMs. */
static msec get_drain_interval(const struct view *view)
{
    return MAX((msec)LEADER_RESEND_MS, (msec)view_count_vms(view) / 4);
}

static void tick_policy(struct needs *needs, struct step *s, struct evaluator *e,
                        const struct view *view, const struct state *state,
                        struct question **shared)
{
    take_version(needs, s, e, state);
    bool drains = anything_drains(state) || planning_rolling_update_awaits_wakeup(s, view, state);
    e->resting = (e->implicit && !drains) || planning_is_unused_drain_policy(needs->planning, e);
    e->q.next = s->now.mono + (e->resting ? LEADER_RESEND_MS : needs->term->conf->evaluate_every);
    if (drains && planning_is_drain_policy(needs->planning, e->policy)) /* people wait for it */
        e->q.next = s->now.mono + MIN(needs->term->conf->evaluate_every, get_drain_interval(view));
    if (e->resting) {
        e->q.failures = 0;
        return;
    }
    /* A host reports a surge before its VMs do. With their old loads, a relief moves too many. */
    msec reports_due = saturation_get_reports_due(&needs->planning->saturation, s);
    if (s->now.mono < reports_due && !planning_is_drain_policy(needs->planning, e->policy)) {
        e->q.next = reports_due;
        return;
    }
    _cleanup_(freep) char *waits = waits_for(needs, s, e, view, state);
    if (waits != NULL) {
        question_set_outcome(&e->q, s, waits);
        return;
    }
    ask(needs, e, s, view, state, shared);
    ask_shadow(needs, s, e, state);
}

static msec plan_policy(struct needs_pass *pass, const struct need *need)
{
    tick_policy(pass->needs, pass->s, (struct evaluator *)need->subject, pass->view, pass->state,
                &pass->shared);
    pass->needs->term->explain_at = 0;
    return 0; /* the policy has its own interval, which news can shorten */
}

static bool is_due(const struct planning *planning, const struct evaluator *e, msec now)
{
    if (e->q.token != 0 || e->trial.token != 0 || now < e->q.next)
        return false;
    if (e->in_shadow && planning_find_evaluator(planning, e->policy, false) != NULL)
        return false; /* it is asked together with the active version */
    return !planning_is_drain_policy(planning, e->policy) ||
           planning_has_chosen_drain_policy(planning);
}

/* Only the answer shows the kind, so this is the most urgent one that the policy's class allows. */
static enum work_kind get_expected_kind(const struct evaluator *e)
{
    if (e->in_shadow)
        return WORK_OPTIMISE;
    for (enum work_kind kind = 0; e->class != NULL && kind < WORK_KINDS; kind++)
        if (work_get(work_kind_of_class(work_get(kind)->class)) == e->class)
            return kind;
    return WORK_SAFETY;
}

void needs_state_policies(struct needs_pass *pass)
{
    static const struct producer producer = {"policy", plan_policy};
    const struct planning *planning = pass->needs->planning;
    for (size_t i = 0; i < planning->n_evaluators; i++) {
        const struct evaluator *e = &planning->evaluators[i];
        if (is_due(planning, e, pass->s->now.mono))
            need_queue_state(&pass->needs->queue, &producer, get_expected_kind(e), e->policy, e);
    }
}
