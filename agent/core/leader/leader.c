#include "agent/core/leader/leader.h"

#include <stdio.h>

#include "agent/core/base/task.h"
#include "agent/core/fleet/reports.h"
#include "agent/core/leader/host_records.h"
#include "agent/core/leader/leader_priv.h"
#include "agent/core/leader/roots.h"
#include "agent/core/leader/upgrade.h"
#include "agent/core/model/fleet_thermal.h"
#include "agent/core/planning/placement.h"
#include "agent/core/state/automation.h"
#include "agent/core/state/cluster.h"
#include "agent/core/state/exclusion.h"
#include "agent/core/state/scheduled_drains.h"

struct leader *leader_new(const struct node_conf *conf)
{
    struct leader *d = xcalloc(1, sizeof *d);
    d->conf = conf;
    d->term = xcalloc(1, sizeof *d->term);
    d->term->conf = conf;
    d->planning = planning_new(d->term);
    d->needs = needs_new(d->planning);
    d->driver = driver_new(d->planning);
    snprintf(d->idle, sizeof d->idle, "no leader is known yet");
    d->next_losses = json_object();
    return d;
}

/* Clears the leader's state that is valid only within one Raft term. */
static void forget_term(struct leader *d)
{
    jobs_end_term(&d->term->jobs);
    driver_end_term(d->driver);
    needs_end_term(d->needs);
    leader_told_clear(d); /* a new planner does not know what another one told */
    leader_roll_clear(d);
    leader_free_ha_restart_forecast(d);
    json_decref(TAKE_PTR(d->vm_hosts));
    json_decref(TAKE_PTR(d->rule_states));
}

void leader_free(struct leader *d)
{
    if (d == NULL)
        return;
    forget_term(d);
    driver_free(d->driver);
    needs_free(d->needs);
    planning_free(d->planning);
    json_decref(d->next_losses);
    probes_done(&d->term->probes);
    free(d->term->proposals);
    free(d->term);
    free(d);
}

void leader_reply(struct leader *d, struct step *s, const struct view *view,
                  const struct state *state, const char *from, const Skein__Reply *reply)
{
    if (!probes_take_reply(&d->term->probes, from, reply))
        driver_reply(d->driver, s, view, state, from, reply);
}

struct term *leader_get_term(const struct leader *d)
{
    return d->term;
}

struct planning *leader_get_planning(const struct leader *d)
{
    return d->planning;
}

struct needs *leader_get_needs(const struct leader *d)
{
    return d->needs;
}

struct driver *leader_get_driver(const struct leader *d)
{
    return d->driver;
}

bool leader_leads(const struct leader *d)
{
    return d->term->leads;
}

const struct saturation *leader_get_saturation(const struct leader *d)
{
    return &d->planning->saturation;
}

void leader_role(struct leader *d, struct step *s, struct view *view, uint64_t term,
                 const char *leader)
{
    bool leads = strcmp(leader, d->conf->host) == 0;
    if (leads == d->term->leads && term == d->term->number && strcmp(leader, d->term->leader) == 0)
        return;
    if (leads && (!d->term->leads || term != d->term->number)) {
        effect_trace(s, "duty: leads term %llu", (unsigned long long)term);
        effect_audit(s, "planner.begun", "{s:I}", "term", (json_int_t)term);
    }
    reports_set_leading(view, s, leads);
    if (!d->term->leads && leads)
        d->term->began = s->now.mono;
    leader_track_quorum_loss(d, s, leader);
    d->term->leads = leads;
    d->term->number = term;
    snprintf(d->term->leader, sizeof d->term->leader, "%s", leader);
    d->term->n_proposals = 0;
    forget_term(d);
    needs_evaluators_reset(d->needs, s);
    d->term->explain_at = 0;
    d->yield_at = 0;
    d->rules_at = 0;
    d->term->n_absences = 0;
    /* until it has heard of all */
    d->voters_at = s->now.mono + MIN(d->conf->stale_after, d->conf->voters_patience);
}

/* ---- proposals ---- */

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
    while (i < d->term->n_proposals && d->term->proposals[i].token != token)
        i++;
    if (i == d->term->n_proposals || token == 0)
        return;
    struct proposal p = d->term->proposals[i];
    if (p.statement)
        leader_inventory_committed(s, state, &p, err);
    else if (p.reply_host[0] != '\0')
        answer_report(s, state, &p, err);
    if (err->code == ERR_OK) {
        d->term->proposals[i] = d->term->proposals[--d->term->n_proposals];
        return;
    }
    effect_trace(s, "duty: %s refused: %s: %s", p.key, err_name(err->code), err->msg);
    d->term->proposals[i] = (struct proposal){.until = s->now.mono + LEADER_RESEND_MS};
    memcpy(d->term->proposals[i].key, p.key, sizeof p.key);
    bool final = err->code != ERR_NOT_LEADER && err->code != ERR_UNKNOWN &&
                 err->code != ERR_UNAVAILABLE && err->code != ERR_IO;
    if (p.request[0] != '\0' && final) {
        d->term->proposals[i].until = 0; /* its key is needed for the answer */
        term_forget_old_proposals(d->term, s);
        needs_close_request(d->needs, s, p.request, err->msg);
    }
}

void leader_hv(struct leader *d, struct step *s, const struct hv_result *result)
{
    if (start_order_on_probe_result(d->planning->start_order, s, result))
        d->needs->recovery.next = 0;
    driver_take_hook_answer(d->driver, s, result);
}

void leader_evaluated(struct leader *d, struct step *s, const struct view *view,
                      const struct state *state, uint64_t token, const struct err *err,
                      const struct evaluated *answer)
{
    planning_note_hung_policy(d->planning, s, token, err);
    jobs_deliver(&d->term->jobs, (struct job_reply){s, view, state, token, err, answer});
}

/* ---- the tick ---- */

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
    if (trust->follow == NULL || s->now.mono < d->roots_at || term_is_busy(d->term, "roots"))
        return;
    d->roots_at = s->now.mono + LEADER_ROOTS_MS;
    struct trust_roots next;
    if (!leader_get_newer_roots(s, state, &next))
        return;
    struct err err;
    if (state_check_roots(state, &next, NULL, s->now.wall, &err) < 0) {
        effect_trace(s, "duty: cannot propose the root CA update: %s", err.msg);
        return;
    }
    Skein__Roots *roots = leader_make_roots_entry(state, &next);
    roots->has_state_lost = roots->state_lost =
        state_roots(state) == NULL && had_state_before(d, view);
    term_propose(d->term, s, "roots", LEADER_ENTRY(ROOTS, roots, roots));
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
        if (!reports_are_recent(h, s))
            continue;
        CODEC_SET(&m, begins, h->summary->shuts_down && !state_cluster_is_shut_down(state));
        if (m.begins ? admin_drains(admin, h->name)
                     : !admin_is_taken(admin, h->name, ADMIN_SHUTDOWN))
            continue;
        snprintf(key, sizeof key, "shutdown %.140s", h->name);
        if (term_is_busy(d->term, key))
            continue;
        m.host = (char *)(uintptr_t)h->name;
        term_propose(d->term, s, key, LEADER_ENTRY(SHUTDOWN, shutdown, &m));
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
            term_is_busy(d->term, order->key) ||
            automation_check_signer(state, order, s->now.wall, &(struct err){0}) < 0)
            continue;
        Skein__OrderUse use = SKEIN__ORDER_USE__INIT;
        use.order = order->key;
        term_propose(d->term, s, order->key, LEADER_ENTRY(ORDER_USE, order_use, &use));
    }
}

void leader_tick(struct leader *d, struct step *s, const struct view *view,
                 const struct state *state)
{
    if (step_votes(d->conf, d->conf->host))
        saturation_update(&d->planning->saturation, s, view, state);
    if (!d->term->leads) {
        leader_explain(d, s, view, state);
        return;
    }
    term_forget_old_proposals(d->term, s);
    if (upgrade_raise_version(d, s, view, state))
        return;
    jobs_expire(&d->term->jobs, s, view, state);
    agree_on_roots(d, s, view, state);
    fleet_update_thermal(view, state, s); /* here, because a task cannot store its results */
    leader_open_losses(d, s, view, state);
    driver_tend_plans(d->driver, s, view, state);
    planning_update_policies(d->planning, s, state);
    planning_tend_reservations(d->planning, s, view, state);
    needs_tick(d->needs, s, view, state);
    leader_roll(d, s, view, state);
    follow_shutdowns(d, s, view, state);
    start_scheduled_drains(d, s, state);
    leader_advance_cluster_shutdown_or_start(d, s, view, state);
    leader_record_unplanned(d, s, view, state);
    leader_update_rule_states(d, s, view, state);
    if (!task_should_yield(s))
        leader_update_ha_restart_forecast(d, s, view, state);
    if (!task_should_yield(s))
        leader_tell_others(d, s, view, state);
    host_records_correct(d, s, view, state);
    leader_yield(d, s, view, state);
    leader_voters(d, s, view, state);
    leader_explain(d, s, view, state);
}
