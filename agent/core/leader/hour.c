/* leader/hour.c - the cluster's bound on moves an hour, held over all policies together. Each plan
 * was made within it, but knows nothing of those that were made or approved beside it: so it begins
 * when what it moves still fits. Which moves count is as in planner/worker/evaluate/allowance.h.
 * A plan that relieves an urgent host never waits. */
#include "agent/core/leader/leader_priv.h"
#include "agent/core/model/snapshot.h"

static bool counts_for(const struct plan *p, const struct plan *other)
{
    return strcmp(p->body->class, "thermal") != 0 || strcmp(other->body->class, "thermal") == 0;
}

static unsigned moves_of(const struct plan *p)
{
    unsigned n = 0;
    for (size_t i = 0; i < p->body->n_moves; i++)
        n += p->body->moves[i].type == PLAN_MIGRATE;
    return n;
}

/* Moved in the last hour, on their way, or about to be. */
static unsigned moved(const struct leader *d, const struct step *s, const struct state *state,
                      const struct plan *p)
{
    unsigned n = 0;
    FOR_EACH_PLAN_NEWEST_FIRST (o, state) {
        if (o == p || !counts_for(p, o))
            continue;
        if (o->state == SKEIN__PLAN_STATE__PLAN_APPROVED && leader_busy(d, o->body->id))
            n += moves_of(o); /* it begins just now */
        for (size_t k = 0; k < o->body->n_moves; k++)
            n += snapshot_counts_move(o, &o->items[k], &s->now);
    }
    return n;
}

static unsigned running_vms(const struct view *view)
{
    unsigned n = 0;
    FOR_EACH_VIEW_HOST (h, view)
        for (size_t k = 0; k < h->n_vms; k++)
            n += h->vms[k]->state == SKEIN__VM_STATE__VM_RUNNING;
    return n;
}

int leader_hour_allows(const struct leader *d, const struct step *s, const struct view *view,
                       const struct state *state, const struct plan *p, struct err *err)
{
    unsigned most = d->conf->limit_per_hour;
    if (p->body->policy[0] == '\0' || p->body->urgent || plan_class_goes_over_holds(p->body->class))
        return 0;
    unsigned n = moves_of(p), made = moved(d, s, state, p);
    if (most == 0 && made + n > MODEL_MOVES_LEAST)
        most = running_vms(view);
    most = d->conf->limit_per_hour > 0 ? most : MAX(most, (unsigned)MODEL_MOVES_LEAST);
    if (made + n <= most || made == 0 || n == 0)
        return 0;
    return err_set(err, ERR_LIMIT,
                   "the cluster may move %u VMs an hour, and %u migrations are running or ended in "
                   "the last hour, so this plan's %u must wait",
                   most, made, n);
}
