#include "agent/core/arbiter/admission.h"

#include "agent/core/arbiter/claims.h"
#include "agent/core/arbiter/hourly_limit.h"
#include "agent/core/fleet/reports.h"
#include "agent/core/fleet/view_thermal.h"
#include "agent/core/orders/freeze.h"
#include "agent/core/state/backoff.h"
#include "agent/core/state/hosts.h"
#include "agent/core/state/starts.h"
#include "proto/base/texts.h"

#define NEW_PLAN_MS 30000

struct candidate {
    const struct arbiter *a;
    const struct plan *p;
    const struct plan_item *item; /* NULL for the conditions of a plan */
    msec wall;
};

struct condition {
    const char *code;
    enum admission_verdict verdict; /* if the check fails */
    int (*check)(const struct candidate *c, struct admission *ret);
};

static bool has_started(const struct candidate *c)
{
    return plan_state_running(c->p->state);
}

static int report_claim(struct claim claim, struct admission *ret)
{
    ret->blocker = claim.holder;
    return claim_check(claim, &ret->why);
}

/* ---- conditions of a plan ---- */

static int check_cancelled(const struct candidate *c, struct admission *ret)
{
    if (c->p->state == SKEIN__PLAN_STATE__PLAN_CANCELLING)
        return err_set(&ret->why, ERR_CANCELLED, "the plan was cancelled");
    return 0;
}

static int check_paused(const struct candidate *c, struct admission *ret)
{
    if (has_started(c) && c->p->state != SKEIN__PLAN_STATE__PLAN_ONGOING)
        return err_set(&ret->why, ERR_UNAVAILABLE, "a user has paused the plan");
    return 0;
}

static int check_approval(const struct candidate *c, struct admission *ret)
{
    struct gate_verdict verdict;
    struct err err;
    if (state_gate(c->a->state, c->p, c->wall, &verdict, &err) < 0)
        return err_set(&ret->why, ERR_EXPIRED, "%s", err.msg);
    return 0;
}

/* A policy that proposes a relief has withdrawn its earlier optimisation. */
static int check_replaced(const struct candidate *c, struct admission *ret)
{
    if (arbiter_get_kind(c->a, c->p->body) != WORK_OPTIMISE)
        return 0;
    FOR_EACH_PLAN_NEWEST_FIRST (newer, c->a->state) {
        if (newer == c->p)
            break;
        if (plan_state_ended(newer->state) || strcmp(newer->body->policy, c->p->body->policy) != 0)
            continue;
        if (arbiter_get_kind(c->a, newer->body) == WORK_RELIEF) {
            ret->blocker = newer;
            return err_set(&ret->why, ERR_CANCELLED,
                           "the relief of an overloaded host has priority");
        }
    }
    return 0;
}

static bool is_known_to_be_cool(const struct arbiter *a, const char *name)
{
    const struct view_host *host = view_find(a->view, name);
    const Skein__HostStatus *status = state_host_status(a->state, name);
    if (status == NULL || !reports_are_recent(host, a->s))
        return false;
    bool has_reading = host->summary != NULL && host->summary->has_inlet_millicelsius;
    return has_reading && !status->has_baseline_millicelsius &&
           view_thermal_of(host, false) == NULL;
}

/* An evacuation that a freeze or a window has delayed must not empty a room that has recovered. */
static int check_emergency_over(const struct candidate *c, struct admission *ret)
{
    const struct plan_body *body = c->p->body;
    if (!body->emergency || has_started(c) || is_within(c->wall, c->p->made_at, NEW_PLAN_MS))
        return 0;
    size_t n_sources = 0;
    for (const struct plan_move *m = body->moves; m < body->moves + body->n_moves; m++) {
        if (m->type == PLAN_WAKE || m->type == PLAN_START)
            continue;
        if (!is_known_to_be_cool(c->a, m->from))
            return 0;
        n_sources++;
    }
    if (n_sources == 0)
        return 0;
    return err_set(&ret->why, ERR_CANCELLED, "the cooling has recovered");
}

static int check_freeze(const struct candidate *c, struct admission *ret)
{
    const Skein__Freeze *freeze =
        admin_find_freeze_blocking_plan(state_admin(c->a->state), c->p->body, c->wall);
    if (freeze != NULL)
        return err_set(&ret->why, ERR_UNAVAILABLE, "the cluster is frozen by %s",
                       freeze->vote->person);
    return 0;
}

static int check_window(const struct candidate *c, struct admission *ret)
{
    return state_gate_when(c->a->state, c->p, c->wall, &ret->why);
}

static int check_breaker(const struct candidate *c, struct admission *ret)
{
    return breaker_check(c->a->state, work_kind_of(c->p->body), c->wall, &ret->why);
}

static int check_hourly_limit(const struct candidate *c, struct admission *ret)
{
    if (has_started(c))
        return 0; /* all of its migrations were counted at the start */
    return hourly_limit_check(c->a, c->p, &ret->why);
}

static int check_plan_claims(const struct candidate *c, struct admission *ret)
{
    if (has_started(c))
        return 0; /* each action waits only for its own VM */
    return report_claim(claims_find_against_plan(c->a, c->p->body), ret);
}

/* The first condition that fails decides. */
static const struct condition plan_conditions[] = {
    {"cancelled", ADMISSION_CANCEL, check_cancelled},
    {"paused", ADMISSION_WAIT, check_paused},
    {"approval-expired", ADMISSION_CANCEL, check_approval},
    {"replaced", ADMISSION_CANCEL, check_replaced},
    {"recovered", ADMISSION_CANCEL, check_emergency_over},
    {"frozen", ADMISSION_WAIT, check_freeze},
    {"window", ADMISSION_WAIT, check_window},
    {"breaker", ADMISSION_WAIT, check_breaker},
    {"hourly-limit", ADMISSION_WAIT, check_hourly_limit},
    {"claimed", ADMISSION_WAIT, check_plan_claims},
};

/* ---- conditions of an action ---- */

static int check_canary(const struct candidate *c, struct admission *ret)
{
    return state_gate_canary(c->a->state, c->p, c->item, c->wall, &ret->why);
}

static int check_canary_failure(const struct candidate *c, struct admission *ret)
{
    return check_canary(c, ret) == -ERR_CANCELLED ? -ERR_CANCELLED : 0;
}

static int check_action_claims(const struct candidate *c, struct admission *ret)
{
    return report_claim(claims_find_against_action(c->a, c->p, c->item->move), ret);
}

static bool has_made(const Skein__PolicyVersion *version, const struct plan_body *body)
{
    return version != NULL && strcmp(version->digest, body->policy_digest) == 0;
}

int admission_check_policy(const struct state *state, const struct plan_body *body, struct err *err)
{
    const struct library *library = state_library(state);
    if (library_check_policy_may_run_plan(library, body->policy, body->class, err) < 0)
        return -(int)err->code;
    const Skein__PolicyRecord *r = library_find(library, body->policy);
    /* The previous version runs in place of a broken one. A revert leaves no previous version. */
    if (r == NULL || has_made(r->active, body) || has_made(r->previous, body))
        return 0;
    if (r->active == NULL && text_is(body->policy, ADMIN_DRAIN_POLICY))
        return 0; /* the shipped file plans the drains */
    return err_set(err, ERR_CANCELLED, "version %.12s of policy %s is no longer active",
                   body->policy_digest, body->policy);
}

/* Cancels a policy's standby if its host has been cordoned, drained or put into maintenance since
 * the plan was made. A user may still put such a host into standby. */
static int check_standby_host(const struct candidate *c, struct err *err)
{
    const Skein__HostAdmin *order = admin_host(state_admin(c->a->state), c->item->move->to);
    if (!is_nonempty(c->p->body->policy) || order == NULL)
        return 0;
    if (order->state == SKEIN__HOST_STATE__HOST_UP || (msec)order->since_ms < c->p->made_at)
        return 0;
    return err_set(err, ERR_CANCELLED, "%s stays up: it was set to %s by %s", order->host,
                   admin_state_name(order->state), order->vote->person);
}

/* Checks holds, cordons, withdrawn drains, stopped policies and hosts that must stay off. */
static int check_user_commands(const struct candidate *c, struct admission *ret)
{
    const struct plan_body *body = c->p->body;
    const struct state *state = c->a->state;
    struct err err;
    if (admin_check_move(state_admin(state), body, c->item->move, c->p->made_at, c->wall, &err) <
            0 ||
        state_check_start_despite_cordon(state, c->item->move, &err) < 0 ||
        admission_check_policy(state, body, &err) < 0)
        return err_set(&ret->why, ERR_CANCELLED, "%s", err.msg);
    if (c->item->move->type == PLAN_STANDBY)
        return check_standby_host(c, &ret->why);
    if (c->item->move->type == PLAN_WAKE)
        return state_check_power_on(state, c->item->move->to, c->p, &ret->why);
    return 0;
}

static bool is_source(const struct plan_body *body, const char *host)
{
    for (const struct plan_move *m = body->moves; m < body->moves + body->n_moves; m++)
        if (m->type == PLAN_MIGRATE && strcmp(m->from, host) == 0)
            return true;
    return false;
}

/* A policy may choose a busy host on purpose, but not a load that came after its plan. */
static int check_destination_load(const struct candidate *c, struct admission *ret)
{
    const struct plan_move *m = c->item->move;
    if (m->type != PLAN_MIGRATE || !work_of(c->p->body)->is_preference)
        return 0;
    const struct saturated_host *destination = saturation_find(c->a->saturation, m->to);
    if (!saturation_is_confirmed(destination, c->a->s) || is_source(c->p->body, m->to))
        return 0;
    if (c->a->s->now.mono - destination->began < c->wall - c->p->made_at)
        return err_set(&ret->why, ERR_CANCELLED, "%s has become saturated", m->to);
    return 0;
}

static const struct condition action_conditions[] = {
    {"canary-failed", ADMISSION_CANCEL, check_canary_failure},
    {"canary", ADMISSION_WAIT, check_canary},
    {"forbidden", ADMISSION_CANCEL, check_user_commands},
    {"claimed", ADMISSION_WAIT, check_action_claims},
    {"saturated", ADMISSION_CANCEL, check_destination_load},
};

/* ---- the decision ---- */

static void decide(const struct candidate *c, const struct condition *conditions, size_t n,
                   struct admission *ret)
{
    *ret = (struct admission){.verdict = ADMISSION_GO};
    for (size_t i = 0; i < n; i++)
        if (conditions[i].check(c, ret) < 0) {
            ret->verdict = conditions[i].verdict;
            ret->code = conditions[i].code;
            return;
        }
}

void admission_decide_plan(const struct arbiter *a, const struct plan *p, struct admission *ret)
{
    const struct candidate c = {a, p, NULL, a->s->now.wall};
    decide(&c, plan_conditions, ARRAY_SIZE(plan_conditions), ret);
}

void admission_decide_action(const struct arbiter *a, const struct plan *p,
                             const struct admission *of_plan, const struct plan_item *item,
                             struct admission *ret)
{
    const struct candidate c = {a, p, item, a->s->now.wall};
    if (of_plan->verdict == ADMISSION_GO)
        decide(&c, action_conditions, ARRAY_SIZE(action_conditions), ret);
    else
        *ret = *of_plan;
}

void admission_explain(const struct arbiter *a, const struct plan *p, struct admission *ret)
{
    admission_decide_plan(a, p, ret);
    if (!plan_state_running(p->state))
        return;
    const struct admission of_plan = *ret;
    unsigned step = plan_step(p);
    for (size_t i = 0; i < p->body->n_moves && ret->verdict == ADMISSION_GO; i++) {
        const struct plan_item *item = &p->items[i];
        if (item->move->step == step &&
            plan_item_state(item) == SKEIN__ACTION_STATE__ACTION_PENDING)
            admission_decide_action(a, p, &of_plan, item, ret);
    }
}
