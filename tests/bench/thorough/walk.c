#include "tests/bench/thorough/walk.h"

#include <math.h>
#include <string.h>

#include "planner/core/search/random.h"
#include "planner/core/search/state_parts.h"
#include "proto/base/util.h"
#include "tests/bench/thorough/bag.h"
#include "tests/bench/thorough/relax.h"
#include "tests/bench/thorough/shelf.h"

/* Shares in percent, by trial on published instances. Of tries: those that begin at a host beyond a
 * bound; of the rest, at a VM that is away; of these, far away. */
#define BEYOND 60
#define AWAY 60
#define FAR 50
/* At a host: tries in which no VM is swapped; that take one of its guests; that prefer large VMs.
 */
#define NONE 20
#define OWN_GUESTS 20
#define LARGE 60
/* Of other hosts: the VM's home; of the rest, near ones. Of tries there: with its guests alone;
 * with VMs of like size. So many VMs are asked. */
#define HOME 25
#define NEAR 70
#define GUESTS 30
#define ALIKE 70
#define WINDOW 16
/* A way is far above this share of a typical one. */
#define FAR_FROM 0.25

/* Until this part of the way what is large settles, and the temperature of ways falls to this
 * share. The rest is for what is small: the toll and the drift of load's prices end, and capacity
 * gets so many times dearer, and drifts so many times faster. */
#define SETTLE_UNTIL 0.75
#define WAY_SETTLED 0.5
#define CAPACITY_LAST 100.0
#define CAPACITY_HASTE 3
#define CAPACITY_MOST 1e9F
/* Prices are set anew after so many evaluations for each host. A short walk sets them sooner, to do
 * it so many times; but hosts need some evaluations to answer, and for those it does with fewer. */
#define PRICES_EACH 1000
#define PRICES_TIMES 2000
#define PRICES_EACH_LEAST 250
#define PRICES_TIMES_LEAST 300

/* At the end: the price of capacity; tries for each overfull host; then, for twice as long, one in
 * so many that fails sends a guest home. */
#define CAPACITY_FORBIDS 1e6
#define END_TRIES 100
#define END_HOME_EACH 4

/* What a try, a look at the rules and a move take, in evaluations. */
#define TRY_COSTS 12
#define RULES_COST 12
#define MOVE_COSTS 40

#define SAMPLES 2000
#define CHANGES_MAX 4096
#define EXPONENTIALS 4096

struct walk {
    const struct ground *g;
    const struct instance *in;
    struct state *s;
    struct relax *relax;
    struct random rng;
    struct shelf *on, *guests; /* [host] VMs there that may move; those of them that are away */
    struct bag away, far;      /* VMs that are not at home; those whose way costs above far_from */
    double far_from;
    int *best; /* assignment */
    int64_t best_cost;
    int *changed, n_changed; /* VMs moved since `best` was taken; -1: too many */
    struct walk_plan plan;
    int64_t done, length; /* evaluations since the beginning, and in all */
    int64_t until_prices; /* evaluations */
    double temperature;
    float exponential[EXPONENTIALS];
};

/* ---- remembering the best ---- */

static void note_change(struct walk *x, int vm)
{
    if (x->n_changed >= 0 && x->n_changed < CHANGES_MAX)
        x->changed[x->n_changed++] = vm;
    else
        x->n_changed = -1;
}

static void keep_if_best(struct walk *x)
{
    const int *overfull;
    if (x->s->cost >= x->best_cost || relax_overfull(x->relax, &overfull) > 0)
        return;
    x->best_cost = x->s->cost;
    if (x->n_changed < 0)
        memcpy(x->best, x->s->at, (size_t)x->in->n_vms * sizeof *x->best);
    for (int i = 0; i < x->n_changed; i++)
        x->best[x->changed[i]] = x->s->at[x->changed[i]];
    x->n_changed = 0;
}

int64_t walk_best_cost(const struct walk *x)
{
    return x->best_cost;
}

const int *walk_best(const struct walk *x)
{
    return x->best;
}

/* ---- VMs by host ---- */

static void list_vm(struct walk *x, int vm, int host)
{
    bool away = host != x->in->initial[vm];
    shelf_add(&x->on[host], vm, x->g->rank[vm]);
    if (away)
        shelf_add(&x->guests[host], vm, x->g->rank[vm]);
    bag_set(&x->away, vm, away);
    bag_set(&x->far, vm, (double)state_away_cost(x->in, vm, host) > x->far_from);
}

static void move(struct walk *x, int vm, int host)
{
    int from = x->s->at[vm];
    if (from == host)
        return;
    x->s->evaluations += MOVE_COSTS;
    relax_move(x->relax, vm, host);
    shelf_remove(&x->on[from], x->g->rank[vm]);
    if (from != x->in->initial[vm])
        shelf_remove(&x->guests[from], x->g->rank[vm]);
    list_vm(x, vm, host);
    note_change(x, vm);
}

void walk_adopt(struct walk *x, const int *at)
{
    for (int i = 0; i < x->g->n_vms; i++)
        move(x, x->g->vms[i], at[x->g->vms[i]]);
    keep_if_best(x);
}

/* ---- making what is offered ---- */

/* Is there a set with both VMs? */
static bool state_share_set(const struct state *s, int v, int w)
{
    for (int i = s->vm_set_first[v]; i < s->vm_set_first[v + 1]; i++)
        if (in_set(s, w, s->vm_set[i]))
            return true;
    return false;
}

static bool pair_ok(const struct walk *x, int vm, int host)
{
    const struct instance *in = x->in;
    if (host == in->initial[vm])
        return true;
    return !relax_is_closed(x->relax, host) &&
           (in->allowed == NULL || in->allowed(in->allowed_ctx, vm, host));
}

static bool may_go(struct walk *x, int vm, int host)
{
    x->s->evaluations += RULES_COST;
    return state_broken_rule(x->s, vm, host) < 0 && pair_ok(x, vm, host);
}

static bool shift(struct walk *x, int vm, int host)
{
    if (!may_go(x, vm, host))
        return false;
    move(x, vm, host);
    return true;
}

/* Rules that speak of both are judged by making the moves. v_may: may v go by itself? */
static bool swap(struct walk *x, int v, int w, bool v_may)
{
    int a = x->s->at[v], b = x->s->at[w];
    if (state_share_set(x->s, v, w) ? !pair_ok(x, v, b) || !pair_ok(x, w, a)
                                    : !v_may || !may_go(x, w, a))
        return false;
    move(x, v, b);
    move(x, w, a);
    if (state_rules_hold(x->s))
        return true;
    move(x, w, b);
    move(x, v, a);
    return false;
}

/* The best that the rules allow. An offer without a VM: vm goes alone. */
static bool take_offer(struct walk *x, int vm, int from, int to, struct relax_offer *offers, int n)
{
    bool may = n > 0 && vm >= 0 && may_go(x, vm, to);
    while (n > 0) {
        int best = 0;
        for (int i = 1; i < n; i++)
            best = offers[i].delta < offers[best].delta ? i : best;
        int other = offers[best].vm;
        offers[best] = offers[--n];
        if (other < 0 && may) {
            move(x, vm, to);
            return true;
        }
        if (other >= 0 && (vm < 0 ? shift(x, other, from) : swap(x, vm, other, may)))
            return true;
    }
    return false;
}

/* ---- one try ---- */

static int draw(struct walk *x, int n)
{
    return (int)random_below(&x->rng, (uint32_t)n);
}

static bool chance(struct walk *x, int percent)
{
    return draw(x, 100) < percent;
}

/* A place among n by size: the larger the likelier. */
static int draw_large(struct walk *x, int n)
{
    if (!chance(x, LARGE))
        return draw(x, n);
    return n - 1 - draw(x, 1 + draw(x, 1 + draw(x, n)));
}

/* Some of the host's VMs to change places with vm (-1: none); how many. */
static int draw_others(struct walk *x, int vm, int host, const int **ret)
{
    const struct shelf *f = &x->on[host];
    if (f->n > WINDOW && x->guests[host].n > 0 && chance(x, GUESTS))
        f = &x->guests[host];
    *ret = f->vms;
    if (f->n <= WINDOW)
        return f->n;
    int first = vm >= 0 && chance(x, ALIKE) ? shelf_place(f, x->g->rank[vm]) : draw_large(x, f->n);
    first -= draw(x, WINDOW + 1);
    first = MIN(first, f->n - WINDOW);
    *ret += MAX(first, 0);
    return WINDOW;
}

/* vm goes to the other host, alone or for one of its VMs; or none (-1) does, and one comes. */
static bool try_between(struct walk *x, int vm, int from, int to)
{
    if (from == to)
        return false;
    struct relax_offer offers[WINDOW + 1];
    double most = x->temperature * x->exponential[draw(x, EXPONENTIALS)];
    const int *others;
    int asked = draw_others(x, vm, to, &others);
    int n = relax_offers(x->relax, vm, from, to, others, asked, most, offers);
    x->s->evaluations += asked;
    if (vm >= 0) {
        offers[n] = (struct relax_offer){-1, relax_shift_delta(x->relax, vm, to)};
        n += offers[n].delta <= most;
    }
    return take_offer(x, vm, from, to, offers, n);
}

static int any_host(struct walk *x)
{
    return x->g->hosts[draw(x, x->g->n_hosts)];
}

/* A host of the same domain of some scope: ways are short there, and its rules do not mind. */
static int near_host(struct walk *x, int host)
{
    const int *hosts;
    if (x->in->n_scopes < 2)
        return any_host(x);
    int n = ground_near(x->g, 1 + draw(x, x->in->n_scopes - 1), host, &hosts);
    return hosts[draw(x, n)];
}

static int host_for(struct walk *x, int vm)
{
    int home = x->in->initial[vm], at = x->s->at[vm];
    if (at != home && chance(x, HOME))
        return home;
    if (chance(x, NEAR))
        return near_host(x, chance(x, 50) ? home : at);
    return any_host(x);
}

static bool try_vm(struct walk *x, int vm)
{
    return try_between(x, vm, x->s->at[vm], host_for(x, vm));
}

static bool try_host(struct walk *x, int host)
{
    const struct shelf *f = &x->on[host];
    if (f->n == 0 || chance(x, NONE)) {
        int other = chance(x, NEAR) ? near_host(x, host) : any_host(x);
        return chance(x, 50) ? try_between(x, -1, host, other) : try_between(x, -1, other, host);
    }
    if (x->guests[host].n > 0 && chance(x, OWN_GUESTS))
        f = &x->guests[host];
    return try_vm(x, f->vms[draw_large(x, f->n)]);
}

static bool try_any(struct walk *x)
{
    const int *beyond;
    int n = relax_beyond(x->relax, &beyond);
    if (n > 0 && chance(x, BEYOND)) {
        int a = beyond[draw(x, n)], b = beyond[draw(x, n)];
        return try_host(x,
                        relax_host_energy(x->relax, a) >= relax_host_energy(x->relax, b) ? a : b);
    }
    if (x->away.n > 0 && chance(x, AWAY)) {
        const struct bag *b = x->far.n > 0 && chance(x, FAR) ? &x->far : &x->away;
        return try_vm(x, b->items[draw(x, b->n)]);
    }
    return try_host(x, draw(x, x->in->n_hosts));
}

/* ---- annealing ---- */

double walk_typical_step(struct walk *x)
{
    double sum = 0;
    int n = 0;
    for (int i = 0; i < 10 * SAMPLES && n < SAMPLES; i++) {
        int vm = x->g->vms[draw(x, x->g->n_vms)], host = any_host(x);
        if (x->s->at[vm] == host)
            continue;
        double d = relax_shift_delta(x->relax, vm, host);
        if (d > 0) {
            sum += d;
            n++;
        }
    }
    return n > 0 ? sum / n : 0;
}

double walk_typical_way(struct walk *x)
{
    double sum = 0;
    for (int i = 0; i < SAMPLES; i++)
        sum += (double)state_away_cost(x->in, x->g->vms[draw(x, x->g->n_vms)], any_host(x));
    return MAX(sum / SAMPLES, 0);
}

static double between(double from, double to, double part)
{
    return from * random_power(to / from, MIN(MAX(part, 0.0), 1.0));
}

static double cooled(double warm, double settles, double cold, double part)
{
    double settled = MAX(warm * settles, cold);
    if (part < SETTLE_UNTIL)
        return between(warm, settled, part / SETTLE_UNTIL);
    return between(settled, cold, (part - SETTLE_UNTIL) / (1 - SETTLE_UNTIL));
}

static int64_t price_period(const struct walk *x)
{
    int64_t hosts = x->in->n_hosts;
    int64_t usual = MIN(PRICES_EACH * hosts, x->length / PRICES_TIMES);
    int64_t least = MIN(PRICES_EACH_LEAST * hosts, x->length / PRICES_TIMES_LEAST);
    least = MAX(least, hosts);
    return MAX(usual, least);
}

static void set_prices(struct walk *x)
{
    const struct walk_plan *p = &x->plan;
    double part = MIN((double)x->done / (double)MAX(x->length, 1), 1.0);
    double late = MAX((part - SETTLE_UNTIL) / (1 - SETTLE_UNTIL), 0.0);
    double t = x->temperature = cooled(p->warm, p->settles, p->cold, part);
    struct relax_prices prices = {
        .capacity = p->capacity * between(1, CAPACITY_LAST, late),
        .way = MAX(t / cooled(p->way_warm, WAY_SETTLED, p->cold, part), 1.0),
        .toll = p->toll * t * (1 - late),
        .of_load = p->of_load,
        .of_capacity = {p->capacity_rise, p->capacity_fall, CAPACITY_MOST}};
    prices.of_load.most = (float)between(p->of_load.most, 1, late);
    if (late > 0)
        prices.of_capacity =
            (struct relax_drift){p->capacity_rise * CAPACITY_HASTE, 0, CAPACITY_MOST};
    relax_set_prices(x->relax, &prices);
    x->until_prices = price_period(x);
}

void walk_begin(struct walk *x, const struct walk_plan *plan, int64_t tries)
{
    x->plan = *plan;
    x->plan.cold = MIN(plan->cold, plan->warm);
    x->done = x->until_prices = 0;
    x->length = tries;
    relax_reset_prices(x->relax);
}

void walk_steer(struct walk *x, double gone, int64_t tries)
{
    x->length = tries;
    x->done = (int64_t)((double)x->length * MIN(MAX(gone, 0.0), 1.0));
}

void walk_on(struct walk *x, int64_t tries)
{
    if (x->plan.warm <= 0)
        return;
    for (int64_t end = x->s->evaluations + tries; x->s->evaluations < end;) {
        int64_t before = x->s->evaluations;
        if (x->until_prices <= 0)
            set_prices(x);
        x->s->evaluations += TRY_COSTS;
        if (try_any(x))
            keep_if_best(x);
        x->done += x->s->evaluations - before;
        x->until_prices -= x->s->evaluations - before;
    }
}

void walk_end(struct walk *x)
{
    const int *overfull;
    relax_set_prices(x->relax, &(struct relax_prices){.capacity = CAPACITY_FORBIDS,
                                                      .way = 1,
                                                      .of_load.most = 1,
                                                      .of_capacity.most = 1});
    x->temperature = 0;
    int64_t patience = (int64_t)END_TRIES * relax_overfull(x->relax, &overfull);
    for (int64_t i = 0, n; i < 3 * patience && (n = relax_overfull(x->relax, &overfull)) > 0; i++) {
        int host = overfull[draw(x, (int)n)];
        const struct shelf *guests = &x->guests[host];
        if (try_host(x, host) || i < patience || guests->n == 0)
            continue;
        int vm = guests->vms[draw(x, guests->n)];
        if (i % END_HOME_EACH == 0)
            shift(x, vm, x->in->initial[vm]);
    }
    keep_if_best(x);
}

/* ---- life ---- */

struct walk *walk_new(const struct ground *g, struct state *s, uint64_t seed)
{
    const struct instance *in = g->in;
    struct walk *x = xcalloc(1, sizeof *x);
    x->g = g;
    x->in = in;
    x->s = s;
    x->relax = relax_new(s);
    random_seed(&x->rng, seed);
    x->on = xcalloc((size_t)in->n_hosts + 1, sizeof *x->on);
    x->guests = xcalloc((size_t)in->n_hosts + 1, sizeof *x->guests);
    bag_init(&x->away, in->n_vms);
    bag_init(&x->far, in->n_vms);
    x->far_from = walk_typical_way(x) * FAR_FROM;
    for (int i = 0; i < g->n_vms; i++)
        list_vm(x, g->vms[i], s->at[g->vms[i]]);
    x->best = xmemdup(s->at, (size_t)MAX(in->n_vms, 1) * sizeof *x->best);
    x->best_cost = s->cost;
    x->changed = xcalloc(CHANGES_MAX, sizeof *x->changed);
    for (int i = 0; i < EXPONENTIALS; i++)
        x->exponential[i] = (float)-log((i + 0.5) / EXPONENTIALS);
    return x;
}

void walk_free(struct walk *x)
{
    if (x == NULL)
        return;
    relax_free(x->relax);
    for (int h = 0; h < x->in->n_hosts; h++) {
        shelf_done(&x->on[h]);
        shelf_done(&x->guests[h]);
    }
    bag_done(&x->away);
    bag_done(&x->far);
    void *const owned[] = {x->on, x->guests, x->best, x->changed, x};
    for (size_t i = 0; i < ARRAY_SIZE(owned); i++)
        free(owned[i]);
}
