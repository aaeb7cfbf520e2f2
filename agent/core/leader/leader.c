#include "agent/core/leader/leader.h"

#include <stdio.h>

#include "agent/core/base/task.h"
#include "agent/core/leader/host_records.h"
#include "agent/core/leader/leader_priv.h"
#include "agent/core/leader/placement.h"
#include "agent/core/leader/start_order.h"
#include "agent/core/leader/wake_duty.h"
#include "agent/core/model/fleet_thermal.h"
#include "agent/core/state/automation.h"
#include "agent/core/state/cluster.h"
#include "agent/core/state/exclusion.h"
#include "agent/core/state/later_plans.h"
#include "agent/core/state/scheduled_drains.h"
#include "proto/base/tidy.h"

#define BACKLOG_PROPOSALS 8 /* more than the permits and reports of a few concurrent actions */

struct leader *leader_new(const struct node_conf *conf)
{
    struct leader *d = xcalloc(1, sizeof *d);
    d->conf = conf;
    d->reservations = reservations_new();
    leader_evaluators_new(d);
    snprintf(d->idle, sizeof d->idle, "no leader is known yet");
    d->start_order = start_order_new();
    d->next_losses = json_object();
    return d;
}

/* Clears the leader's state that is valid only within one Raft term. */
static void forget_term(struct leader *d)
{
    leader_runs_clear(d);
    d->epoch++;
    d->uses_claims = false;
    d->recovery.is_planning = false;
    leader_forget_restart_advice(d);
    d->n_inquiries = 0;
    leader_validations_forget(d, NULL);
    leader_told_clear(d); /* a new planner does not know what another one told */
    leader_roll_clear(d);
    wake_duty_free(d);
    leader_free_ha_restart_forecast(d);
    json_decref(TAKE_PTR(d->vm_hosts));
    json_decref(TAKE_PTR(d->rule_states));
}

void leader_free(struct leader *d)
{
    if (d == NULL)
        return;
    forget_term(d);
    leader_evaluators_free(d);
    json_decref(d->next_losses);
    json_decref(d->recovery.waiting);
    reservations_free(d->reservations);
    json_decref(d->recovery.waking);
    json_decref(d->recovery.short_of_room);
    start_order_free(d->start_order);
    saturation_done(&d->saturation);
    free(d->runs);
    free(d->inquiries);
    free(d->validations);
    free(d->proposals);
    free(d);
}

bool leader_leads(const struct leader *d)
{
    return d->leads;
}

const struct saturation *leader_get_saturation(const struct leader *d)
{
    return &d->saturation;
}

void leader_role(struct leader *d, struct step *s, uint64_t term, const char *leader)
{
    bool leads = strcmp(leader, d->conf->host) == 0;
    if (leads == d->leads && term == d->term && strcmp(leader, d->leader) == 0)
        return;
    if (leads && (!d->leads || term != d->term)) {
        effect_trace(s, "duty: leads term %llu", (unsigned long long)term);
        effect_audit(s, "planner.begun", "{s:I}", "term", (json_int_t)term);
    }
    /* Agents tell their details to whom they take for the planner: to it since then, without a gap
     * where it is the same one again at once. */
    if (d->leads && !leads)
        d->led_until = s->now.mono;
    if (!d->leads && leads &&
        (d->led_until == 0 || s->now.mono - d->led_until > d->conf->stale_after))
        d->trusted_since = s->now.mono;
    if (!d->leads && leads)
        d->began = s->now.mono;
    leader_track_quorum_loss(d, s, leader);
    d->leads = leads;
    d->term = term;
    snprintf(d->leader, sizeof d->leader, "%s", leader);
    d->n_proposals = 0;
    forget_term(d);
    leader_evaluators_reset(d, s);
    d->explain_at = 0;
    d->yield_at = 0;
    d->rules_at = 0;
    d->n_absences = 0;
    /* until it has heard of all */
    d->voters_at = s->now.mono + MIN(d->conf->stale_after, d->conf->voters_patience);
}

/* ---- proposals ---- */

bool leader_busy(const struct leader *d, const char *key)
{
    return FIND_BY_TEXT(d->proposals, d->n_proposals, key, key) != NULL;
}

bool leader_has_proposal_backlog(const struct leader *d)
{
    return d->n_proposals > BACKLOG_PROPOSALS;
}

struct proposal *leader_propose(struct leader *d, struct step *s, const char *key,
                                Skein__Entry *entry)
{
    struct proposal *p = ARRAY_APPEND(d->proposals, d->n_proposals, d->cap_proposals,
                                      (struct proposal){.until = s->now.mono + LEADER_PROPOSAL_MS});
    snprintf(p->key, sizeof p->key, "%s", key);
    entry->has_with_claims = entry->with_claims = d->uses_claims;
    p->token = effect_propose(s, OWNER_LEADER, entry);
    return p;
}

static void forget_old_proposals(struct leader *d, const struct step *s)
{
    size_t kept = 0;
    for (size_t i = 0; i < d->n_proposals; i++)
        if (d->proposals[i].until > s->now.mono)
            d->proposals[kept++] = d->proposals[i];
    d->n_proposals = kept;
}

char *leader_text(const char *text)
{
    char *copy = xstrdup(text);
    text_cut(copy, LEADER_TEXT_MAX);
    for (char *c = copy; *c != '\0'; c++)
        if ((unsigned char)*c < 0x20 || *c == 0x7f)
            *c = ' ';
    return copy;
}

void leader_action_key(char key[LEADER_KEY_SIZE], const char *plan, const char *action)
{
    snprintf(key, LEADER_KEY_SIZE, "%s/%s", plan, action);
}

void leader_change(struct leader *d, struct step *s, const struct plan *p, Skein__PlanState to,
                   const char *reason)
{
    if (leader_busy(d, p->body->id))
        return;
    Skein__PlanChange change = SKEIN__PLAN_CHANGE__INIT;
    change.plan = p->body->id;
    CODEC_SET(&change, state, to);
    _cleanup_(freep) char *text = leader_text(reason);
    change.reason = text;
    leader_propose(d, s, p->body->id, LEADER_ENTRY(CHANGE, change, &change));
}

/* The report that a proposal stood for is in the state now, or was refused. */
static void answer_report(struct step *s, const struct state *state, const struct proposal *p,
                          const struct err *err)
{
    char id[PLAN_ID_SIZE];
    snprintf(id, sizeof id, "%s", p->key);
    const struct plan *plan = state_plan(state, id);
    struct err stop = {0};
    if (err->code == ERR_OK && plan != NULL && plan->state == SKEIN__PLAN_STATE__PLAN_CANCELLING) {
        err_set(&stop, ERR_CANCELLED, "plan %s is being cancelled", id);
        err = &stop;
    }
    effect_reply(s, p->reply_host, p->reply_id, NULL, err);
}

void leader_proposed(struct leader *d, struct step *s, const struct state *state, uint64_t token,
                     const struct err *err)
{
    size_t i = 0;
    while (i < d->n_proposals && d->proposals[i].token != token)
        i++;
    if (i == d->n_proposals || token == 0)
        return;
    struct proposal p = d->proposals[i];
    if (p.statement)
        leader_inventory_committed(s, state, &p, err);
    else if (p.reply_host[0] != '\0')
        answer_report(s, state, &p, err);
    if (err->code == ERR_OK) {
        d->proposals[i] = d->proposals[--d->n_proposals];
        return;
    }
    effect_trace(s, "duty: %s refused: %s: %s", p.key, err_name(err->code), err->msg);
    d->proposals[i] = (struct proposal){.until = s->now.mono + LEADER_RESEND_MS};
    memcpy(d->proposals[i].key, p.key, sizeof p.key);
    bool final = err->code != ERR_NOT_LEADER && err->code != ERR_UNKNOWN &&
                 err->code != ERR_UNAVAILABLE && err->code != ERR_IO;
    if (p.request[0] != '\0' && final) {
        d->proposals[i].until = 0; /* its key is needed for the answer */
        forget_old_proposals(d, s);
        leader_close_request(d, s, p.request, err->msg);
    }
}

/* ---- the life of plans ---- */

static bool is_changing(const void *leader, const struct plan *p)
{
    return leader_busy(leader, p->body->id);
}

struct arbiter leader_get_arbiter(const struct leader *d, const struct step *s,
                                  const struct view *view, const struct state *state)
{
    return (struct arbiter){.s = s,
                            .view = view,
                            .state = state,
                            .saturation = &d->saturation,
                            .drain_policy = leader_get_drain_policy(d),
                            .is_changing = is_changing,
                            .leader = d};
}

/* A later plan of the same policy that waits too: policies have one plan waiting at most. */
static const struct plan *find_successor(const struct state *state, const struct plan *p)
{
    struct plan *const *plans;
    size_t n = state_plans(state, &plans);
    for (size_t i = n; i-- > 0 && plans[i] != p;)
        if (plan_state_waits(plans[i]->state) && p->body->policy[0] != '\0' &&
            strcmp(plans[i]->body->policy, p->body->policy) == 0)
            return plans[i];
    return NULL;
}

/* A plan to empty hosts none of which is being emptied any more. */
static bool drain_taken_back(const struct leader *d, const struct state *state,
                             const struct plan *p)
{
    if (!leader_is_drain_policy(d, p->body->policy))
        return false;
    for (size_t i = 0; i < p->body->n_moves; i++)
        if (admin_drains(state_admin(state), p->body->moves[i].from))
            return false;
    /* A plan that only wakes hosts is still needed while a rolling update is in progress. */
    return p->body->moves[p->body->n_moves - 1].type != PLAN_WAKE ||
           roll_is_over(state_roll(state));
}

/* Approves a plan that a standing order or the approval of an earlier plan covers. */
static void use_order(struct leader *d, struct step *s, const struct state *state,
                      const struct plan *p)
{
    struct err why;
    const Skein__Vote *order = state_order_for(state, p, s->now.wall, &why);
    const struct plan *earlier = state_find_plan_with_approval_for(state, p, s->now.wall);
    if ((order == NULL && earlier == NULL) || leader_busy(d, p->body->id))
        return;
    Skein__OrderUse use = SKEIN__ORDER_USE__INIT;
    use.plan = p->body->id;
    use.order = earlier != NULL ? earlier->body->digest : order->key;
    leader_propose(d, s, p->body->id, LEADER_ENTRY(ORDER_USE, order_use, &use));
}

static void tend_waiting(struct leader *d, struct step *s, const struct view *view,
                         const struct state *state, const struct plan *p)
{
    const struct arbiter a = leader_get_arbiter(d, s, view, state);
    const struct plan *successor = find_successor(state, p);
    struct err why = {0};
    if (s->now.wall >= (msec)p->put->expires_at_ms) {
        leader_change(d, s, p, SKEIN__PLAN_STATE__PLAN_EXPIRED,
                      "the plan was not approved in time");
        return;
    }
    if (drain_taken_back(d, state, p))
        err_set(&why, ERR_STALE, "%s is not being drained any more", p->body->moves[0].from);
    else if (successor != NULL)
        err_set(&why, ERR_STALE, "replaced by plan %s", successor->body->id);
    else if (proposal_check_waiting(&a, p, &why) == 0)
        use_order(d, s, state, p);
    /* If an order is approving the plan, the plan takes over from the less urgent work. */
    if (leader_busy(d, p->body->id))
        return;
    if (why.code != ERR_OK || proposal_check_overtaken(&a, p, &why) < 0)
        leader_change(d, s, p, SKEIN__PLAN_STATE__PLAN_SUPERSEDED, why.msg);
}

static void tend_approved(struct leader *d, struct step *s, const struct view *view,
                          const struct state *state, const struct plan *p)
{
    const struct arbiter a = leader_get_arbiter(d, s, view, state);
    struct admission admission;
    struct err err;
    admission_decide_plan(&a, p, &admission);
    if (admission.why.code == ERR_EXPIRED)
        leader_change(d, s, p, SKEIN__PLAN_STATE__PLAN_EXPIRED, admission.why.msg);
    else if (admission.verdict == ADMISSION_CANCEL)
        leader_change(d, s, p, SKEIN__PLAN_STATE__PLAN_SUPERSEDED, admission.why.msg);
    else if (drain_taken_back(d, state, p))
        leader_change(d, s, p, SKEIN__PLAN_STATE__PLAN_SUPERSEDED, "the drain was cancelled");
    else if (leader_hooks_vetoed(d, p, &err) < 0)
        leader_change(d, s, p, SKEIN__PLAN_STATE__PLAN_SUPERSEDED, err.msg);
    else if (leader_hooks_told(d, s, view, state, p) && admission.verdict == ADMISSION_GO)
        leader_change(d, s, p, SKEIN__PLAN_STATE__PLAN_ONGOING, "");
}

static void tend(struct leader *d, struct step *s, const struct view *view,
                 const struct state *state, const struct plan *p)
{
    struct err stopped;
    if (!plan_state_running(p->state) &&
        library_check_policy_may_run_plan(state_library(state), p->body->policy, p->body->class,
                                          &stopped) < 0)
        leader_change(d, s, p, SKEIN__PLAN_STATE__PLAN_SUPERSEDED, stopped.msg);
    else if (plan_state_waits(p->state))
        tend_waiting(d, s, view, state, p);
    else if (p->state == SKEIN__PLAN_STATE__PLAN_APPROVED)
        tend_approved(d, s, view, state, p);
    else if (plan_state_running(p->state))
        leader_drive(d, s, view, state, p);
}

/* The more urgent class first: it gets the VM that two plans want, and the places for moves at the
 * same time that become free. */
static void tend_all(struct leader *d, struct step *s, const struct view *view,
                     const struct state *state)
{
    const struct arbiter a = leader_get_arbiter(d, s, view, state);
    d->slot_priority = WORK_PRIORITY_LAST;
    for (unsigned priority = WORK_PRIORITY_FIRST; priority <= WORK_PRIORITY_LAST; priority++)
        FOR_EACH_PLAN (p, state)
            if (!plan_state_ended(p->state) && arbiter_get_priority(&a, p->body) == priority)
                tend(d, s, view, state, p);
    if (s->now.mono < d->revisit_at)
        return;
    d->revisit_at = s->now.mono + LEADER_REVISIT_MS;
    FOR_EACH_PLAN (p, state)
        leader_revisit(d, s, view, state, p);
}

void leader_start_next_migration(struct leader *d, struct step *s, const struct view *view,
                                 const struct state *state)
{
    struct plan *const *plans;
    const struct plan *waiting = NULL;
    size_t n_waiting = 0;
    for (size_t i = d->leads ? state_plans(state, &plans) : 0; i-- > 0;)
        if (plans[i]->state == SKEIN__PLAN_STATE__PLAN_APPROVED ||
            plan_state_running(plans[i]->state)) {
            waiting = plans[i];
            n_waiting++;
        }
    /* If several plans wait, the regular tick assigns the migration slots by urgency. */
    if (n_waiting != 1 || plan_count(waiting, SKEIN__ACTION_STATE__ACTION_RUNNING) > 0 ||
        !plan_body_only_moves(waiting->body))
        return;
    d->ticks++;
    tend(d, s, view, state, waiting);
}

static bool had_state_before(const struct leader *d, const struct view *view)
{
    const Skein__HostDetail *own = d->conf->own;
    FOR_EACH_VIEW_HOST (host, view)
        if (host->capability != NULL && host->capability->was_member)
            return true;
    return own != NULL && own->capability != NULL && own->capability->was_member;
}

/* What this host holds that is newer than what the voters agreed on, and follows it. */
static void agree_on_roots(struct leader *d, struct step *s, const struct view *view,
                           const struct state *state)
{
    const struct trust *trust = s->conf->trust;
    if (trust->follow == NULL || s->now.mono < d->roots_at || leader_busy(d, "roots"))
        return;
    d->roots_at = s->now.mono + LEADER_ROOTS_MS;
    const struct trust_roots *own = trust->roots(trust), *agreed = state_roots(state);
    struct trust_roots next = agreed != NULL ? *agreed : *own;
    if (own->revocations > next.revocations)
        next.crl = own->crl;
    if (own->roster_version > next.roster_version) {
        next.roster = own->roster;
        next.machines = own->machines;
        next.people = own->people;
        next.speaks = own->speaks;
    }
    if (agreed != NULL && next.crl == agreed->crl && next.roster == agreed->roster)
        return;
    if (!view_voters_speak(view, d->conf, next.speaks)) {
        effect_trace(s, "duty: the new roster is delayed until all voters support its format");
        return;
    }
    struct err err;
    if (state_check_roots(state, &next, s->now.wall, &err) < 0) {
        effect_trace(s, "duty: cannot propose the root CA update: %s", err.msg);
        return;
    }
    Skein__Roots *roots = state_roots_message(&next);
    CODEC_SET(roots, judge, 1);
    roots->has_state_lost = roots->state_lost = agreed == NULL && had_state_before(d, view);
    leader_propose(d, s, "roots", LEADER_ENTRY(ROOTS, roots, roots));
    skein__roots__free_unpacked(roots, NULL);
}

/* A host that reports that it shuts down is drained, until it no longer reports that. */
static void follow_shutdowns(struct leader *d, struct step *s, const struct view *view,
                             const struct state *state)
{
    const struct admin *admin = state_admin(state);
    if (s->now.mono < d->shutdowns_at)
        return;
    d->shutdowns_at = s->now.mono + LEADER_EXPLAIN_MS;
    FOR_EACH_VIEW_HOST (h, view) {
        Skein__HostShutdown m = SKEIN__HOST_SHUTDOWN__INIT;
        char key[LEADER_KEY_SIZE];
        if (h->summary == NULL || h->gone || !view_fresh(h, s->now, d->conf->stale_after))
            continue;
        CODEC_SET(&m, begins, h->summary->shuts_down && !state_cluster_is_shut_down(state));
        if (m.begins ? admin_drains(admin, h->name)
                     : !admin_is_taken(admin, h->name, ADMIN_SHUTDOWN))
            continue;
        snprintf(key, sizeof key, "shutdown %.140s", h->name);
        if (leader_busy(d, key) || !view_voters_speak(view, d->conf, VIEW_SPEAKS_ROLLS))
            continue;
        m.host = (char *)(uintptr_t)h->name;
        leader_propose(d, s, key, LEADER_ENTRY(SHUTDOWN, shutdown, &m));
    }
}

/* The use of a standing order without a plan starts the order's drain. */
static void start_scheduled_drains(struct leader *d, struct step *s, const struct state *state)
{
    Skein__Vote *const *orders = NULL;
    size_t n_orders = state_orders(state, &orders);
    for (size_t i = 0; i < n_orders; i++) {
        Skein__Vote *order = orders[i];
        if (!state_scheduled_drain_is_due(state, order, s->now.wall) ||
            leader_busy(d, order->key) ||
            automation_check_signer(state, order, s->now.wall, &(struct err){0}) < 0)
            continue;
        Skein__OrderUse use = SKEIN__ORDER_USE__INIT;
        use.order = order->key;
        leader_propose(d, s, order->key, LEADER_ENTRY(ORDER_USE, order_use, &use));
    }
}

void leader_tick(struct leader *d, struct step *s, const struct view *view,
                 const struct state *state)
{
    if (step_votes(d->conf, d->conf->host))
        saturation_update(&d->saturation, s, view, state);
    if (!d->leads) {
        leader_explain(d, s, view, state);
        return;
    }
    d->uses_claims = view_voters_speak(view, d->conf, VIEW_SPEAKS_CLAIMS);
    forget_old_proposals(d, s);
    agree_on_roots(d, s, view, state);
    leader_runs_forget_ended(d, state);
    leader_hooks_forget_ended(d, state);
    leader_validations_forget(d, state);
    d->ticks++;
    fleet_update_thermal(view, state, s); /* here, because a task cannot store its results */
    leader_open_losses(d, s, view, state);
    tend_all(d, s, view, state);
    leader_recover(d, s, view, state);
    if (!task_should_yield(s))
        wake_duty_tick(d, s, view, state);
    leader_policies(d, s, state);
    leader_roll(d, s, view, state);
    follow_shutdowns(d, s, view, state);
    start_scheduled_drains(d, s, state);
    leader_advance_cluster_shutdown_or_start(d, s, view, state);
    leader_manual_moves(d, s, view, state);
    leader_update_rule_states(d, s, view, state);
    leader_tend_reservations(d, s, view, state);
    if (!task_should_yield(s))
        leader_evaluate(d, s, view, state);
    if (!task_should_yield(s))
        leader_update_ha_restart_forecast(d, s, view, state);
    if (!task_should_yield(s))
        leader_tell_others(d, s, view, state);
    host_records_correct(d, s, view, state);
    leader_yield(d, s, view, state);
    leader_voters(d, s, view, state);
    leader_explain(d, s, view, state);
}
