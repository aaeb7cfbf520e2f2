#include "planner/core/search/descend.h"

#include <string.h>

#include "planner/core/search/random.h"
#include "planner/core/search/roster.h"
#include "proto/base/util.h"

/* Up to here every pair is looked at in each round; beyond it the hosts most in need of losing and
 * best at taking, this many of each. */
#define PAIRS_MAX 200000
#define SOURCES 16
#define DESTINATIONS 24
/* How long the moves made are exchanged for better ones, in evaluations for each. */
#define POLISH_EACH 400
/* In a fleet of more hosts, the effort runs out long before the moves do. A round then reuses the
 * evaluations of the pairs of hosts that the previous move did not change. */
#define REUSE_ABOVE_HOSTS 1000

/* The cheapest move from one host to another, without regard to hard rules and filters. Moves
 * between other hosts change its delta only slightly. */
struct host_pair {
    int from, to;
    int64_t delta;
};

struct descent {
    struct state *s;
    const struct instance *in;
    const struct descend_conf *conf;
    int64_t end; /* evaluations */
    bool stopped;
    struct roster roster;
    double *pressure; /* [host] */
    int *sources, n_sources, *destinations, n_destinations;
    struct host_pair pairs[SOURCES * DESTINATIONS]; /* of the previous round */
    int n_pairs;
    struct random rng;
};

static bool is_over(struct descent *x)
{
    if (!x->stopped && x->conf->stop != NULL && x->conf->stop(x->conf->stop_ctx))
        x->stopped = true;
    return x->stopped || x->s->evaluations >= x->end;
}

static bool may_move(const struct instance *in, int vm)
{
    return in->initial[vm] >= 0 && (in->fixed == NULL || !in->fixed[vm]) &&
           (in->joined == NULL || !in->joined[vm]);
}

/* ---- which hosts to look at ---- */

/* The slope of the objective in the host's use: how much it presses to lose something. */
static void find_pressure(struct descent *x)
{
    const struct state *s = x->s;
    const struct instance *in = x->in;
    for (int h = 0; h < in->n_hosts; h++) {
        x->pressure[h] = (double)s->host_cost[h];
        for (int i = 0; i < in->n_even; i++) {
            const struct inst_even *e = &in->even[i];
            if (e->base[h] <= 0 || s->even[i].deviation <= 0)
                continue;
            double use = (double)state_use(s, h)[e->resource];
            x->pressure[h] += use / (double)e->base[h] * (double)e->weight /
                              (s->even[i].deviation * s->even[i].n);
        }
    }
}

/* Keep the `most` hosts of highest sign * pressure in list, best first. */
static void offer(struct descent *x, int *list, int *n, int most, int host, int sign)
{
    int at = *n < most ? (*n)++ : most;
    while (at > 0 && sign * x->pressure[host] > sign * x->pressure[list[at - 1]]) {
        if (at < most)
            list[at] = list[at - 1];
        at--;
    }
    if (at < most)
        list[at] = host;
}

static bool looks_at_all(const struct instance *in, int n_movable)
{
    return (int64_t)n_movable * in->n_hosts <= PAIRS_MAX;
}

static void choose_hosts(struct descent *x, int n_movable)
{
    const struct instance *in = x->in;
    bool all = looks_at_all(in, n_movable);
    x->n_sources = x->n_destinations = 0;
    if (!all)
        find_pressure(x);
    for (int h = 0; h < in->n_hosts; h++) {
        bool open = in->closed == NULL || !in->closed[h];
        if (all) {
            x->sources[x->n_sources++] = h;
            if (open)
                x->destinations[x->n_destinations++] = h;
            continue;
        }
        if (x->s->n_on[h] > 0)
            offer(x, x->sources, &x->n_sources, SOURCES, h, 1);
        if (open)
            offer(x, x->destinations, &x->n_destinations, DESTINATIONS, h, -1);
    }
}

/* ---- one round ---- */

struct candidate {
    int vm, to;
    int64_t delta;
};

static bool same_demand(const struct instance *in, int v, int w)
{
    size_t size = (size_t)in->n_resources * sizeof *in->demand;
    return memcmp(inst_demand(in, v), inst_demand(in, w), size) == 0;
}

/* With no rules and no pairs to tell them apart, one of a kind stands for all on its host. */
static bool has_twin_before(const struct descent *x, int vm, int first)
{
    const struct instance *in = x->in;
    if (in->allowed != NULL || in->pair_cost != NULL || in->n_rules > 0 || in->move_cost != NULL ||
        in->distance != NULL || in->service != NULL)
        return false;
    for (int v = first; v != vm; v = x->roster.next[v])
        if (may_move(in, v) && same_demand(in, v, vm))
            return true;
    return false;
}

static void try_move(struct descent *x, int vm, int to, struct candidate *best)
{
    if (to == x->s->at[vm] || !state_has_room(x->s, vm, to, NULL))
        return;
    int64_t delta = state_cost_delta(x->s, vm, to);
    if (delta >= best->delta && !x->s->has_soft)
        return;
    delta = state_delta(x->s, vm, to);
    if (delta < best->delta)
        *best = (struct candidate){vm, to, delta};
}

static struct candidate best_move(struct descent *x, int n_movable)
{
    struct candidate best = {.vm = -1, .delta = 0};
    choose_hosts(x, n_movable);
    for (int i = 0; i < x->n_sources; i++) {
        int first = x->roster.first[x->sources[i]];
        for (int vm = first; vm >= 0; vm = x->roster.next[vm])
            if (may_move(x->in, vm) && !has_twin_before(x, vm, first))
                for (int k = 0; k < x->n_destinations; k++)
                    try_move(x, vm, x->destinations[k], &best);
    }
    return best;
}

/* ---- one round in a very large fleet ---- */

static struct host_pair find_pair(struct descent *x, int from, int to)
{
    struct host_pair pair = {from, to, 0};
    for (int i = 0; i < x->n_pairs; i++)
        if (x->pairs[i].from == from && x->pairs[i].to == to)
            return x->pairs[i];
    for (int vm = x->roster.first[from]; vm >= 0 && from != to; vm = x->roster.next[vm])
        if (may_move(x->in, vm) && state_has_room(x->s, vm, to, NULL)) {
            int64_t soft = x->s->has_soft ? state_soft_delta(x->s, vm, to) : 0;
            int64_t delta = state_cost_delta(x->s, vm, to) + soft;
            pair.delta = MIN(pair.delta, delta);
        }
    return pair;
}

static void forget_pairs(struct descent *x, int host)
{
    for (int i = x->n_pairs - 1; i >= 0; i--)
        if (x->pairs[i].from == host || x->pairs[i].to == host)
            x->pairs[i] = x->pairs[--x->n_pairs];
}

/* Evaluates again only the pairs of hosts that promise a better move than the best so far. */
static struct candidate best_move_by_pairs(struct descent *x, int n_movable)
{
    struct host_pair pairs[SOURCES * DESTINATIONS];
    struct candidate best = {.vm = -1, .delta = 0};
    int n = 0;
    choose_hosts(x, n_movable);
    x->s->evaluations += x->in->n_hosts; /* choosing them now takes most of the time */
    for (int i = 0; i < x->n_sources; i++)
        for (int k = 0; k < x->n_destinations; k++)
            pairs[n++] = find_pair(x, x->sources[i], x->destinations[k]);
    memcpy(x->pairs, pairs, (size_t)n * sizeof *pairs);
    x->n_pairs = n;
    while (n > 0) {
        struct host_pair *top = pairs;
        for (int i = 1; i < n; i++)
            top = pairs[i].delta < top->delta ? &pairs[i] : top;
        if (top->delta >= best.delta)
            break;
        for (int vm = x->roster.first[top->from]; vm >= 0; vm = x->roster.next[vm])
            if (may_move(x->in, vm))
                try_move(x, vm, top->to, &best);
        *top = pairs[--n];
    }
    if (best.vm >= 0) {
        forget_pairs(x, x->s->at[best.vm]);
        forget_pairs(x, best.to);
    }
    return best;
}

/* ---- all rounds ---- */

static bool worth_it(const struct descent *x, int64_t delta)
{
    const struct descend_conf *c = x->conf;
    bool asked = c->min_gain > 0 && (c->min_gain_below == 0 || x->s->cost < c->min_gain_below);
    return delta < 0 && (!asked || -delta >= c->min_gain);
}

static void steepest(struct descent *x, int n_movable)
{
    bool reuses = x->in->n_hosts > REUSE_ABOVE_HOSTS && !looks_at_all(x->in, n_movable);
    while (!is_over(x)) {
        struct candidate best = reuses ? best_move_by_pairs(x, n_movable) : best_move(x, n_movable);
        if (reuses && !worth_it(x, best.delta)) { /* only current values may end the descent */
            x->n_pairs = 0;
            best = best_move(x, n_movable);
        }
        if (best.vm < 0 || !worth_it(x, best.delta))
            break;
        bool is_new = x->s->at[best.vm] == x->in->initial[best.vm];
        if (is_new && x->conf->max_moves > 0 && x->s->n_moved >= x->conf->max_moves)
            break;
        roster_move(&x->roster, best.vm, best.to);
        if (x->conf->moved != NULL)
            x->conf->moved(x->conf->moved_ctx, best.vm, best.to);
    }
    if (x->conf->moved != NULL)
        x->conf->moved(x->conf->moved_ctx, -1, -1);
}

/* ---- the same number of moves, put to better use ---- */

static int list_moved(const struct descent *x, int *moved)
{
    int n = 0;
    for (int v = 0; v < x->in->n_vms; v++)
        if (x->in->initial[v] >= 0 && x->s->at[v] != x->in->initial[v])
            moved[n++] = v;
    return n;
}

/* v's move is replaced by one of u to the same or another host. */
static bool try_exchange(struct descent *x, int v, int u, int to)
{
    struct state *s = x->s;
    int was = s->at[v], home = x->in->initial[v], from = s->at[u];
    if (u == v || from == to || !state_has_room(s, v, home, NULL) ||
        state_broken_rule(s, v, home) >= 0)
        return false;
    int64_t before = s->cost;
    state_move(s, v, home);
    int64_t delta = state_delta(s, u, to);
    if (delta != STATE_INFEASIBLE && s->cost + delta < before) {
        state_move(s, u, to);
        if (s->cost < before && state_rules_hold(s)) {
            roster_relink(&x->roster, v, was, home);
            roster_relink(&x->roster, u, from, to);
            return true;
        }
        state_move(s, u, from);
    }
    state_move(s, v, was);
    return false;
}

static bool try_retarget(struct descent *x, int v, int to)
{
    if (x->s->at[v] == to)
        return false;
    int64_t delta = state_delta(x->s, v, to);
    if (delta == STATE_INFEASIBLE || delta >= 0)
        return false;
    roster_move(&x->roster, v, to);
    return true;
}

static bool try_cross(struct descent *x, int v, int w)
{
    struct state *s = x->s;
    int a = s->at[v], b = s->at[w];
    if (a == b || !state_swap_fits(s, v, w) || state_swap_delta(s, v, w) >= 0)
        return false;
    const struct instance *in = x->in;
    const int pair[2][2] = {{v, b}, {w, a}};
    for (int k = 0; k < 2; k++)
        if (in->allowed != NULL && pair[k][1] != in->initial[pair[k][0]] &&
            !in->allowed(in->allowed_ctx, pair[k][0], pair[k][1]))
            return false;
    int64_t before = s->cost;
    roster_move(&x->roster, v, b);
    roster_move(&x->roster, w, a);
    if (state_rules_hold(s) && s->cost < before)
        return true;
    roster_move(&x->roster, w, b);
    roster_move(&x->roster, v, a);
    return false;
}

static void polish(struct descent *x)
{
    const struct instance *in = x->in;
    _cleanup_(freep) int *moved = xcalloc((size_t)in->n_vms + 1, sizeof *moved);
    int n = list_moved(x, moved);
    int64_t end = MIN(x->end, x->s->evaluations + (int64_t)POLISH_EACH * n);
    for (int64_t tries = 0; n > 1 && x->n_destinations > 0; tries++) {
        if (x->s->evaluations >= end || tries > (int64_t)4 * POLISH_EACH * n ||
            (tries % 256 == 0 && is_over(x)))
            break;
        int v = moved[random_below(&x->rng, (uint32_t)n)];
        int to = x->destinations[random_below(&x->rng, (uint32_t)x->n_destinations)];
        bool changed = false;
        switch (random_below(&x->rng, 4)) {
        case 0:
            changed = try_retarget(x, v, to);
            break;
        case 1:
            changed = try_cross(x, v, moved[random_below(&x->rng, (uint32_t)n)]);
            break;
        default: {
            int u = (int)random_below(&x->rng, (uint32_t)in->n_vms);
            if (random_below(&x->rng, 2) == 0)
                to = x->s->at[v];
            changed = may_move(in, u) && x->s->at[u] == in->initial[u] && try_exchange(x, v, u, to);
            break;
        }
        }
        if (changed)
            n = list_moved(x, moved);
    }
}

/* Moves that later ones made needless: back home where that costs nothing, or less than a move must
 * gain and no more than the exchange of moves has saved since the cost was `limit`. */
static void take_back(struct descent *x, int64_t limit)
{
    const struct instance *in = x->in;
    for (int v = 0; v < in->n_vms; v++) {
        int home = in->initial[v];
        if (home < 0 || x->s->at[v] == home)
            continue;
        int64_t delta = state_has_room(x->s, v, home, NULL) && state_broken_rule(x->s, v, home) < 0
                            ? state_cost_delta(x->s, v, home) + state_soft_delta(x->s, v, home)
                            : STATE_INFEASIBLE;
        if (delta <= 0 || (delta < x->conf->min_gain && delta <= limit - x->s->cost))
            roster_move(&x->roster, v, home);
    }
}

bool planner_descend(struct state *s, const struct descend_conf *conf)
{
    const struct instance *in = s->in;
    struct descent x = {.s = s, .in = in, .conf = conf, .end = s->evaluations + conf->effort};
    size_t hosts = (size_t)in->n_hosts + 1;
    roster_init(&x.roster, s);
    x.pressure = xcalloc(hosts, sizeof *x.pressure);
    x.sources = xcalloc(hosts, sizeof *x.sources);
    x.destinations = xcalloc(hosts, sizeof *x.destinations);
    random_seed(&x.rng, conf->seed);
    int n_movable = 0;
    for (int v = 0; v < in->n_vms; v++)
        n_movable += may_move(in, v);
    steepest(&x, n_movable);
    int64_t limit = s->cost;
    polish(&x);
    take_back(&x, limit);
    roster_done(&x.roster);
    free(x.pressure);
    free(x.sources);
    free(x.destinations);
    return !x.stopped;
}
