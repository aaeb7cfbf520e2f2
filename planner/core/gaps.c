#include "planner/core/gaps.h"

#include "proto/base/util.h"

struct gaps {
    struct solve *x;
    struct survive *survive;
    int64_t *budget;
    int64_t lack;
    int *vms, n_vms; /* the VMs whose migration may help, largest first */
};

static int64_t memory_of(const struct state *s, int vm)
{
    return s->in->demand[(size_t)vm * (size_t)s->in->n_resources + LOWER_MEMORY];
}

/* Orders VMs by size, then by host. VMs that the plan moves anyway come first among equals. */
static int by_size(const void *a, const void *b, void *state)
{
    const struct state *s = state;
    int p = *(const int *)a, q = *(const int *)b;
    bool p_moves = s->at[p] != s->in->initial[p], q_moves = s->at[q] != s->in->initial[q];
    if (memory_of(s, p) != memory_of(s, q))
        return memory_of(s, p) > memory_of(s, q) ? -1 : 1;
    if (s->at[p] != s->at[q])
        return s->at[p] - s->at[q];
    return p_moves != q_moves ? q_moves - p_moves : p - q;
}

static int64_t measure(struct gaps *g)
{
    *g->budget -= g->x->s->in->n_vms;
    return survive_estimate_n_plus_k_shortfall(g->survive);
}

/* Lists the movable VMs on hosts that almost have enough capacity, or whose failure breaks N+k. */
static void list_candidates(struct gaps *g)
{
    struct state *s = g->x->s;
    g->n_vms = 0;
    for (int v = 0; v < s->in->n_vms; v++)
        if (s->at[v] >= 0 && g->x->l->block[v] == v && survive_is_near(g->survive, s->at[v]) &&
            solve_may_move(g->x, v))
            g->vms[g->n_vms++] = v;
    qsort_r(g->vms, (size_t)g->n_vms, sizeof *g->vms, by_size, s);
}

/* Makes the first move that reduces the N+k shortfall. If a host has several VMs of the same size,
 * each destination is tried for only one of them. */
static bool improve(struct gaps *g)
{
    struct state *s = g->x->s;
    _cleanup_(freep) bool *tried = xcalloc((size_t)s->in->n_hosts, sizeof *tried);
    list_candidates(g);
    for (int i = 0; i<g->n_vms && * g->budget> 0; i++) {
        int vm = g->vms[i], from = s->at[vm], last = g->vms[MAX(i - 1, 0)];
        bool is_alike = s->at[last] == from && memory_of(s, last) == memory_of(s, vm);
        for (int h = 0; h < s->in->n_hosts; h++) {
            tried[h] = tried[h] && is_alike;
            if (tried[h] || s->n_on[h] == 0 || solve_block_delta(g->x, vm, h) == STATE_INFEASIBLE)
                continue;
            tried[h] = true;
            solve_move_block(g->x, vm, h);
            int64_t lack = measure(g);
            if (lack != QUANTITY_UNKNOWN && lack < g->lack) {
                g->lack = lack;
                return true;
            }
            solve_move_block(g->x, vm, from);
        }
    }
    return false;
}

bool gaps_repack_vms_until_n_plus_k_holds(struct solve *x, struct survive *survive, int64_t *budget)
{
    size_t n = (size_t)x->s->in->n_vms;
    _cleanup_(freep) int *before = xmemdup(x->s->at, MAX(n, (size_t)1) * sizeof *before);
    _cleanup_(freep) int *vms = xcalloc(n + 1, sizeof *vms);
    struct gaps g = {.x = x, .survive = survive, .budget = budget, .vms = vms};
    g.lack = measure(&g);
    while (g.lack > 0 && improve(&g))
        ;
    if (g.lack == 0 && survive_step(survive))
        return true;
    state_assign(x->s, before);
    return false;
}
