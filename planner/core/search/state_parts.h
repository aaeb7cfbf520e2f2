/* state_parts.h - what making a move (state.c) and the counting of the whole (state_begin.c) share.
 * Pure; internal to the state. */
#ifndef SKEIN_PLANNER_CORE_SEARCH_STATE_PARTS_H
#define SKEIN_PLANNER_CORE_SEARCH_STATE_PARTS_H

#include <math.h>

#include "planner/core/search/state.h"
#include "proto/base/util.h"

/* ---- counts of a set by domain ---- */

static inline uint32_t spread_bits(int domain)
{
    return (uint32_t)domain * 2654435769U >> 7;
}

/* The domain's slot, or the free one that it would take: there are twice as many slots as members.
 */
static inline uint32_t counts_slot(const struct state_counts *c, int domain)
{
    if (c->keys == NULL)
        return (uint32_t)domain;
    uint32_t at = spread_bits(domain) & c->mask;
    while (c->keys[at] != domain && c->keys[at] >= 0)
        at = (at + 1) & c->mask;
    return at;
}

static inline int32_t counts_get(const struct state_counts *c, int domain)
{
    return c->counts[counts_slot(c, domain)];
}

/* Free a slot of the hash; those behind it close the gap (Knuth, TAOCP 6.4, algorithm R). */
static inline void counts_drop(struct state_counts *c, uint32_t gap)
{
    for (uint32_t at = (gap + 1) & c->mask; c->keys[at] >= 0; at = (at + 1) & c->mask) {
        if (((at - spread_bits(c->keys[at])) & c->mask) < ((at - gap) & c->mask))
            continue;
        c->keys[gap] = c->keys[at];
        c->counts[gap] = c->counts[at];
        gap = at;
    }
    c->keys[gap] = -1;
    c->counts[gap] = 0;
}

/* One more in the domain (by 1), or one fewer (by -1). */
static inline void counts_add(struct state_counts *c, int domain, int by)
{
    uint32_t at = counts_slot(c, domain);
    int32_t after = c->counts[at] += by;
    c->distinct += (after > 0) - (after - by > 0);
    if (c->keys != NULL && after == 0)
        counts_drop(c, at);
    else if (c->keys != NULL)
        c->keys[at] = domain;
}

/* ---- costs ---- */

static inline int64_t load_cost(const struct instance *in, int host, const int64_t *use)
{
    const int64_t *safety = &in->safety[(size_t)host * (size_t)in->n_resources];
    int64_t cost = 0;
    for (int r = 0; r < in->n_resources; r++)
        if (in->resource[r].load_weight != 0 && use[r] > safety[r])
            cost += in->resource[r].load_weight * (use[r] - safety[r]);
    return cost;
}

static inline int64_t balance_cost(const struct instance *in, int host, const int64_t *use)
{
    const int64_t *capacity = &in->capacity[(size_t)host * (size_t)in->n_resources];
    int64_t cost = 0;
    for (int i = 0; i < in->n_balances; i++) {
        const struct inst_balance *b = &in->balances[i];
        int64_t lack = b->target * (capacity[b->r1] - use[b->r1]) - (capacity[b->r2] - use[b->r2]);
        if (lack > 0)
            cost += b->weight * lack;
    }
    return cost;
}

static inline int64_t curve_cost(const struct inst_curve *c, int host, const int64_t *use)
{
    if (c->base[host] <= 0)
        return 0;
    int64_t load = use[c->resource] + c->offset[host];
    if (load <= 0)
        return c->cost[0];
    int64_t at = load * 100 * 256 / c->base[host];
    int64_t point = at / 256;
    if (point >= c->n_points - 1)
        return c->cost[c->n_points - 1];
    return c->cost[point] + (c->cost[point + 1] - c->cost[point]) * (at % 256) / 256;
}

static inline int64_t cost_of_host(const struct instance *in, int host, const int64_t *use,
                                   int n_on)
{
    int64_t cost = load_cost(in, host, use) + balance_cost(in, host, use);
    if (in->open_cost != NULL && n_on > 0)
        cost += in->open_cost[host];
    for (int i = 0; i < in->n_curves; i++)
        cost += curve_cost(&in->curves[i], host, use);
    return cost;
}

#define SHARE_UNIT 1e9

static inline int64_t share(int64_t use, int64_t base)
{
    int64_t scaled;
    if (base <= 0)
        return 0;
    if (!__builtin_mul_overflow(use, (int64_t)1000000000, &scaled))
        return scaled / base;
    return (int64_t)((__int128)use * 1000000000 / base);
}

static inline double deviation(const struct state_even *x)
{
    __int128 variance = x->squares * x->n - x->sum * x->sum; /* times n^2 */
    return variance > 0 ? sqrt((double)variance) / (SHARE_UNIT * x->n) : 0;
}

static inline void cost_even(const struct inst_even *e, struct state_even *x)
{
    x->deviation = x->n == 0 ? 0 : deviation(x);
    x->cost = (int64_t)(x->deviation * (double)e->weight);
}

/* Updates the evenness terms for a VM that goes from one host to another. A host of -1 stands for
 * nowhere. s->use must not include the move yet. */
static inline void shift_evenness(struct state *s, int vm, int from, int to)
{
    const int hosts[2] = {from, to};
    for (int i = 0; i < s->in->n_even; i++) {
        const struct inst_even *e = &s->in->even[i];
        struct state_even *even = &s->even[i];
        int64_t amount = inst_demand(s->in, vm)[e->resource];
        for (int k = 0; k < 2; k++) {
            if (hosts[k] < 0 || e->base[hosts[k]] <= 0)
                continue;
            int64_t use = state_use(s, hosts[k])[e->resource];
            int64_t x = share(use, e->base[hosts[k]]);
            int64_t y = share(k == 0 ? use - amount : use + amount, e->base[hosts[k]]);
            even->sum += y - x;
            even->squares += (__int128)y * y - (__int128)x * x;
        }
        s->cost -= even->cost;
        cost_even(e, even);
        s->cost += even->cost;
    }
}

/* Call after the host's use or its number of VMs has changed. */
static inline void update_host_cost(struct state *s, int host)
{
    s->cost -= s->host_cost[host];
    s->host_cost[host] = cost_of_host(s->in, host, state_use(s, host), s->n_on[host]);
    s->cost += s->host_cost[host];
}

/* ---- rules ---- */

static inline bool in_set(const struct state *s, int vm, int set)
{
    for (int i = s->vm_set_first[vm]; i < s->vm_set_first[vm + 1]; i++)
        if (s->vm_set[i] == set)
            return true;
    return false;
}

/* Records that an exclusive rule now has members on the host (by 1), or no longer has (by -1). */
static inline void count_exclusive_rule(struct state *s, int rule, int host, int by)
{
    s->alone_on[host] += by;
    s->alone_xor[host] ^= rule;
}

static inline void add_violations(struct state *s, int rule, int64_t d)
{
    const struct inst_rule *r = &s->in->rules[rule];
    if (d == 0)
        return;
    if (!r->hard) {
        s->cost += d * r->weight;
    } else {
        bool was = s->violations[rule] > s->violations_before[rule];
        bool is = s->violations[rule] + d > s->violations_before[rule];
        s->hard_violations += d;
        s->n_worse += is - was;
    }
    s->violations[rule] += d;
}

#endif
