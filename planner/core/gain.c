#include "planner/core/gain.h"

#include "proto/base/util.h"

static int64_t spent(const struct solve *x, const struct planner_result *r)
{
    const struct planner_weights *w = &x->l->weights;
    int64_t sum = 0;
    for (int i = 0; i < r->n_actions; i++) {
        const struct planner_estimate *e = &r->actions[i].estimate;
        if (r->actions[i].type != PLAN_MIGRATE)
            continue;
        milli units = MAX(sat_mul(e->mib, 1000) / 1024, e->ms / 10);
        sum = sat_add(sum, sat_add(w->move, sat_mul(w->move_gib, units) / 1000));
    }
    return sum;
}

/* What of the cost after the moves is about their way, or about who scores best: no part of how
 * good the placement is. */
static int64_t of_the_way(const struct solve *x)
{
    const struct instance *in = &x->l->in;
    int64_t sum = in->service != NULL ? sat_mul(in->service_weight, x->s->most_moves) : 0;
    for (int v = 0; v < in->n_vms; v++) {
        int at = x->s->at[v];
        if (in->initial[v] >= 0 && at != in->initial[v])
            sum = sat_add(sum, state_away_cost(in, v, at) - lower_wish_cost(x->l, v, at));
    }
    return sum;
}

static int64_t worth_of_wish(const struct solve *x)
{
    int64_t weight = lower_weights(x->p).soft_rule;
    return weight > 0 ? weight : lower_default_weights(x->p->mode).soft_rule;
}

static int64_t left_sources(const struct solve *x)
{
    const struct instance *in = &x->l->in;
    int64_t n = 0;
    for (int i = 0; i < x->p->n_sources; i++) {
        const struct model_host *h = &x->l->m->hosts[x->p->sources[i]];
        for (int k = 0; k < h->n_vms; k++)
            n += in->initial[h->vms[k]] >= 0 && x->s->at[h->vms[k]] != in->initial[h->vms[k]];
    }
    return n;
}

/* Less what others are worth that came into use. */
static int64_t freed(const struct solve *x, const struct planner_result *r)
{
    int64_t usual = lower_default_weights(PLANNER_CONSOLIDATE).host_used, sum = 0;
    for (int h = 0; h < x->l->m->n_hosts; h++) {
        int64_t worth = lower_host_worth(x->l, h);
        int less = (r->before[h].vms > 0) - (r->after[h].vms > 0);
        sum = sat_add(sum, less * (worth > 0 ? worth : usual));
    }
    return sum;
}

static int64_t worth_of_goal(const struct solve *x, const struct planner_result *r)
{
    switch (x->p->mode) {
    case PLANNER_RELIEVE:
    case PLANNER_DRAIN:
        return sat_mul(left_sources(x), worth_of_wish(x));
    case PLANNER_ENFORCE:
        return sat_mul(r->violations_before - r->violations_after, worth_of_wish(x));
    case PLANNER_SECURE: /* it moves nothing where that would not suffice */
        return r->n_actions > 0 ? lower_default_weights(PLANNER_CONSOLIDATE).host_used : 0;
    case PLANNER_CONSOLIDATE:
        return freed(x, r);
    case PLANNER_BALANCE:
    case PLANNER_MOVES:
    case PLANNER_RESTART:
        break;
    }
    return 0;
}

void gain_measure(const struct solve *x, struct planner_result *r)
{
    if (x->p->mode == PLANNER_RESTART)
        return; /* nothing has a place before it */
    int64_t better = sat_sub(r->cost_before, sat_sub(r->cost_after, of_the_way(x)));
    r->saved = sat_add(better, worth_of_goal(x, r));
    r->spent = spent(x, r);
}
