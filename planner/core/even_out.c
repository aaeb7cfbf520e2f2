#include "planner/core/even_out.h"

#include "planner/core/power.h"
#include "proto/base/util.h"

#define PAIRS_MAX 1000000 /* of a VM and a host; bounds the work in a large cluster */

/* Returns the thousandths of the host's CPU or memory that are taken, whichever is higher. */
static int64_t fill_of(const struct state *s, int host)
{
    const int64_t *use = state_use(s, host), *capacity = inst_capacity(s->in, host);
    int64_t cpu = sat_mul(use[LOWER_CPU], 1000) / MAX(capacity[LOWER_CPU], (int64_t)1);
    int64_t memory = sat_mul(use[LOWER_MEMORY], 1000) / MAX(capacity[LOWER_MEMORY], (int64_t)1);
    return MAX(cpu, memory);
}

static bool is_no_worse(struct solve *x, int vm, int host)
{
    int from = x->s->at[vm];
    return solve_block_delta(x, vm, host) != STATE_INFEASIBLE &&
           state_soft_delta(x->s, vm, host) <= 0 &&
           lower_wishes(x->l, vm, host) <= lower_wishes(x->l, vm, from) &&
           lower_disk_cost(x->l, vm, host) <= lower_disk_cost(x->l, vm, from) &&
           lower_thermal_cost(x->l, vm, host) <= lower_thermal_cost(x->l, vm, from);
}

/* Returns the host that would be the emptiest with the VM on it. That may be its present host. */
static int emptiest_host(struct solve *x, int vm, const int *hosts, int n_hosts)
{
    int from = x->s->at[vm], best = from;
    int64_t least = fill_of(x->s, from);
    for (const int *host = hosts; host < hosts + n_hosts; host++) {
        if (fill_of(x->s, *host) >= least || !is_no_worse(x, vm, *host))
            continue;
        solve_move_block(x, vm, *host);
        int64_t fill = fill_of(x->s, *host);
        solve_move_block(x, vm, from);
        if (fill < least) {
            least = fill;
            best = *host;
        }
    }
    return best;
}

bool even_out_packed_hosts(struct solve *x)
{
    const struct instance *in = x->s->in;
    _cleanup_(freep) int *hosts = xcalloc((size_t)in->n_hosts + 1, sizeof *hosts);
    int n_hosts = 0, pairs = 0;
    bool has_changed = false;
    for (int h = 0; h < in->n_hosts; h++)
        if (x->p->awake[h] && !in->closed[h] && power_host_cannot_sleep(&x->l->m->hosts[h]))
            hosts[n_hosts++] = h;
    for (int v = 0; v < in->n_vms && pairs < PAIRS_MAX; v++) {
        if (x->s->at[v] == in->initial[v] || x->l->block[v] != v)
            continue;
        pairs += n_hosts;
        int host = emptiest_host(x, v, hosts, n_hosts);
        if (host == x->s->at[v])
            continue;
        solve_move_block(x, v, host);
        has_changed = true;
    }
    return has_changed;
}
