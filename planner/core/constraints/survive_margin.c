/* survive_margin.c - N+1 after a move, without packing the VMs of every host again.
 *
 * The margin of a host is a short list of other hosts. Each of them can run every VM of that host,
 * and together they have room for as many copies of its largest VM as it has VMs. No way of packing
 * can then get stuck, so the checker agrees. A margin holds until one of these hosts changes.
 *
 * If the checker need not agree, any hosts that take the VMs in one way of packing are a margin.
 * Such a margin is cheaper to find, and also exists in a nearly full cluster. */
#include <string.h>

#include "planner/core/constraints/survive_parts.h"
#include "proto/base/sorted.h"
#include "proto/base/util.h"

/* Hosts that are tried for one margin. A host without a margin is packed, which is only slower. */
#define TRIES 48
/* A packing starts at one of this many hosts with the most free memory. With fewer hosts, one move
 * would invalidate many margins. With more, more hosts would be checked for compatibility. */
#define PACKING_STARTS 128

/* The number of hosts, followed by the hosts. */
static int *margin_of(const struct survive *x, int host)
{
    return &x->margin[(size_t)host * (PACKING_HOSTS + 1)];
}

void survive_margins_expire(struct survive *x)
{
    for (int h = 0; x->margin != NULL && h < x->s->in->n_hosts; h++) {
        int *margin = margin_of(x, h);
        bool stale = x->changed[h];
        for (int i = 1; i <= margin[0] && !stale; i++)
            stale = x->changed[margin[i]];
        if (stale)
            margin[0] = 0;
    }
    memset(x->changed, 0, (size_t)x->s->in->n_hosts * sizeof *x->changed);
}

static int64_t copies_that_fit(const struct survive *x, const int64_t *largest, int host)
{
    size_t n = (size_t)x->s->in->n_resources;
    int64_t copies = INT32_MAX;
    for (size_t r = 0; r < n; r++)
        if (largest[r] > 0)
            copies = MIN(copies, x->left[(size_t)host * n + r] / largest[r]);
    return copies;
}

static bool takes_each(const struct survive *x, int lost, int host)
{
    for (int v = x->head[lost]; v >= 0; v = x->next[v])
        if (!survive_would_take(x, v, host))
            return false;
    return true;
}

/* The length of the start of x->order that has this much memory left. A stale order only costs
 * time, because each host is tested again. */
static int hosts_with(const struct survive *x, int64_t memory)
{
    return LOWER_BOUND(i, x->s->in->n_hosts, memory_left(x, x->order[i]) >= memory);
}

/* Keeps filling the host x->order[*at]. Each lost host starts elsewhere in the order. */
static int next_fit(const struct survive *x, int vm, int *at)
{
    if (survive_can_take(x, vm, x->order[*at]))
        return x->order[*at];
    int roomy = hosts_with(x, demand(x, vm, LOWER_MEMORY));
    for (int i = 1; i <= MIN(roomy, TRIES); i++)
        if (survive_can_take(x, vm, x->order[(*at + i) % roomy])) {
            *at = (*at + i) % roomy;
            return x->order[*at];
        }
    return -1;
}

/* The hosts are packed in order, but their VMs are scattered over all arrays. */
static inline __attribute__((always_inline)) void prefetch_vms_of(const struct survive *x, int host)
{
    const struct lower *l = x->l;
    for (int i = 0; host < l->m->n_hosts && i < l->m->hosts[host].n_vms; i++) {
        int v = l->m->hosts[host].vms[i];
        __builtin_prefetch(&l->in.demand[(size_t)v * (size_t)l->in.n_resources]);
        __builtin_prefetch(&l->class_of[v]);
        __builtin_prefetch(&l->shape_of[v]);
        __builtin_prefetch(&l->place_rule_first[v]);
        __builtin_prefetch(&x->next[v]);
        __builtin_prefetch(&x->restarted[v]);
    }
}

static bool find_packing(struct survive *x, int host, int *margin)
{
    prefetch_vms_of(x, host + 1);
    int n = 0, at = host % PACKING_STARTS, v = x->head[host];
    for (; v >= 0 && n < PACKING_HOSTS; v = x->next[v]) {
        int to = restart_rules_order_matters(x->rules, x->s->at, v) ? -1 : next_fit(x, v, &at);
        if (to < 0)
            break;
        if (x->took[to] == 0)
            margin[++n] = to;
        survive_take(x, v, to, 1);
    }
    for (int placed = x->head[host]; placed != v; placed = x->next[placed])
        survive_take(x, placed, x->restarted[placed], -1);
    margin[0] = v < 0 ? n : 0;
    return v < 0;
}

bool survive_has_margin(struct survive *x, int host)
{
    if (x->margin == NULL)
        return false;
    int *margin = margin_of(x, host);
    if (margin[0] > 0)
        return true;
    if (x->by_class != NULL)
        return find_packing(x, host, margin);
    int64_t largest[INSTANCE_RESOURCES_MAX] = {0}, missing = x->s->n_on[host];
    for (int v = x->head[host]; v >= 0; v = x->next[v]) {
        if (restart_rules_order_matters(x->rules, x->s->at, v))
            return false;
        for (size_t r = 0; r < (size_t)x->s->in->n_resources; r++)
            largest[r] = counts(x, r) ? MAX(largest[r], demand(x, v, r)) : 0;
    }
    /* Each host starts elsewhere in the order, so that one move invalidates few margins. */
    int roomy = hosts_with(x, largest[LOWER_MEMORY]), n = 0;
    for (int i = 0; i < MIN(roomy, TRIES) && n < MARGIN_HOSTS && missing > 0; i++) {
        int other = x->order[(host + i) % roomy];
        int64_t copies = copies_that_fit(x, largest, other);
        if (copies <= 0 || !takes_each(x, host, other))
            continue;
        margin[++n] = other;
        missing -= copies;
    }
    margin[0] = missing <= 0 ? n : 0;
    return missing <= 0;
}
