/* all_slots.c - whether the limits on concurrent migrations leave a slot for another one
 * (docs/reference/configuration.md, "limits.total"). */
#include "tests/sim/all.h"

struct question {
    const struct plan_move *wanted;
    enum all_priority priority;
    bool counts_every_permit; /* even one that should not hold its slot any longer */
};

/* The migrations that count against one limit. */
struct slots {
    unsigned n_taken;
    bool may_stay_taken; /* less urgent work must give up its slot after one migration */
};

static void take_slot(struct slots *slots, bool may_keep)
{
    slots->n_taken++;
    slots->may_stay_taken |= may_keep;
}

static bool are_full(struct slots slots, unsigned limit)
{
    return slots.may_stay_taken && slots.n_taken >= limit;
}

static bool crosses_sites(const struct sim *s, const struct plan_move *m)
{
    return all_is_remote(s, sim_host_index(s, m->from)) !=
           all_is_remote(s, sim_host_index(s, m->to));
}

/* The hosts of one drain command share its limit. */
static bool share_drain(const struct sim *s, const char *host, const char *other)
{
    const Skein__HostAdmin *a = admin_host(state_admin(s->witness), host);
    const Skein__HostAdmin *b = admin_host(state_admin(s->witness), other);
    if (a == NULL || b == NULL || a->drain == NULL)
        return text_is(host, other);
    return texts_equal(a->drain, b->drain);
}

/* A drain may exceed the default limits, but need not. Its --concurrency is only a further upper
 * limit (docs/reference/cli.md, "skein drain"). */
static bool lacks_slot(const struct sim *s, struct question q)
{
    struct slots total = {0}, out = {0}, in = {0}, drain = {0}, link = {0};
    for (struct running_cursor at = {0}; state_next_running_item(s->witness, &at);) {
        const struct plan_move *m = at.item->move;
        if (m == q.wanted || m->type != PLAN_MIGRATE || !plan_item_live(at.item))
            continue;
        if (!q.counts_every_permit && !all_is_at_work(s, at.item))
            continue;
        bool may_keep = q.counts_every_permit || all_get_priority(at.plan->body) >= q.priority;
        take_slot(&total, may_keep);
        if (text_is(m->from, q.wanted->from))
            take_slot(&out, may_keep);
        if (text_is(m->to, q.wanted->to))
            take_slot(&in, may_keep);
        if (share_drain(s, m->from, q.wanted->from))
            take_slot(&drain, may_keep);
        if (crosses_sites(s, m) && crosses_sites(s, q.wanted))
            take_slot(&link, may_keep);
    }
    for (const struct migration *m = s->migrations; m < s->migrations + s->n_vms; m++) {
        out.n_taken += m->active && m->by_hand && m->from == sim_host_index(s, q.wanted->from);
        in.n_taken += m->active && m->by_hand && m->to == sim_host_index(s, q.wanted->to);
    }
    const Skein__HostAdmin *order = admin_host(state_admin(s->witness), q.wanted->from);
    if (order != NULL && order->has_concurrency && are_full(drain, order->concurrency))
        return true;
    /* docs/concepts/sites.md, "Links": one migration can use the link's whole budget. */
    if (are_full(link, 1))
        return true;
    const struct node_conf *conf = &s->hosts[0].conf;
    return are_full(total, conf->limit_total) || are_full(out, conf->limit_outflow) ||
           are_full(in, conf->limit_inflow);
}

/* docs/concepts/plans.md, "Competing plans": urgent work gets the next slot on its hosts and link.
 */
static bool yields_slot(const struct sim *s, struct question q)
{
    for (struct running_cursor at = {0}; state_next_running_item(s->witness, &at);) {
        const struct plan_move *m = at.item->move;
        if (m->type != PLAN_MIGRATE || plan_item_state(at.item) != ALL_ACTION(PENDING))
            continue;
        if (all_get_priority(at.plan->body) <= q.priority || m->step != plan_step(at.plan))
            continue;
        bool shares_host = text_is(m->from, q.wanted->from) || text_is(m->to, q.wanted->to);
        bool shares_link = crosses_sites(s, m) && crosses_sites(s, q.wanted);
        if ((shares_host || shares_link) &&
            lacks_slot(s, (struct question){m, q.priority, q.counts_every_permit}))
            return true;
    }
    return false;
}

bool all_may_wait_for_slot(const struct sim *s, const struct plan_move *wanted,
                           enum all_priority priority)
{
    const struct question q = {wanted, priority, false};
    return lacks_slot(s, q) || yields_slot(s, q);
}

static unsigned count_migrations(const struct plan *p)
{
    unsigned n = 0;
    for (const struct plan_item *i = p->items; i < p->items + p->body->n_moves; i++)
        n += i->move->type == PLAN_MIGRATE && plan_item_live(i);
    return n;
}

/* Returns true if another action of the same type has a permit on the same source. */
static bool is_host_taken(const struct sim *s, const struct plan_move *wanted)
{
    for (struct running_cursor at = {0}; state_next_running_item(s->witness, &at);) {
        const struct plan_move *m = at.item->move;
        if (m != wanted && m->type == wanted->type && text_is(m->from, wanted->from) &&
            plan_item_live(at.item))
            return true;
    }
    return false;
}

bool all_has_reached_limit(const struct sim *s, const struct plan *p,
                           const struct plan_move *wanted)
{
    if (wanted->type != PLAN_MIGRATE)
        return (wanted->type == PLAN_START || wanted->type == PLAN_PREPARE_COPY) &&
               is_host_taken(s, wanted);
    /* A rolling step staggers the migrations of one source, and has a limit of its own
     * (docs/development/migration-scheduling.md). */
    if (wanted->how.concurrent > 0 &&
        (is_host_taken(s, wanted) || count_migrations(p) >= wanted->how.concurrent))
        return true;
    const struct question q = {wanted, all_get_priority(p->body), true};
    return lacks_slot(s, q) || yields_slot(s, q);
}
