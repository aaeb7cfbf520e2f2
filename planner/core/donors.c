#include "planner/core/donors.h"

#include <string.h>

#include "planner/core/refine/refine.h"
#include "proto/base/util.h"

static int64_t free_on(const struct state *s, int host, int r)
{
    int64_t unused = inst_capacity(s->in, host)[r] - state_use(s, host)[r];
    return s->in->closed[host] ? 0 : MAX(unused, (int64_t)0);
}

/* What emptying the host takes from the spare capacity: its VMs, and its own free part. */
static int64_t loss(const struct donors *d, int host, int r)
{
    if (d->spare[r] >= LOWER_PLENTY / 2)
        return 0;
    return state_use(d->x->s, host)[r] + free_on(d->x->s, host, r);
}

bool donors_host_may_receive_vms(const struct solve *x, int host)
{
    return x->s->n_on[host] > 0 || (x->p->power && x->p->awake != NULL && x->p->awake[host]);
}

static void take_stock(struct donors *d)
{
    const struct state *s = d->x->s;
    for (int r = 0; r < s->in->n_resources; r++) {
        int64_t used = 0;
        for (int h = 0; h < s->in->n_hosts; h++)
            if (donors_host_may_receive_vms(d->x, h)) {
                used = sat_add(used, state_use(s, h)[r]);
                d->spare[r] = sat_add(d->spare[r], free_on(s, h, r));
            }
        if (used > 0 && d->spare[r] < LOWER_PLENTY / 2)
            d->scarcity[r] = (double)used / (double)(used + d->spare[r]);
        if (d->scarcity[r] > d->scarcity[d->scarcest])
            d->scarcest = r;
    }
}

static int by_moves(const void *a, const void *b)
{
    const struct donor *x = a, *y = b;
    if (x->moves < y->moves || x->moves > y->moves)
        return x->moves < y->moves ? -1 : 1;
    if (x->cost != y->cost)
        return x->cost < y->cost ? -1 : 1;
    return x->host - y->host;
}

static int by_size(const void *a, const void *b)
{
    const struct donor *x = a, *y = b;
    if (x->size < y->size || x->size > y->size)
        return x->size < y->size ? -1 : 1;
    return by_moves(a, b);
}

/* Favours emptying hosts with a high idle power, if that power is known for every candidate. */
static void weigh_by_power(struct donors *d)
{
    const struct model_host *hosts = d->x->l->m->hosts;
    for (int i = 0; i < d->n; i++)
        if (host_watts_at(&hosts[d->by_moves[i].host], 0) <= 0)
            return;
    for (int i = 0; i < d->n; i++) {
        double watts = (double)host_watts_at(&hosts[d->by_moves[i].host], 0) / 1000;
        d->by_moves[i].moves -= watts / PLANNER_WATTS_PER_MOVE;
    }
}

/* Subtract the host from spare if it fits. */
static bool take(const struct donors *d, int64_t *spare, int host)
{
    int n = d->x->s->in->n_resources;
    for (int r = 0; r < n; r++)
        if (loss(d, host, r) > spare[r])
            return false;
    for (int r = 0; r < n; r++)
        spare[r] -= loss(d, host, r);
    return true;
}

/* Up to n of the smallest donors that fit into spare. Returns how many. */
static int take_smallest(const struct donors *d, const int64_t *spare, int n, bool *chosen)
{
    int64_t left[INSTANCE_RESOURCES_MAX];
    int taken = 0;
    memcpy(left, spare, sizeof left);
    for (int i = 0; i < d->n && taken < n; i++)
        if (take(d, left, d->by_size[i].host)) {
            taken++;
            if (chosen != NULL)
                chosen[d->by_size[i].host] = true;
        }
    return taken;
}

void donors_init(struct donors *d, struct solve *x)
{
    const struct instance *in = x->s->in;
    *d = (struct donors){.x = x, .by_moves = xcalloc((size_t)in->n_hosts + 1, sizeof *d->by_moves)};
    take_stock(d);
    for (int h = 0; h < in->n_hosts; h++) {
        int64_t cost;
        if (x->s->n_on[h] > 0 && lower_may_empty(x->l, h, &cost))
            d->by_moves[d->n++] = (struct donor){h, x->s->n_on[h], cost,
                                                 (double)loss(d, h, d->scarcest), x->s->n_on[h]};
    }
    weigh_by_power(d);
    qsort(d->by_moves, (size_t)d->n, sizeof *d->by_moves, by_moves);
    d->by_size = xmemdup(d->by_moves, ((size_t)d->n + 1) * sizeof *d->by_size);
    qsort(d->by_size, (size_t)d->n, sizeof *d->by_size, by_size);
    d->most = take_smallest(d, d->spare, d->n, NULL);
}

void donors_done(struct donors *d)
{
    free(d->by_moves);
    free(d->by_size);
}

/* Replace chosen hosts by hosts that need fewer moves, the best exchange first. */
static bool exchange_one(const struct donors *d, int64_t *spare, bool *chosen)
{
    const int n = d->x->s->in->n_resources;
    const struct donor *out = NULL, *in = NULL;
    double most = 0;
    for (const struct donor *a = d->by_moves + d->n - 1; a >= d->by_moves; a--)
        for (const struct donor *b = d->by_moves; chosen[a->host] && b < a; b++) {
            double extra = MAX(b->size - a->size, a->size / 16);
            bool fits = !chosen[b->host] && (a->moves - b->moves) / extra > most;
            for (int r = 0; r < n && fits; r++)
                fits = loss(d, b->host, r) - loss(d, a->host, r) <= spare[r];
            if (fits) {
                most = (a->moves - b->moves) / extra;
                out = a;
                in = b;
            }
        }
    if (in == NULL)
        return false;
    for (int r = 0; r < n; r++)
        spare[r] += loss(d, out->host, r) - loss(d, in->host, r);
    chosen[out->host] = false;
    chosen[in->host] = true;
    return true;
}

/* Pairs of donors that exchanges may examine in all. */
#define EXCHANGE_EFFORT 10000000

/* Returns how much of the scarcest resource must stay free for the N+k reserve. If no empty host is
 * kept as a spare, the margin is n_plus + 1 times the demand of the largest VM. */
static int64_t margin_for_reserve(const struct donors *d)
{
    const struct instance *in = d->x->s->in;
    if (!d->x->p->power || d->x->p->empty_spares || d->x->n_plus <= 0)
        return 0;
    int64_t largest = 0;
    for (int v = 0; v < in->n_vms; v++)
        largest = MAX(largest, inst_demand(in, v)[d->scarcest]);
    return sat_mul(largest, d->x->n_plus + 1);
}

void donors_choose(const struct donors *d, int n, enum donors_order order, bool *chosen)
{
    int64_t spare[INSTANCE_RESOURCES_MAX];
    memcpy(spare, d->spare, sizeof spare);
    take_smallest(d, spare, n, chosen);
    if (order == DONORS_SMALLEST)
        return;
    for (int i = 0; i < d->n; i++)
        if (chosen[d->by_size[i].host])
            take(d, spare, d->by_size[i].host);
    spare[d->scarcest] = MAX(spare[d->scarcest] - margin_for_reserve(d), (int64_t)0);
    int64_t each = (int64_t)d->n * d->n + 1;
    for (int64_t work = each; work <= EXCHANGE_EFFORT && exchange_one(d, spare, chosen);)
        work += each;
}
