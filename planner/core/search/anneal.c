#include "planner/core/search/anneal.h"

#include "planner/core/search/random.h"
#include "planner/core/search/roster.h"

#define RUNS 3
#define STEPS_PER_MOVE 6000 /* in each run, for each move that is allowed */
#define STEPS_PER_VM 150    /* ... but no more than a small fleet needs */
#define STEPS_MAX 100000
#define WARM 0.1 /* temperatures, as shares of the cost */
#define COLD 0.0003
#define HOT_HOSTS 32      /* the most expensive hosts, from which most steps take a VM */
#define REFRESH_EVERY 256 /* steps between updates of these hosts and of the temperature */
#define CHANGES_MAX 4
#define DRAWS_MAX 8 /* random draws for a large VM, or for a host that has room */

struct change {
    int vm, from;
};

struct annealer {
    struct state *s;
    const struct instance *in;
    const struct descend_conf *conf;
    struct roster roster;
    struct random rng;
    int *open, n_open;       /* hosts that take VMs */
    int *sources, n_sources; /* hosts with VMs that may move */
    int hot[HOT_HOSTS], n_hot;
    int *moved, n_moved;                /* VMs that are away */
    struct change changes[CHANGES_MAX]; /* of the current step */
    int n_changes;
    int64_t max_moves, best_cost;
    struct change *best; /* the moves of the best assignment; `from` is their destination */
    int n_best;
};

static int pick(struct annealer *x, int n)
{
    return (int)random_below(&x->rng, (uint32_t)n);
}

/* The next VM of the group, or -1 after the last one. A VM without partners is a group of one. */
static int next_of_group(const struct instance *in, int first, int vm)
{
    return in->partner != NULL && in->partner[vm] != first ? in->partner[vm] : -1;
}

static bool may_move(const struct instance *in, int vm)
{
    for (int v = vm; v >= 0; v = next_of_group(in, vm, v))
        if (in->initial[v] < 0 || (in->fixed != NULL && in->fixed[v]))
            return false;
    return in->partner != NULL || in->joined == NULL || !in->joined[vm];
}

static int64_t cost(const struct annealer *x)
{
    return x->s->cost + x->conf->min_gain * x->n_moved;
}

static void move_one(struct annealer *x, int vm, int host)
{
    int home = x->in->initial[vm];
    if (x->s->at[vm] == host)
        return;
    if (x->s->at[vm] == home)
        x->moved[x->n_moved++] = vm;
    for (int i = 0; host == home && i < x->n_moved; i++)
        if (x->moved[i] == vm)
            x->moved[i] = x->moved[--x->n_moved];
    roster_move(&x->roster, vm, host);
}

static void move(struct annealer *x, int vm, int host)
{
    for (int v = vm; v >= 0; v = next_of_group(x->in, vm, v))
        move_one(x, v, host);
}

/* ---- one step ---- */

static void change(struct annealer *x, int vm, int host)
{
    x->changes[x->n_changes++] = (struct change){vm, x->s->at[vm]};
    move(x, vm, host);
}

/* A random VM of the host that may move, or -1. */
static int pick_vm(struct annealer *x, int host)
{
    if (x->s->n_on[host] == 0)
        return -1;
    int vm = x->roster.first[host];
    for (int skip = pick(x, x->s->n_on[host]); skip > 0; skip--)
        vm = x->roster.next[vm];
    return may_move(x->in, vm) ? vm : -1;
}

/* Of a few random VMs of the host, the one that needs most of the resource; or -1. Most VMs are
 * small, and moving them changes little. */
static int pick_large_vm(struct annealer *x, int host, int resource)
{
    int best = -1;
    for (int n = 1 + pick(x, DRAWS_MAX); n > 0; n--) {
        int vm = pick_vm(x, host);
        if (vm >= 0 &&
            (best < 0 || inst_demand(x->in, vm)[resource] > inst_demand(x->in, best)[resource]))
            best = vm;
    }
    return best;
}

/* The cheaper of two random hosts, preferring one that has room; never the VM's present host. */
static int pick_destination(struct annealer *x, int vm)
{
    int a = x->open[pick(x, x->n_open)], b = x->open[pick(x, x->n_open)];
    bool fits_a = state_has_room(x->s, vm, a, NULL), fits_b = state_has_room(x->s, vm, b, NULL);
    for (int n = pick(x, DRAWS_MAX); n > 0 && !fits_a && !fits_b; n--) {
        a = x->open[pick(x, x->n_open)];
        fits_a = state_has_room(x->s, vm, a, NULL);
    }
    bool first = fits_a != fits_b ? fits_a : x->s->host_cost[a] <= x->s->host_cost[b];
    int host = first || pick(x, 4) == 0 ? a : b;
    return host != x->s->at[vm] ? host : -1;
}

/* The VM that makes room on a host: often one that the plan has put there, else a large one. */
static int pick_displaced(struct annealer *x, int host, int lacking)
{
    for (int i = 0, n = pick(x, 2) * x->n_moved; i < n; i++)
        if (x->s->at[x->moved[i]] == host)
            return x->moved[i];
    return pick_large_vm(x, host, lacking);
}

static int pick_mover(struct annealer *x)
{
    int kind = pick(x, 8);
    if (kind < 2 && x->n_moved > 0)
        return x->moved[pick(x, x->n_moved)];
    if (kind < 3)
        return pick_vm(x, x->sources[pick(x, x->n_sources)]);
    return pick_large_vm(x, x->hot[pick(x, 1 + pick(x, x->n_hot))],
                         x->in->curves[pick(x, x->in->n_curves)].resource);
}

/* Take back a move other than the step's own, often one that left the same host. */
static void take_back(struct annealer *x, int source)
{
    int first = pick(x, x->n_moved), vm = x->moved[first];
    for (int i = 0, n = pick(x, 2) * x->n_moved; i < n; i++) {
        int other = x->moved[(first + i) % x->n_moved];
        if (x->in->initial[other] == source && other != x->changes[0].vm) {
            vm = other;
            break;
        }
    }
    change(x, vm, x->in->initial[vm]);
}

/* Returns false if the step is not worth judging. */
static bool propose(struct annealer *x)
{
    if (x->n_moved > 0 && pick(x, 16) == 0) {
        int vm = x->moved[pick(x, x->n_moved)];
        change(x, vm, x->in->initial[vm]);
        return true;
    }
    int vm = pick_mover(x), to = vm >= 0 ? pick_destination(x, vm) : -1;
    if (to < 0)
        return false;
    int from = x->s->at[vm], lacking;
    bool fits = state_has_room(x->s, vm, to, &lacking);
    if (!fits || pick(x, 4) == 0) {
        int other = fits ? pick_vm(x, to) : pick_displaced(x, to, lacking);
        int aside = other < 0 ? -1 : pick(x, 2) == 0 ? from : pick_destination(x, other);
        if (aside < 0)
            return false;
        change(x, vm, to);
        change(x, other, aside);
    } else {
        change(x, vm, to);
    }
    while (x->n_changes < CHANGES_MAX && x->n_moved > 1 &&
           (x->n_moved > x->max_moves || pick(x, 8) == 0))
        take_back(x, from);
    return x->n_moved <= x->max_moves;
}

/* A host may stay above a capacity only if it has received no VM. */
static bool host_is_valid(const struct annealer *x, int host)
{
    if (state_host_fits(x->s, host))
        return true;
    for (int v = x->roster.first[host]; v >= 0; v = x->roster.next[v])
        if (x->in->initial[v] != host)
            return false;
    return true;
}

static bool is_valid(const struct annealer *x)
{
    const struct instance *in = x->in;
    if (!state_rules_hold(x->s))
        return false;
    for (int i = 0; i < x->n_changes; i++)
        if (!host_is_valid(x, x->s->at[x->changes[i].vm]))
            return false;
    for (int i = 0; i < x->n_changes; i++) {
        int vm = x->changes[i].vm, host = x->s->at[vm];
        for (int v = vm; v >= 0 && host != in->initial[vm]; v = next_of_group(in, vm, v))
            if ((in->closed != NULL && in->closed[host]) ||
                (in->allowed != NULL && !in->allowed(in->allowed_ctx, v, host)))
                return false;
    }
    return true;
}

/* Can the moves be made one after another, without a stop on a third host? They are undone and made
 * again, each as soon as its destination has room. The sequencer checks the rules of joined VMs. */
static bool has_order(struct annealer *x)
{
    struct state *s = x->s;
    struct change *list = x->best + x->n_best; /* the spare half of the array */
    int n = x->n_moved;
    for (int i = 0; i < n; i++) {
        list[i] = (struct change){x->moved[i], s->at[x->moved[i]]};
        state_move(s, x->moved[i], x->in->initial[x->moved[i]]);
    }
    for (int before = -1; before != n;) {
        before = n;
        for (int i = n - 1; i >= 0; i--)
            if (state_has_room(s, list[i].vm, list[i].from, NULL) &&
                ((x->in->joined != NULL && x->in->joined[list[i].vm]) ||
                 state_broken_rule(s, list[i].vm, list[i].from) < 0)) {
                state_move(s, list[i].vm, list[i].from);
                list[i] = list[--n];
            }
    }
    for (int i = 0; i < n; i++)
        state_move(s, list[i].vm, list[i].from);
    return n == 0;
}

static void step(struct annealer *x, double temperature)
{
    int64_t before = cost(x);
    double slack = temperature * (double)MAX(before, (int64_t)0) * pick(x, 1024) / 1024;
    x->n_changes = 0;
    x->s->evaluations++;
    if (!propose(x) || (double)(cost(x) - before) > slack || !is_valid(x) || !has_order(x)) {
        for (int i = x->n_changes - 1; i >= 0; i--)
            move(x, x->changes[i].vm, x->changes[i].from);
        return;
    }
    if (cost(x) >= x->best_cost)
        return;
    x->best_cost = cost(x);
    x->n_best = x->n_moved;
    for (int i = 0; i < x->n_moved; i++)
        x->best[i] = (struct change){x->moved[i], x->s->at[x->moved[i]]};
}

/* ---- the whole ---- */

static void find_hot(struct annealer *x)
{
    x->n_hot = 0;
    for (int i = 0; i < x->n_sources; i++) {
        int host = x->sources[i], at = x->n_hot < HOT_HOSTS ? x->n_hot++ : HOT_HOSTS;
        for (; at > 0 && x->s->host_cost[host] > x->s->host_cost[x->hot[at - 1]]; at--)
            if (at < HOT_HOSTS)
                x->hot[at] = x->hot[at - 1];
        if (at < HOT_HOSTS)
            x->hot[at] = host;
    }
}

static void go_home(struct annealer *x)
{
    while (x->n_moved > 0)
        move(x, x->moved[0], x->in->initial[x->moved[0]]);
}

static void go_to_best(struct annealer *x)
{
    go_home(x);
    for (int i = 0; i < x->n_best; i++)
        move(x, x->best[i].vm, x->best[i].from);
}

static bool run(struct annealer *x, int64_t steps, double warm, double cold)
{
    double temperature = 0;
    for (int64_t i = 0; i < steps; i++) {
        if (i % REFRESH_EVERY == 0) {
            if (x->conf->stop != NULL && x->conf->stop(x->conf->stop_ctx))
                return false;
            find_hot(x);
            temperature =
                warm > 0 ? warm * random_power(cold / warm, (double)i / (double)steps) : 0;
        }
        step(x, temperature);
    }
    return true;
}

/* Returns how many VMs may move. */
static int find_hosts(struct annealer *x)
{
    int n = 0;
    for (int h = 0; h < x->in->n_hosts; h++) {
        int before = n;
        for (int v = x->roster.first[h]; v >= 0; v = x->roster.next[v])
            n += may_move(x->in, v);
        if (n > before)
            x->sources[x->n_sources++] = h;
        if (x->in->closed == NULL || !x->in->closed[h])
            x->open[x->n_open++] = h;
    }
    return n;
}

bool anneal_few_moves(struct state *s, const struct descend_conf *conf)
{
    size_t hosts = (size_t)s->in->n_hosts + 1, vms = (size_t)s->in->n_vms + 1;
    _cleanup_(freep) int *open = xcalloc(hosts, sizeof *open),
                         *sources = xcalloc(hosts, sizeof *sources),
                         *moved = xcalloc(vms, sizeof *moved);
    _cleanup_(freep) struct change *best = xcalloc(2 * vms, sizeof *best);
    struct annealer x = {.s = s,
                         .in = s->in,
                         .conf = conf,
                         .open = open,
                         .sources = sources,
                         .moved = moved,
                         .best = best,
                         .best_cost = s->cost};
    roster_init(&x.roster, s);
    random_seed(&x.rng, conf->seed);
    int64_t movable = find_hosts(&x);
    x.max_moves = conf->max_moves > 0 ? MIN(conf->max_moves, movable) : movable;
    int64_t steps = MIN(MIN(x.max_moves * STEPS_PER_MOVE, movable * STEPS_PER_VM),
                        MIN((int64_t)STEPS_MAX, conf->effort / (RUNS + 1)));
    bool whole = true;
    for (int i = 0; i < RUNS && whole && x.n_open > 0; i++) {
        go_home(&x);
        whole = run(&x, steps, WARM, COLD);
    }
    go_to_best(&x);
    if (whole && x.n_open > 0)
        whole = run(&x, steps / 2, 0, 0);
    go_to_best(&x);
    roster_done(&x.roster);
    return whole;
}
