#include "planner/core/calm_vms.h"

#include "proto/base/util.h"

#define DISPLACED_MAX 6
#define CALMER_FACTOR 4 /* a calm VM uses less than the busy VM by this factor */
#define HOSTS_TRIED 4   /* those with the most idle cores */

struct clearing {
    int host, n;
    struct planner_move moves[DISPLACED_MAX];
};

/* Lists the host's calm VMs, the largest first. Returns their number. */
static int list_calm_vms(const struct solve *x, int busy, int host, struct host_value *ret)
{
    const struct instance *in = x->s->in;
    const struct model_host *h = &x->l->m->hosts[host];
    int n = 0;
    for (const int *vm = h->vms; vm < h->vms + h->n_vms; vm++) {
        const int64_t *demand = inst_demand(in, *vm);
        bool can_leave = x->s->at[*vm] == host && !in->fixed[*vm] && !in->joined[*vm];
        if (can_leave && demand[LOWER_CPU] < inst_demand(in, busy)[LOWER_CPU] / CALMER_FACTOR)
            ret[n++] = (struct host_value){*vm, -demand[LOWER_MEMORY]};
    }
    qsort(ret, (size_t)n, sizeof *ret, solve_compare_hosts_by_value);
    return n;
}

static bool can_enter(struct solve *x, int vm, int host)
{
    verdicts_enter(x->l->verdicts, x->s->at);
    return solve_may_move(x, vm) && solve_block_delta(x, vm, host) != STATE_INFEASIBLE &&
           solve_policy_accepts(x, vm, host);
}

/* Returns true if the VM fits on c->host after at most `most` moves. Nothing stays moved. */
static bool try_host(struct solve *x, int vm, int most, struct clearing *c, int64_t *budget)
{
    _cleanup_(freep) struct host_value *calm =
        xcalloc((size_t)x->l->m->hosts[c->host].n_vms + 1, sizeof *calm);
    int n_calm = list_calm_vms(x, vm, c->host, calm);
    bool fits = can_enter(x, vm, c->host);
    for (int i = 0; i < n_calm && !fits && c->n<most && * budget> 0; i++) {
        int leaving = calm[i].host, to = solve_best_host(x, leaving);
        *budget -= MIN(x->s->in->n_hosts, LOWER_LARGE_FLEET_HOSTS);
        if (to == MODEL_NONE)
            continue;
        state_move(x->s, leaving, to);
        c->moves[c->n++] = (struct planner_move){leaving, to};
        fits = can_enter(x, vm, c->host);
    }
    for (int i = 0; i < c->n; i++)
        state_move(x->s, c->moves[i].vm, c->host);
    return fits;
}

bool calm_vms_make_room(struct solve *x, const bool *takes, int vm, int64_t *budget)
{
    const struct instance *in = x->s->in;
    _cleanup_(freep) struct host_value *hosts = xcalloc((size_t)in->n_hosts, sizeof *hosts);
    struct clearing best = {.host = MODEL_NONE, .n = DISPLACED_MAX + 1};
    int n = 0;
    if (*budget <= 0 || solve_out_of_effort(x))
        return false;
    x->l->verdicts->deferred = true;
    for (int h = 0; h < in->n_hosts; h++) {
        milli idle = known_or_zero(x->l->m->hosts[h].cores) - state_use(x->s, h)[LOWER_CPU];
        if (takes[h] && in->allowed(in->allowed_ctx, vm, h))
            hosts[n++] = (struct host_value){h, -idle};
    }
    x->l->verdicts->deferred = false;
    qsort(hosts, (size_t)n, sizeof *hosts, solve_compare_hosts_by_value);
    for (int i = 0; i < MIN(n, HOSTS_TRIED) && best.n > 0; i++) {
        struct clearing c = {.host = hosts[i].host};
        if (try_host(x, vm, best.n - 1, &c, budget))
            best = c;
    }
    if (best.host == MODEL_NONE)
        return false;
    for (int i = 0; i < best.n; i++)
        state_move(x->s, best.moves[i].vm, best.moves[i].to);
    solve_move_block(x, vm, best.host);
    return true;
}
