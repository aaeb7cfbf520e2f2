#include "agent/core/arbiter/proposal.h"

#include "agent/core/arbiter/claims.h"
#include "agent/core/arbiter/scopes.h"
#include "agent/core/arbiter/shutdowns.h"
#include "agent/core/base/timer.h"
#include "agent/core/fleet/reports.h"
#include "agent/core/model/snapshot.h"
#include "agent/core/state/automation.h"
#include "proto/base/texts.h"
#include "proto/canon.h"

#define RIVAL_MS 30000 /* one relief delays another for at most this long */

/* ---- plans that only optimise ---- */

static bool empties_destination(const struct plan_move *a, const struct plan_move *b)
{
    return a->type == PLAN_MIGRATE && b->type == PLAN_MIGRATE && strcmp(a->from, b->to) == 0;
}

static int check_opposition(const struct plan_body *body, const struct plan *other, struct err *err)
{
    for (size_t i = 0; i < body->n_moves; i++)
        for (size_t k = 0; k < other->body->n_moves; k++) {
            const struct plan_move *own = &body->moves[i], *theirs = &other->body->moves[k];
            if (plan_move_same_subject(own, theirs))
                return err_set(err, ERR_CONFLICT, "%s %s is part of both plans",
                               plan_move_what(own), own->vm);
            if (empties_destination(own, theirs))
                return err_set(err, ERR_CONFLICT,
                               "that plan moves VMs to %s, and this plan moves VMs away from there",
                               own->from);
            if (empties_destination(theirs, own))
                return err_set(err, ERR_CONFLICT,
                               "that plan moves VMs away from %s, and this plan moves VMs there",
                               theirs->from);
        }
    return 0;
}

/* An optimisation must not work against an earlier or a necessary plan, approved or not. */
static int check_optimisation(const struct arbiter *a, const struct plan_body *body,
                              struct err *err)
{
    if (body->policy[0] == '\0' || arbiter_get_kind(a, body) != WORK_OPTIMISE)
        return 0;
    bool is_earlier = true;
    FOR_EACH_PLAN (p, a->state) {
        if (p->body == body)
            is_earlier = false;
        if (plan_state_ended(p->state) || p->state == SKEIN__PLAN_STATE__PLAN_RECOMMENDED ||
            strcmp(p->body->policy, body->policy) == 0)
            continue;
        bool goes_first = is_earlier || !work_of(p->body)->is_preference;
        if (goes_first && check_opposition(body, p, err) < 0)
            return err_wrap(err, "this plan is postponed, because plan %s (%s) has priority",
                            p->body->id, p->body->class);
    }
    return 0;
}

/* An optimisation can wait, and the silent hosts' VMs may soon need the capacity that it gives up.
 */
static int check_most_hosts_report(const struct arbiter *a, const struct plan_body *body,
                                   struct err *err)
{
    if (arbiter_get_kind(a, body) != WORK_OPTIMISE)
        return 0;
    struct reports_census census = reports_count_hosts(a->view, a->state, a->s);
    if (census.silent == 0 || census.silent < census.current)
        return 0;
    return err_set(err, ERR_UNAVAILABLE,
                   "optimisations wait, because %zu of %zu hosts do not report their VMs",
                   census.silent, census.silent + census.current);
}

/* ---- the relief of saturated hosts ---- */

static bool is_automatic(const struct arbiter *a, const char *policy)
{
    _cleanup_(freep) struct automation *orders = NULL;
    size_t n_orders = automation_list(a->state, a->s->now.wall, &orders);
    const struct automation *order = automation_of(orders, n_orders, policy);
    return order != NULL && order->state >= AUTOMATION_EXPIRING;
}

static bool is_running_and_empty(const struct arbiter *a, const char *name)
{
    const struct view_host *host = view_find(a->view, name);
    return host != NULL && view_active_vm(host) == NULL &&
           reports_judge(host, a->state, a->s) != CONDITION_ASLEEP;
}

static bool has_waiting_plan(const struct arbiter *a, const char *policy)
{
    FOR_EACH_PLAN (p, a->state)
        if (plan_state_waits(p->state) && text_is(p->body->policy, policy))
            return true;
    return false;
}

/* A boot takes minutes. An automatic relief uses the running hosts in the meantime if another plan
 * is already waking its host, or if one of its destinations is running and empty. A relief that
 * needs approval does so only in the first case, and does not replace a plan under review. */
static bool should_avoid_wakes(const struct arbiter *a, const struct plan_body *body,
                               struct claim claim)
{
    if (!work_of(body)->is_preference || !body->has_wake)
        return false;
    bool is_being_woken = claim.holder != NULL && work_kind_of(claim.holder->body) == WORK_WAKE;
    for (const struct plan_move *m = body->moves; m < body->moves + body->n_moves; m++) {
        const struct saturated_host *source = saturation_find(a->saturation, m->from);
        if (m->type != PLAN_MIGRATE || source == NULL)
            continue;
        bool leaves_host_idle =
            saturation_is_confirmed(source, a->s) && is_running_and_empty(a, m->to);
        if (is_being_woken && !has_waiting_plan(a, body->policy))
            return true;
        if (is_being_woken || leaves_host_idle)
            return is_automatic(a, body->policy);
    }
    return false;
}

static bool share_destination(const struct plan_body *a, const struct plan_body *b)
{
    for (const struct plan_move *x = a->moves; x < a->moves + a->n_moves; x++)
        for (const struct plan_move *y = b->moves; y < b->moves + b->n_moves; y++)
            if (x->type == PLAN_MIGRATE && y->type == PLAN_MIGRATE && strcmp(x->to, y->to) == 0)
                return true;
    return false;
}

/* Reservations do not include load, so two new plans can count on the same idle cores. */
static int check_rivals(const struct arbiter *a, const struct plan_body *body, struct err *err)
{
    if (arbiter_get_kind(a, body) != WORK_RELIEF)
        return 0;
    FOR_EACH_PLAN (p, a->state) {
        bool is_new = !plan_state_ended(p->state) &&
                      is_within(a->s->now.wall, p->made_at, timer_period(&a->s->now, RIVAL_MS));
        if (!is_new || strcmp(p->body->policy, body->policy) == 0 ||
            arbiter_get_kind(a, p->body) == WORK_OPTIMISE)
            continue;
        if (share_destination(p->body, body) && is_automatic(a, p->body->policy))
            return err_set(err, ERR_CONFLICT, "plan %s is moving VMs to the same hosts",
                           p->body->id);
    }
    return 0;
}

/* ---- approval rules for large plans ---- */

/* Returns true if the plan's work may have wanted to move this VM, which is on `host`. A restore
 * has a list of its VMs, whereas other work chooses among those on its sources. */
static bool may_want_vm(const struct arbiter *a, const struct plan_body *body, const char *uuid,
                        const char *host)
{
    if (work_kind_of(body) != WORK_RESTORE)
        return FIND_BY_TEXT(body->moves, body->n_moves, from, host) != NULL;
    for (const struct plan_move *m = body->moves; m < body->moves + body->n_moves; m++) {
        const Skein__HostAdmin *order = admin_host(state_admin(a->state), m->to);
        if (order != NULL && !text_is(host, m->to) &&
            FIND_POINTER_BY_TEXT(order->departures, order->n_departures, uuid, uuid) != NULL)
            return true;
    }
    return false;
}

/* Counts the VMs that the plan had to leave out, because other plans claim them. */
static size_t count_omitted_vms(const struct arbiter *a, const struct plan_body *body)
{
    _cleanup_json_ json_t *omitted = json_object();
    unsigned priority = arbiter_get_priority(a, body);
    FOR_EACH_PLAN (p, a->state) {
        _cleanup_json_ json_t *claimed = claims_list_vms(a, p, priority);
        JSON_EACH (uuid, claimed) {
            const struct view_host *host;
            if (view_vm(a->view, json_string_value(uuid), &host) != NULL &&
                may_want_vm(a, body, json_string_value(uuid), host->name))
                json_object_set_new(omitted, json_string_value(uuid), json_true());
        }
    }
    return json_object_size(omitted);
}

bool proposal_reaches_size_with_claims(const struct arbiter *a, const struct plan_body *body,
                                       const struct gate_rule *rule)
{
    /* The user has signed a request for exactly these VMs. */
    if (work_of(body)->approval != APPROVAL_USER || body->n_moves >= rule->min_actions)
        return false;
    struct gate_rule at_any_size = *rule;
    at_any_size.min_actions = 0;
    at_any_size.n_tags = at_any_size.n_host_tags = 0;
    return gate_rule_concerns(&at_any_size, body, NULL) &&
           body->n_moves + count_omitted_vms(a, body) >= rule->min_actions;
}

int proposal_check_size_rules(const struct arbiter *a, const struct plan_body *body,
                              struct err *err)
{
    const struct gate_rules *rules = state_gates(a->state);
    if (rules == NULL || state_cluster_version(a->state) >= CLUSTER_VERSION_0_8)
        return 0;
    for (const struct gate_rule *rule = rules->rules; rule < rules->rules + rules->n; rule++)
        if (proposal_reaches_size_with_claims(a, body, rule))
            return err_set(err, ERR_CONFLICT,
                           "waiting for the VMs that another plan is moving, because they decide "
                           "whether approval rule %s applies",
                           rule->name);
    return 0;
}

/* ---- all proposals ---- */

struct planning_terms proposal_get_first_terms(const struct arbiter *a, const char *policy)
{
    if (text_is(a->drain_policy, policy))
        return (struct planning_terms){.priority = work_get(WORK_DRAIN)->priority};
    return (struct planning_terms){.priority = WORK_PRIORITY_FIRST};
}

/* Returns a plan that goes before the proposal, but that its snapshot has ignored, or NULL. */
static const struct plan *find_ignored_plan(const struct arbiter *a, const struct plan_body *body,
                                            unsigned assumed)
{
    unsigned actual = arbiter_get_priority(a, body);
    FOR_EACH_PLAN (p, a->state) {
        bool is_predecessor =
            plan_state_waits(p->state) && strcmp(p->body->policy, body->policy) == 0;
        if (is_predecessor)
            continue;
        if (claims_bind_capacity(a, p, actual) && !claims_bind_capacity(a, p, assumed))
            return p;
    }
    return NULL;
}

enum proposal_verdict proposal_judge(const struct arbiter *a, const struct plan_body *body,
                                     struct planning_terms *terms, struct err *why)
{
    const struct plan *ignored = find_ignored_plan(a, body, terms->priority);
    if (ignored != NULL) {
        terms->priority = arbiter_get_priority(a, body);
        err_set(why, ERR_STALE, "planning around plan %s", ignored->body->id);
        return PROPOSAL_REPLAN;
    }
    const struct plan *occupant = scopes_find_occupant(a, body);
    if (occupant != NULL) {
        err_set(why, ERR_CONFLICT, "plan %s is running", occupant->body->id);
        return PROPOSAL_POSTPONE;
    }
    if (terms->without_wakes && arbiter_get_kind(a, body) != WORK_RELIEF) {
        err_set(why, ERR_UNAVAILABLE, "the relief is waiting for a host to wake");
        return PROPOSAL_POSTPONE;
    }
    if (check_most_hosts_report(a, body, why) < 0)
        return PROPOSAL_POSTPONE;
    struct claim claim = claims_find_against_plan(a, body);
    if (!terms->without_wakes && should_avoid_wakes(a, body, claim)) {
        terms->without_wakes = true;
        err_set(why, ERR_STALE, "the relief is planned again, to use the running hosts first");
        return PROPOSAL_REPLAN;
    }
    if (claim_check(claim, why) < 0 || check_rivals(a, body, why) < 0 ||
        check_optimisation(a, body, why) < 0 || proposal_check_size_rules(a, body, why) < 0)
        return PROPOSAL_POSTPONE;
    return PROPOSAL_ACCEPT;
}

int proposal_check_waiting(const struct arbiter *a, const struct plan *p, struct err *err)
{
    if (claim_check(claims_find_against_plan(a, p->body), err) < 0)
        return -(int)err->code;
    return check_optimisation(a, p->body, err);
}

int proposal_check_overtaken(const struct arbiter *a, const struct plan *p, struct err *err)
{
    if (work_of(p->body)->never_waits)
        return 0;
    for (struct running_cursor at = {0}; state_next_running_item(a->state, &at);) {
        if (!plan_item_live(at.item) || shutdown_lingers(at.item, a->s->now.wall))
            continue;
        const struct plan_move *wanted = plan_body_next_of_subject(p->body, at.item->move, NULL);
        if (wanted != NULL && !claims_may_follow_power_action(a, p->body, wanted, at.plan))
            return claim_check((struct claim){at.plan, wanted}, err);
    }
    return 0;
}
