/* secure.c - room for lost hosts where there is none: few moves after which the rest could run the
 * VMs of any n_plus hosts.
 *
 * Each move is the one that leaves least missing. Where none helps by itself, two at once are
 * tried. What moved and need not have goes home. */
#include <inttypes.h>
#include <stdio.h>

#include "planner/core/constraints/survive.h"
#include "planner/core/solve.h"
#include "proto/base/shell.h"
#include "proto/base/util.h"

/* Up to so many VMs and hosts every move is looked at; of more, those that empty the hosts that
 * lack least, each to the host that is best for it. */
#define PAIRS_MAX 5000

struct secure {
    struct solve *x;
    struct survive *survive;
    bool all;
    bool *near; /* [host] as things stood before the moves that are tried */
};

struct shift {
    int vm, to;
    int64_t lack, cost;
};

static int64_t lack(struct secure *q)
{
    q->x->s->evaluations += q->x->s->in->n_vms; /* it looks at all */
    return survive_lack(q->survive);
}

static bool may_shift(const struct secure *q, int vm)
{
    const struct solve *x = q->x;
    return x->s->at[vm] >= 0 && x->l->block[vm] == vm && !x->l->in.fixed[vm] &&
           (q->all || q->near[x->s->at[vm]]) && solve_may_move(x, vm);
}

static void try_shift(struct secure *q, int vm, int to, struct shift *best)
{
    int from = q->x->s->at[vm];
    int64_t cost = solve_block_delta(q->x, vm, to);
    if (cost == STATE_INFEASIBLE)
        return;
    solve_move_block(q->x, vm, to);
    int64_t left = lack(q);
    solve_move_block(q->x, vm, from);
    if (left < best->lack || (left == best->lack && cost < best->cost))
        *best = (struct shift){vm, to, left, cost};
}

/* The move that leaves least missing, and less than `missing`; vm is MODEL_NONE where there is
 * none.
 */
static struct shift best_shift(struct secure *q, int64_t missing)
{
    struct shift best = {.vm = MODEL_NONE, .lack = missing, .cost = INT64_MIN};
    const struct instance *in = q->x->s->in;
    for (int v = 0; v < in->n_vms; v++) {
        int to = may_shift(q, v) && !q->all ? solve_best_host(q->x, v) : MODEL_NONE;
        if (to != MODEL_NONE)
            try_shift(q, v, to, &best);
        for (int h = 0; q->all && may_shift(q, v) && h < in->n_hosts; h++)
            try_shift(q, v, h, &best);
        if (solve_out_of_effort(q->x))
            break;
    }
    return best;
}

static bool shift_one(struct secure *q, int64_t *missing)
{
    struct shift best = best_shift(q, *missing);
    if (best.vm == MODEL_NONE)
        return false;
    solve_move_block(q->x, best.vm, best.to);
    *missing = best.lack;
    return true;
}

/* One that does not help by itself, and the best after it. Both are made. */
static bool shift_two(struct secure *q, int64_t *missing)
{
    struct solve *x = q->x;
    for (int v = 0; q->all && v < x->s->in->n_vms; v++)
        for (int h = 0; h < x->s->in->n_hosts && may_shift(q, v); h++) {
            int from = x->s->at[v];
            if (solve_out_of_effort(x))
                return false;
            if (solve_block_delta(x, v, h) == STATE_INFEASIBLE)
                continue;
            solve_move_block(x, v, h);
            if (shift_one(q, missing))
                return true;
            solve_move_block(x, v, from);
        }
    return false;
}

static void bring_home(struct secure *q, bool only_where_it_holds)
{
    struct solve *x = q->x;
    for (int v = 0; v < x->s->in->n_vms; v++) {
        int home = x->l->in.initial[v], at = x->s->at[v];
        if (at == home || x->l->block[v] != v)
            continue;
        if (only_where_it_holds && solve_block_delta(x, v, home) == STATE_INFEASIBLE)
            continue;
        solve_move_block(x, v, home);
        if (only_where_it_holds && lack(q) != 0)
            solve_move_block(x, v, at);
    }
}

static void refuse(struct solve *x, int64_t k)
{
    struct fit_refusal why;
    fit_refuse(
        &why, FIT_N_PLUS,
        "no small set of migrations frees enough capacity to tolerate the failure of %" PRId64
        " host%s",
        k, k == 1 ? "" : "s");
    const struct model *m = x->l->m;
    for (const struct model_host *h = m->hosts; h < m->hosts + m->n_hosts; h++)
        if (h->state == HOST_CORDONED || h->state == HOST_DRAINING || h->state == HOST_MAINTENANCE)
            snprintf(why.relax, sizeof why.relax, "add a host, or return %s to service: %s",
                     h->name, SHELL("skein restore %s", h->name));
    solve_refuse(x, MODEL_NONE, MODEL_NONE, fit_code_name(why.code))->why = why;
}

void solve_secure(struct solve *x)
{
    const struct instance *in = x->s->in;
    int64_t k = MIN(lower_n_plus(x->p), (int64_t)in->n_hosts);
    if (k <= 0) {
        snprintf(x->reason, sizeof x->reason,
                 "no spare capacity for host failures is required (n_plus = 0)");
        return;
    }
    struct secure q = {.x = x,
                       .survive = survive_look(x->l, x->s, (int)k),
                       .all = (int64_t)in->n_vms * in->n_hosts <= PAIRS_MAX,
                       .near = xcalloc((size_t)in->n_hosts, sizeof *q.near)};
    int64_t missing = lack(&q);
    if (missing == 0)
        snprintf(x->reason, sizeof x->reason,
                 "the cluster has enough spare capacity to tolerate the failure of %" PRId64
                 " host%s",
                 k, k == 1 ? "" : "s");
    for (bool better = missing > 0; better && missing > 0;) {
        for (int h = 0; h < in->n_hosts; h++)
            q.near[h] = survive_is_near(q.survive, h);
        better = shift_one(&q, &missing) || shift_two(&q, &missing);
    }
    bring_home(&q, missing == 0);
    if (missing != 0)
        refuse(x, k);
    survive_free(q.survive);
    free(q.near);
}
