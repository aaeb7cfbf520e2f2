#include "agent/core/leader/relief.h"

#include "agent/core/leader/needed.h"
#include "agent/core/state/automation.h"

#define RIVAL_MS 30000 /* one relief delays another for at most this long */

static bool only_optimises(const struct plan_body *body)
{
    return strcmp(body->class, "optimise") == 0;
}

bool relief_is_in_plan(const struct leader *d, const struct plan_body *body)
{
    bool relieves = body->urgent;
    for (const struct plan_move *m = body->moves; m < body->moves + body->n_moves; m++) {
        if (m->type == PLAN_STANDBY)
            return false;
        if (m->type == PLAN_WAKE ||
            (m->type == PLAN_MIGRATE && saturation_find(&d->saturation, m->from) != NULL))
            relieves = true;
    }
    return relieves;
}

/* One relief never interrupts another, because neither might finish. */
static bool can_be_interrupted(const struct leader *d, const struct plan *p)
{
    return !plan_state_ended(p->state) && !plan_state_waits(p->state) && only_optimises(p->body) &&
           !relief_is_in_plan(d, p->body);
}

bool relief_may_interrupt(const struct leader *d, const struct step *s, const struct plan *p)
{
    for (size_t i = 0; i < d->saturation.n_hosts; i++)
        if (saturation_is_confirmed(&d->saturation.hosts[i], s))
            return can_be_interrupted(d, p);
    return false;
}

static bool is_automatic(const struct step *s, const struct state *state, const char *policy)
{
    _cleanup_(freep) struct automation *orders = NULL;
    size_t n_orders = automation_list(state, s->now.wall, &orders);
    const struct automation *order = automation_of(orders, n_orders, policy);
    return order != NULL && order->state >= AUTOMATION_EXPIRING;
}

/* Returns true if the plan has a VM or host of the relief, or puts its destination into standby. */
static bool is_in_the_way(const struct plan_body *plan, const struct plan_body *relief)
{
    for (const struct plan_move *m = relief->moves; m < relief->moves + relief->n_moves; m++) {
        const struct plan_move standby = {.type = PLAN_STANDBY, .to = m->to};
        if (plan_body_next_of_subject(plan, m, NULL) != NULL ||
            plan_body_next_of_subject(plan, &standby, NULL) != NULL)
            return true;
    }
    return false;
}

void relief_interrupt_plans(struct leader *d, struct step *s, const struct state *state,
                            const struct plan_body *body)
{
    if (!relief_is_in_plan(d, body))
        return;
    FOR_EACH_PLAN (p, state) {
        if (!can_be_interrupted(d, p))
            continue;
        /* A relief that may never be approved does not stop the work of another policy. */
        bool is_own = strcmp(p->body->policy, body->policy) == 0;
        if (!is_own && !(is_in_the_way(p->body, body) && is_automatic(s, state, body->policy)))
            continue;
        struct plan_runs *runs = leader_find_plan_runs(d, p->body->id);
        if (p->state == SKEIN__PLAN_STATE__PLAN_APPROVED)
            leader_change(d, s, p, SKEIN__PLAN_STATE__PLAN_SUPERSEDED,
                          "the relief of an overloaded host has priority");
        else if (runs != NULL)
            runs->is_interrupted = true;
    }
}

static bool is_source(const struct plan_body *body, const char *host)
{
    for (const struct plan_move *m = body->moves; m < body->moves + body->n_moves; m++)
        if (m->type == PLAN_MIGRATE && strcmp(m->from, host) == 0)
            return true;
    return false;
}

bool relief_waits_for_boot(const struct leader *d, const struct step *s, const struct state *state,
                           const struct plan_body *body, const struct plan *busy)
{
    if (!plan_class_is_wake(busy->body->class) || !only_optimises(body))
        return false;
    for (size_t i = 0; i < d->saturation.n_hosts; i++)
        if (is_source(body, d->saturation.hosts[i].name))
            return is_automatic(s, state, body->policy);
    return false;
}

bool relief_leaves_host_idle(const struct leader *d, const struct step *s, const struct view *view,
                             const struct state *state, const struct plan_body *body)
{
    if (!only_optimises(body) || body->n_moves == 0 || body->moves[0].type != PLAN_WAKE)
        return false;
    for (const struct plan_move *m = body->moves; m < body->moves + body->n_moves; m++) {
        if (m->type != PLAN_MIGRATE ||
            !saturation_is_confirmed(saturation_find(&d->saturation, m->from), s))
            continue;
        const struct view_host *to = view_find(view, m->to);
        if (to != NULL && view_active_vm(to) == NULL &&
            !leader_host_is_in_standby(s, view, state, m->to))
            return is_automatic(s, state, body->policy);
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

const struct plan *relief_find_rival(const struct leader *d, const struct step *s,
                                     const struct state *state, const struct plan_body *body)
{
    if (!only_optimises(body) || !relief_is_in_plan(d, body))
        return NULL;
    FOR_EACH_PLAN (p, state)
        if (!plan_state_ended(p->state) &&
            sat_sub(s->now.wall, p->made_at) < timer_period(&s->now, RIVAL_MS) &&
            strcmp(p->body->policy, body->policy) != 0 && relief_is_in_plan(d, p->body) &&
            share_destination(p->body, body) && is_automatic(s, state, p->body->policy))
            return p;
    return NULL;
}

int relief_check_pending_action(const struct drive *v, struct err *err)
{
    const struct plan_move *m = v->i->move;
    const struct saturation *saturation = &v->d->saturation;
    const struct plan_runs *runs = leader_find_plan_runs(v->d, v->p->body->id);
    if (runs != NULL && runs->is_interrupted)
        return err_set(err, ERR_CANCELLED, "the relief of an overloaded host has priority");
    if (m->type != PLAN_MIGRATE || !only_optimises(v->p->body))
        return 0;
    /* A policy may choose a busy host on purpose, but not a load that came after its plan. */
    const struct saturated_host *destination = saturation_find(saturation, m->to);
    if (saturation_is_confirmed(destination, v->s) && !is_source(v->p->body, m->to) &&
        v->s->now.mono - destination->began < v->s->now.wall - v->p->made_at)
        return err_set(err, ERR_CANCELLED, "%s has become saturated", m->to);
    /* A backup can take hours, and the policy can choose another VM only after this plan. */
    if (v->run->invalid.code == ERR_OK ||
        !saturation_is_confirmed(saturation_find(saturation, m->from), v->s))
        return 0;
    const Skein__VmDetail *vm = view_vm_on(v->view, m->from, m->uuid);
    if (vm != NULL && vm->n_blockers > 0)
        return err_set(err, ERR_CANCELLED, "the relief of %s cannot wait: %s", m->from,
                       v->run->invalid.msg);
    return 0;
}
