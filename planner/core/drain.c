/* drain.c - every VM leaves the sources. The VMs that are hardest to place go first, each to its
 * best host. If a VM fits nowhere, other VMs move to make room for it. */
#include <string.h>

#include "planner/core/constraints/lower_classes.h"
#include "planner/core/constraints/survive.h"
#include "planner/core/repair_room.h"
#include "planner/core/room.h"
#include "proto/base/util.h"

/* Hosts that room_make() may examine, for one VM and for the whole drain. */
#define ROOM_EACH 20000
#define ROOM_ALL 400000
/* In a large fleet, make_way() looks for a new host for at most this many VMs, for each VM that
 * fits nowhere. Each such search examines all hosts. */
#define MAKE_WAY_TRIES 16
#define CHAINS_ALL 20000 /* hosts that repair_room_admit() may examine for the whole drain */

struct waiting {
    int vm, hosts;
    int64_t size, tier, cost; /* cost: the policy's own, of moving it */
};

static int by_difficulty(const void *a, const void *b)
{
    const struct waiting *x = a, *y = b;
    if (x->hosts != y->hosts)
        return x->hosts - y->hosts;
    if (x->size != y->size)
        return x->size > y->size ? -1 : 1;
    return x->vm - y->vm;
}

/* Returns the first open host from `host` on, or the number of hosts. A room that is being
 * evacuated is a long series of closed hosts. */
static int next_open_host(const struct instance *in, int host)
{
    const bool *open = memchr(in->closed + host, false, (size_t)(in->n_hosts - host));
    return open != NULL ? (int)(open - in->closed) : in->n_hosts;
}

/* Hosts that could ever take it, up to `most`: the fewer, the earlier it is placed. */
static int count_hosts(const struct solve *x, int vm, int most)
{
    const struct instance *in = x->s->in;
    int n = 0;
    x->l->verdicts->deferred = in->n_hosts > most; /* asking the policy would cost too much */
    for (int h = next_open_host(in, 0); h < in->n_hosts && n < most; h = next_open_host(in, h + 1))
        n += in->allowed(in->allowed_ctx, vm, h);
    x->l->verdicts->deferred = false;
    return n;
}

static int64_t block_demand(const struct solve *x, int vm, int resource)
{
    int n;
    const int *vms = solve_block(x->l, vm, &n);
    int64_t sum = 0;
    for (int i = 0; i < n; i++)
        sum += inst_demand(&x->l->in, vms[i])[resource];
    return sum;
}

/* Returns false if the rule keeps vm off the host wherever w's block goes. */
static bool departure_may_lift_rule(const struct solve *x, int rule, int vm, int w, int host)
{
    const struct state *s = x->s;
    const struct inst_rule *r = &s->in->rules[rule];
    int n;
    const int *leaving = solve_block(x->l, w, &n);
    for (int i = 0; i < n; i++)
        if (state_rule_covers(s, rule, leaving[i]))
            return true;
    if (r->kind != INST_ALONE)
        return false;
    int64_t tolerated = s->violations_before[rule] - s->violations[rule];
    int64_t members = state_count(s, r->set, host);
    if (members > 0) /* vm would replace w as a VM that violates the rule */
        return !state_rule_covers(s, rule, vm);
    return s->n_on[host] - n <= tolerated;
}

/* Returns false if vm's block could not enter the host even after w's block has left. */
static bool departure_may_help(const struct solve *x, int vm, int w, int host)
{
    for (int r = 0; r < x->s->in->n_resources; r++) {
        int64_t needed = block_demand(x, vm, r), room = state_room(x->s, host, r);
        if (needed > 0 && needed > room && needed > room + block_demand(x, w, r))
            return false;
    }
    int n;
    const int *vms = solve_block(x->l, vm, &n);
    int rule = n == 1 ? state_broken_rule(x->s, vm, host) : state_broken_during(x->s, vms, n, host);
    return rule < 0 || departure_may_lift_rule(x, rule, vm, w, host);
}

/* One block out of another's way: w leaves `host` for its own best host, so that vm can come. */
static bool make_way(struct solve *x, int vm, int host, int *tries)
{
    const struct instance *in = x->s->in;
    const struct model_host *h = &x->l->m->hosts[host];
    for (int i = 0; i<h->n_vms && * tries> 0; i++) {
        int w = h->vms[i];
        if (x->s->at[w] != host || in->fixed[w] || x->l->block[w] != w ||
            !departure_may_help(x, vm, w, host) || solve_out_of_effort(x))
            continue;
        (*tries)--;
        int to = solve_best_host(x, w);
        if (to == MODEL_NONE)
            continue;
        solve_move_block(x, w, to);
        if (solve_may_move(x, vm) && solve_block_delta(x, vm, host) != STATE_INFEASIBLE) {
            solve_move_block(x, vm, host);
            return true;
        }
        solve_move_block(x, w, host);
    }
    return false;
}

static bool squeeze_in(struct solve *x, int vm)
{
    const struct instance *in = x->s->in;
    int tries = in->n_hosts > LOWER_LARGE_FLEET_HOSTS ? MAKE_WAY_TRIES : INT32_MAX;
    for (int h = 0; h < in->n_hosts && tries > 0 && !solve_out_of_effort(x); h++)
        if (!in->closed[h] && h != in->initial[vm] && in->allowed(in->allowed_ctx, vm, h) &&
            make_way(x, vm, h, &tries))
            return true;
    return false;
}

static int by_precedence(const void *a, const void *b)
{
    const struct waiting *x = a, *y = b;
    if (x->tier != y->tier)
        return x->tier > y->tier ? -1 : 1;
    return x->cost != y->cost ? (x->cost < y->cost ? -1 : 1) : by_difficulty(a, b);
}

/* Would each find a host, in this order? Nothing stays moved. */
static bool all_would_go(struct solve *x, const struct waiting *list, int n)
{
    int gone = 0;
    for (int to; gone < n && solve_may_move(x, list[gone].vm) &&
                 (to = solve_best_host(x, list[gone].vm)) != MODEL_NONE;
         gone++)
        solve_move_block(x, list[gone].vm, to);
    for (int i = gone - 1; i >= 0; i--)
        solve_move_block(x, list[i].vm, x->l->in.initial[list[i].vm]);
    return gone == n;
}

/* Is there an open host that has what it needs, room apart? */
static bool suits_a_host(const struct solve *x, int vm)
{
    const struct instance *in = &x->l->in;
    for (int h = next_open_host(in, 0); h < in->n_hosts; h = next_open_host(in, h + 1))
        if (h != x->s->at[vm] && lower_class_check_compatibility(x->l, vm, h) == FIT_OK)
            return true;
    return false;
}

static bool differ_in_precedence(const struct waiting *list, int n)
{
    for (int i = 1; i < n; i++)
        if (list[i].tier != list[0].tier || list[i].cost != list[0].cost)
            return true;
    return false;
}

/* tight: fill hosts one by one, which preserves large gaps. Returns how many blocks stay. */
static int place_all(struct solve *x, const struct waiting *list, int n, bool tight)
{
    const struct instance *in = x->s->in;
    _cleanup_(freep) bool *takes = xcalloc((size_t)in->n_hosts + 1, sizeof *takes);
    int64_t budget = ROOM_ALL, chain_budget = CHAINS_ALL;
    int left = 0;
    for (int h = 0; h < in->n_hosts; h++)
        takes[h] = !in->closed[h];
    for (int i = 0; i < x->p->n_sources; i++)
        takes[x->p->sources[i]] = false;
    for (int i = 0; i < n; i++) {
        int vm = list[i].vm;
        if (!solve_may_move(x, vm))
            continue;
        int to = tight ? solve_tightest_host(x, vm) : solve_best_host(x, vm);
        if (to != MODEL_NONE)
            solve_move_block(x, vm, to);
        else
            room_make(x, takes, vm, ROOM_EACH, &budget);
    }
    for (int i = 0; i < n; i++) {
        int vm = list[i].vm;
        if (x->s->at[vm] != in->initial[vm])
            continue;
        if (solve_may_move(x, vm) && !squeeze_in(x, vm))
            repair_room_admit(x, vm, &chain_budget);
        left += x->s->at[vm] == in->initial[vm];
    }
    return left;
}

static bool keeps_n_plus(struct survive *survive)
{
    return survive == NULL || survive_step(survive);
}

/* The open host with the most free memory, or MODEL_NONE. */
static int roomiest_host(const struct solve *x)
{
    const struct instance *in = x->s->in;
    int best = MODEL_NONE;
    int64_t most = 0;
    for (int h = 0; h < in->n_hosts; h++) {
        size_t at = (size_t)h * (size_t)in->n_resources + LOWER_MEMORY;
        if (!in->closed[h] && in->capacity[at] - x->s->use[at] > most) {
            most = in->capacity[at] - x->s->use[at];
            best = h;
        }
    }
    return best;
}

/* Pack tightly from the start, and leave the `spared` largest gaps untouched. */
static int place_around_gaps(struct solve *x, const struct waiting *list, int n, int64_t spared)
{
    bool *closed = x->l->in.closed;
    size_t size = (size_t)x->s->in->n_hosts * sizeof *closed;
    _cleanup_(freep) bool *before = xmemdup(closed, size);
    state_assign(x->s, x->s->in->initial);
    for (int h; spared > 0 && (h = roomiest_host(x)) != MODEL_NONE; spared--)
        closed[h] = true;
    int left = place_all(x, list, n, true);
    memcpy(closed, before, size);
    return left;
}

/* Spreading fills the gaps that the VMs of a failed host would need. Packing tightly may not.
 * If a large VM still takes such a gap, room is made for that VM elsewhere. */
static void place_within_n_plus(struct solve *x, const struct waiting *list, int n)
{
    struct survive *survive =
        x->n_plus > 0 && n > 0 ? survive_new(x->l, x->s, (int)x->n_plus) : NULL;
    int left = place_all(x, list, n, false);
    bool kept = keeps_n_plus(survive);
    _cleanup_(freep) int *spread =
        kept ? NULL : xmemdup(x->s->at, (size_t)x->s->in->n_vms * sizeof *spread);
    for (int64_t spared = 0; !kept && spared <= x->n_plus; spared++)
        kept = place_around_gaps(x, list, n, spared) <= left && keeps_n_plus(survive);
    if (!kept)
        state_assign(x->s, spread);
    survive_free(survive);
}

static void explain_if_left(struct solve *x, int vm)
{
    if (x->s->at[vm] != x->s->in->initial[vm])
        return;
    if (!solve_may_move(x, vm) && suits_a_host(x, vm))
        solve_refuse_limit(x, vm);
    else
        solve_explain_vm(x, vm);
}

/* The search moves a block through its root, but each VM that stays needs its own refusal. */
static void explain_followers(struct solve *x)
{
    for (int i = 0; i < x->p->n_sources; i++) {
        const struct model_host *h = &x->l->m->hosts[x->p->sources[i]];
        for (int k = 0; k < h->n_vms; k++) {
            int vm = h->vms[k];
            if (x->l->block[vm] != vm && x->l->movable[vm] == FIT_OK)
                explain_if_left(x, vm);
        }
    }
}

static void drain(struct solve *x, struct waiting *list, int n)
{
    qsort(list, (size_t)n, sizeof *list, by_difficulty);
    if (differ_in_precedence(list, n) && !all_would_go(x, list, n))
        qsort(list, (size_t)n, sizeof *list, by_precedence);
    place_within_n_plus(x, list, n);
    for (int i = 0; i < n; i++)
        explain_if_left(x, list[i].vm);
    explain_followers(x);
}

void solve_drain(struct solve *x)
{
    const struct model *m = x->l->m;
    _cleanup_(freep) struct waiting *list = xcalloc((size_t)m->n_vms + 1, sizeof *list);
    int n = 0;
    for (int i = 0; i < x->p->n_sources; i++) {
        const struct model_host *h = &m->hosts[x->p->sources[i]];
        for (int k = 0; k < h->n_vms; k++) {
            int vm = h->vms[k];
            if (x->l->in.initial[vm] < 0)
                continue;
            if (x->l->movable[vm] != FIT_OK)
                solve_explain_vm(x, vm);
            else if (x->l->block[vm] == vm)
                list[n++] =
                    (struct waiting){vm, count_hosts(x, vm, 32), block_demand(x, vm, LOWER_MEMORY),
                                     lower_tier(x->p, vm),
                                     x->p->vm_cost != NULL ? known_or_zero(x->p->vm_cost[vm]) : 0};
        }
    }
    if (n == 0)
        solve_say_none_leaves(x);
    drain(x, list, n);
}
