#include "agent/core/arbiter/hourly_limit.h"

#include "agent/core/model/snapshot.h"

static bool counts_for(const struct plan *p, const struct plan *other)
{
    return work_of(p->body)->hourly_limit == HOURLY_ALL ||
           work_kind_of_class(other->body->class) == work_kind_of_class(p->body->class);
}

static unsigned moves_of(const struct plan *p)
{
    unsigned n = 0;
    for (size_t i = 0; i < p->body->n_moves; i++)
        n += p->body->moves[i].type == PLAN_MIGRATE;
    return n;
}

/* Moved in the last hour, on their way, or about to be. */
static unsigned moved(const struct arbiter *a, const struct plan *p)
{
    unsigned n = 0;
    FOR_EACH_PLAN_NEWEST_FIRST (o, a->state) {
        if (o == p || !counts_for(p, o))
            continue;
        if (o->state == SKEIN__PLAN_STATE__PLAN_APPROVED && a->is_changing(a->term, o))
            n += moves_of(o); /* it begins just now */
        for (size_t k = 0; k < o->body->n_moves; k++)
            n += snapshot_counts_move(o, &o->items[k], &a->s->now);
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

int hourly_limit_check(const struct arbiter *a, const struct plan *p, struct err *err)
{
    unsigned most = a->s->conf->limit_per_hour;
    if (p->body->policy[0] == '\0' || p->body->urgent ||
        work_of(p->body)->hourly_limit == HOURLY_EXEMPT)
        return 0;
    unsigned n = moves_of(p), made = moved(a, p);
    if (most == 0 && made + n > MODEL_MOVES_LEAST)
        most = running_vms(a->view);
    most = a->s->conf->limit_per_hour > 0 ? most : MAX(most, (unsigned)MODEL_MOVES_LEAST);
    if (made + n <= most || made == 0 || n == 0)
        return 0;
    return err_set(err, ERR_LIMIT,
                   "the cluster may move %u VMs an hour, and %u migrations are running or ended in "
                   "the last hour, so this plan's %u must wait",
                   most, made, n);
}
