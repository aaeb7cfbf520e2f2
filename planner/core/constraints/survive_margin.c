/* survive_margin.c - N+1 after a move, without packing the VMs of every host again.
 *
 * The margin of a host is a short list of other hosts. VMs are packed in order of size, and the
 * larger VMs are too few to fill all hosts of the margin that can run the next one. No way of
 * packing can then get stuck, so the checker agrees. A margin holds until one of its hosts receives
 * a VM.
 *
 * If the checker need not agree, any hosts that take the VMs in one way of packing are a margin.
 * Such a margin is cheaper to find, and also exists in a nearly full cluster. */
#include <string.h>

#include "planner/core/constraints/survive_parts.h"
#include "proto/base/sorted.h"
#include "proto/base/util.h"

/* Hosts that are tried for one VM before a slower method takes over. */
#define TRIES 48
/* A host without a margin is packed, which is only slower. Looking for a margin costs about as much
 * as packing, so after a failure, this many checks do not look. */
#define CHECKS_WITHOUT_MARGIN 4
/* A packing starts at one of this many hosts with the most free memory. With fewer hosts, one move
 * would invalidate many margins. With more, more hosts would be checked for compatibility. */
#define PACKING_STARTS 128

/* The number of hosts, followed by the hosts. A negative number counts the checks to skip. */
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
            stale = x->tighter[margin[i]];
        if (stale && margin[0] > 0)
            margin[0] = 0;
    }
    memset(x->changed, 0, (size_t)x->s->in->n_hosts * sizeof *x->changed);
    memset(x->tighter, 0, (size_t)x->s->in->n_hosts * sizeof *x->tighter);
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

/* The VMs of the lost host that are packed before the current one. */
struct earlier_vms {
    int n;
    int64_t total[INSTANCE_RESOURCES_MAX], largest[INSTANCE_RESOURCES_MAX];
};

/* Returns how many of the earlier VMs must go to the host, at least, before vm no longer fits. */
static int64_t vms_to_fill(const struct survive *x, const struct earlier_vms *earlier, int vm,
                           int host)
{
    size_t n = (size_t)x->s->in->n_resources;
    int64_t least = earlier->n + 1;
    for (size_t r = 0; r < n; r++) {
        if (demand(x, vm, r) <= 0 || !counts(x, r))
            continue;
        int64_t spare = x->left[(size_t)host * n + r] - demand(x, vm, r);
        if (spare < 0)
            return 0;
        if (spare < earlier->total[r])
            least = MIN(least, spare / earlier->largest[r] + 1);
    }
    return survive_would_take(x, vm, host) ? least : 0;
}

/* Adds hosts to the margin until the earlier VMs cannot fill all that could take vm. */
static bool extend_margin(const struct survive *x, const struct earlier_vms *earlier, int vm,
                          int *margin)
{
    int64_t missing = earlier->n + 1;
    for (int i = 1; i <= margin[0] && missing > 0; i++)
        missing -= vms_to_fill(x, earlier, vm, margin[i]);
    if (missing <= 0)
        return true;
    /* Each host starts elsewhere among the emptiest, so that one move invalidates few margins. */
    int roomy = hosts_with(x, demand(x, vm, LOWER_MEMORY)), start = x->s->at[vm] % (roomy / 4 + 1);
    for (int i = 0; i < roomy && margin[0] < PACKING_HOSTS && missing > 0; i++) {
        if (i == TRIES && survive_vm_is_excluded_from_n_plus_k(x, vm))
            return true;
        int other = x->order[(start + i) % roomy];
        int64_t more = vms_to_fill(x, earlier, vm, other);
        if (more == 0 || ARRAY_CONTAINS(margin + 1, margin[0], other))
            continue;
        margin[++margin[0]] = other;
        missing -= more;
    }
    return missing <= 0 || survive_vm_is_excluded_from_n_plus_k(x, vm);
}

static bool find_margin(struct survive *x, int host, int *margin)
{
    struct earlier_vms earlier = {0};
    for (int v = x->head[host]; x->s->n_on[host] > 1 && v >= 0; v = x->next[v])
        if (restart_rules_order_matters(x->rules, x->s->at, v))
            return false;
    survive_collect_all_vms_of_host(x, host);
    for (; earlier.n < x->n_vms; earlier.n++) {
        int vm = x->vms[earlier.n];
        if (!extend_margin(x, &earlier, vm, margin))
            return false;
        for (size_t r = 0; r < (size_t)x->s->in->n_resources; r++) {
            earlier.total[r] = sat_add(earlier.total[r], demand(x, vm, r));
            earlier.largest[r] = MAX(earlier.largest[r], demand(x, vm, r));
        }
    }
    return true;
}

bool survive_has_margin(struct survive *x, int host)
{
    if (x->margin == NULL)
        return false;
    int *margin = margin_of(x, host);
    if (margin[0] > 0)
        return true;
    if (x->by_class)
        return find_packing(x, host, margin);
    if (margin[0] < 0) {
        margin[0]++;
        return false;
    }
    if (find_margin(x, host, margin))
        return true;
    margin[0] = -CHECKS_WITHOUT_MARGIN;
    return false;
}
