#include "tests/bench/thorough/relax.h"

#include <math.h>
#include <string.h>

#include "proto/base/util.h"
#include "tests/bench/thorough/bag.h"

/* Eight bounds at a time: one instruction with AVX2, two without, and the same result. Vectors are
 * passed by address, since the two disagree on how to pass them by value. */
#define WIDTH 8
typedef float lane __attribute__((vector_size(4 * WIDTH), aligned(4)));
typedef int32_t lane_bits __attribute__((vector_size(4 * WIDTH), aligned(4)));
typedef float half __attribute__((vector_size(2 * WIDTH)));

#define INLINE static inline __attribute__((always_inline))
#define CACHE_LINE 64

/* A host's rows: how far it is beyond each bound (less than 0: within), and half of their prices.
 * Bounds are safety levels, then capacities, then balances. */
enum { BEYOND, PRICE, HOST_ROWS };

/* Single rows: a bound's weight; 1 or -1 as it counts what is above or below; what a VM counts of
 * it away and at home; a host's two ends while a VM is between them. */
enum { WEIGHT, SIGN, AWAY, AT_HOME, FROM, TO, SINGLE_ROWS };

struct traveller {
    int home;
    float way; /* what its being away costs */
};

struct relax {
    struct state *s;
    const struct instance *in;
    size_t width;  /* of a row, in numbers: whole lanes */
    void *memory;  /* of the rows */
    float *single; /* [SINGLE_ROWS] */
    float *host;   /* [host * HOST_ROWS] */
    float *factor; /* [host] of each bound's price */
    float *vm;     /* [vm] how much further beyond each bound a host is with it */
    float *energy; /* [host] */
    struct traveller *travellers;
    int64_t *limit;          /* [host * n_resources + r] */
    struct bag beyond, over; /* hosts with energy; those above their limit */
    bool *closed;
    struct relax_prices prices;
    bool plain; /* a swap gains by bounds and by shorter ways, and by nothing else */
    bool wide;  /* the processor has AVX2 */
};

INLINE float *row(const struct relax *x, float *rows, int i)
{
    return rows + (size_t)i * x->width;
}

INLINE float *host_row(const struct relax *x, int host, int which)
{
    return row(x, x->host, host * HOST_ROWS + which);
}

/* Of a VM's row: nothing of what is held for it where it began. */
INLINE const float *counted(const struct relax *x, int vm, int host)
{
    return row(x, x->single, x->travellers[vm].home == host ? AT_HOME : AWAY);
}

#define LANE(numbers, k) (*(lane *)&(numbers)[k])
#define TWICE_ABOVE_ZERO(v) ((v) + (lane)((lane_bits)(v)&INT32_MAX))

INLINE float sum_of(const lane *v)
{
    half h =
        (half){(*v)[0], (*v)[1], (*v)[2], (*v)[3]} + (half){(*v)[4], (*v)[5], (*v)[6], (*v)[7]};
    h += (half){h[2], h[3], h[2], h[3]};
    return h[0] + h[1];
}

/* ---- hosts ---- */

static void price_host(struct relax *x, int host)
{
    const float *beyond = host_row(x, host, BEYOND), *price = host_row(x, host, PRICE);
    lane sum = {0};
    for (size_t k = 0; k < x->width; k += WIDTH)
        sum += LANE(price, k) * TWICE_ABOVE_ZERO(LANE(beyond, k));
    x->energy[host] = sum_of(&sum);
    bag_set(&x->beyond, host, x->energy[host] > 0);
}

static int64_t lack(const struct relax *x, int host, const struct inst_balance *b)
{
    size_t at = (size_t)host * (size_t)x->in->n_resources;
    const int64_t *capacity = &x->in->capacity[at], *use = &x->s->use[at];
    return b->target * (capacity[b->r1] - use[b->r1]) - (capacity[b->r2] - use[b->r2]);
}

/* From the state's integers, so that no rounding adds up. */
static void refresh(struct relax *x, int host)
{
    const struct instance *in = x->in;
    size_t n = (size_t)in->n_resources, at = (size_t)host * n;
    const int64_t *use = &x->s->use[at], *held = &x->s->held[at];
    const float *sign = row(x, x->single, SIGN);
    float *beyond = host_row(x, host, BEYOND);
    bool over = false;
    for (size_t r = 0; r < n; r++) {
        int64_t above = use[r] + held[r] - x->limit[at + r];
        beyond[r] = sign[r] * (float)(use[r] - in->safety[at + r]);
        beyond[n + r] = (float)above;
        over |= above > 0;
    }
    for (size_t i = 0; i < (size_t)in->n_balances; i++)
        beyond[2 * n + i] = sign[2 * n + i] * (float)lack(x, host, &in->balances[i]);
    bag_set(&x->over, host, over);
    price_host(x, host);
}

static void drift(struct relax *x, int host, size_t first, size_t end, const struct relax_drift *d,
                  float times)
{
    const float *beyond = host_row(x, host, BEYOND), *weight = row(x, x->single, WEIGHT);
    float *factor = row(x, x->factor, host), *price = host_row(x, host, PRICE);
    const float change[2] = {1 - d->fall, 1 + d->rise};
    for (size_t k = first; k < end; k++) {
        float changed = MAX(factor[k] * change[beyond[k] > 0], 1.0F);
        factor[k] = MIN(changed, d->most);
        price[k] = weight[k] * times * factor[k] / 2;
    }
}

void relax_set_prices(struct relax *x, const struct relax_prices *p)
{
    size_t n = (size_t)x->in->n_resources;
    x->prices = *p;
    for (int h = 0; h < x->in->n_hosts; h++) {
        drift(x, h, 0, n, &p->of_load, 1);
        drift(x, h, n, 2 * n, &p->of_capacity, (float)p->capacity);
        drift(x, h, 2 * n, 2 * n + (size_t)x->in->n_balances, &p->of_load, 1);
        price_host(x, h);
    }
}

void relax_reset_prices(struct relax *x)
{
    relax_set_prices(x, &(struct relax_prices){.way = 1, .of_load.most = 1, .of_capacity.most = 1});
}

/* ---- laying out ---- */

/* A unit of a resource without a weight is worth as much as those of all VMs are of the others: it
 * must be comparable, not exact. */
static void weigh_bounds(struct relax *x)
{
    const struct instance *in = x->in;
    size_t n = (size_t)in->n_resources;
    float *weight = row(x, x->single, WEIGHT);
    double sum[INSTANCE_RESOURCES_MAX] = {0}, worth = 0;
    int n_worth = 0;
    for (int v = 0; v < in->n_vms; v++)
        for (size_t r = 0; r < n; r++)
            sum[r] += (double)in->demand[(size_t)v * n + r];
    for (size_t r = 0; r < n; r++) {
        double w = (double)in->resource[r].load_weight;
        weight[r] = weight[n + r] = (float)w;
        worth += w * sum[r];
        n_worth += w * sum[r] > 0;
    }
    for (size_t r = 0; r < n; r++)
        if (in->resource[r].load_weight == 0 && sum[r] > 0)
            weight[n + r] = (float)(n_worth > 0 ? worth / n_worth / sum[r] : 1);
    for (size_t i = 0; i < (size_t)in->n_balances; i++)
        weight[2 * n + i] = (float)in->balances[i].weight;
}

static void turn_bounds(struct relax *x)
{
    const struct instance *in = x->in;
    size_t n = (size_t)in->n_resources;
    float *sign = row(x, x->single, SIGN);
    for (size_t k = 0; k < x->width; k++) {
        double all = 0;
        bool of_capacity = k >= n && k < 2 * n;
        for (int h = 0; h < in->n_hosts; h++)
            if (k < n)
                all += (double)(x->s->use[(size_t)h * n + k] - in->safety[(size_t)h * n + k]);
            else if (k >= 2 * n && k < 2 * n + (size_t)in->n_balances)
                all += (double)lack(x, h, &in->balances[k - 2 * n]);
        sign[k] = all > 0 ? -1 : 1;
        row(x, x->single, AWAY)[k] = 1;
        row(x, x->single, AT_HOME)[k] = of_capacity && in->resource[k - n].transient ? 0 : 1;
    }
}

static void lay_out_hosts(struct relax *x)
{
    const struct instance *in = x->in;
    size_t n = (size_t)in->n_resources;
    for (int h = 0; h < in->n_hosts; h++) {
        x->closed[h] = in->closed != NULL && in->closed[h];
        for (size_t r = 0; r < n; r++) {
            size_t at = (size_t)h * n + r;
            int64_t taken = x->s->use[at] + x->s->held[at];
            x->limit[at] = MAX(in->capacity[at], taken);
            x->closed[h] = x->closed[h] || taken > in->capacity[at];
        }
        refresh(x, h);
    }
}

static void lay_out_vms(struct relax *x)
{
    const struct instance *in = x->in;
    size_t n = (size_t)in->n_resources;
    const float *sign = row(x, x->single, SIGN);
    for (int v = 0; v < in->n_vms; v++) {
        float *more = row(x, x->vm, v);
        const int64_t *demand = &in->demand[(size_t)v * n];
        for (size_t r = 0; r < n; r++) {
            more[r] = sign[r] * (float)demand[r];
            more[n + r] = (float)demand[r];
        }
        for (size_t i = 0; i < (size_t)in->n_balances; i++) {
            const struct inst_balance *b = &in->balances[i];
            more[2 * n + i] = sign[2 * n + i] * (float)(demand[b->r2] - b->target * demand[b->r1]);
        }
        x->travellers[v] =
            (struct traveller){in->initial[v], (float)state_away_cost(in, v, x->s->at[v])};
    }
}

static void allocate_rows(struct relax *x)
{
    const struct instance *in = x->in;
    size_t bounds = 2 * (size_t)in->n_resources + (size_t)in->n_balances;
    size_t rows = SINGLE_ROWS + (size_t)in->n_hosts * (HOST_ROWS + 1) + (size_t)in->n_vms;
    x->width = (bounds + WIDTH - 1) / WIDTH * WIDTH;
    x->memory = xcalloc(rows * x->width * sizeof(float) + CACHE_LINE, 1);
    x->single = (float *)((char *)x->memory + -(uintptr_t)x->memory % CACHE_LINE);
    x->host = row(x, x->single, SINGLE_ROWS);
    x->vm = row(x, x->host, in->n_hosts * HOST_ROWS);
    x->factor = row(x, x->vm, in->n_vms);
}

struct relax *relax_new(struct state *s)
{
    const struct instance *in = s->in;
    struct relax *x = xcalloc(1, sizeof *x);
    size_t hosts = (size_t)in->n_hosts;
    x->s = s;
    x->in = in;
    x->plain = in->n_even == 0 && !s->has_soft && in->pair_cost == NULL && in->open_cost == NULL;
#ifdef __x86_64__
    x->wide = __builtin_cpu_supports("avx2");
#endif
    allocate_rows(x);
    x->energy = xcalloc(hosts + 1, sizeof *x->energy);
    x->travellers = xcalloc((size_t)in->n_vms + 1, sizeof *x->travellers);
    x->limit = xcalloc(hosts * (size_t)in->n_resources + 1, sizeof *x->limit);
    x->closed = xcalloc(hosts + 1, sizeof *x->closed);
    bag_init(&x->beyond, in->n_hosts);
    bag_init(&x->over, in->n_hosts);
    weigh_bounds(x);
    turn_bounds(x);
    lay_out_hosts(x);
    lay_out_vms(x);
    relax_reset_prices(x);
    return x;
}

void relax_free(struct relax *x)
{
    if (x == NULL)
        return;
    bag_done(&x->beyond);
    bag_done(&x->over);
    void *const owned[] = {x->memory, x->energy, x->travellers, x->limit, x->closed, x};
    for (size_t i = 0; i < ARRAY_SIZE(owned); i++)
        free(owned[i]);
}

/* ---- judging ---- */

/* What the VM's own way costs more, with the toll. */
INLINE double way_delta(const struct relax *x, int vm, int from, int to)
{
    const struct traveller *t = &x->travellers[vm];
    int64_t cost = state_away_cost(x->in, vm, to) + state_service_delta(x->s, vm, to);
    return x->prices.way * ((double)cost - t->way) +
           x->prices.toll * ((to != t->home) - (from != t->home));
}

/* What is neither a bound nor a way, once v is on host and w (-1: none) where v was. Soft rules are
 * judged as if each moved alone. */
static double other_delta(const struct relax *x, int v, int host, int w)
{
    const struct state *s = x->s;
    const int64_t *open = x->in->open_cost;
    int from = s->at[v];
    int64_t delta = state_even_delta(s, v, host, w);
    if (s->has_soft)
        delta += state_soft_delta(s, v, host) + (w >= 0 ? state_soft_delta(s, w, from) : 0);
    if (open != NULL && w < 0)
        delta += (s->n_on[host] == 0 ? open[host] : 0) - (s->n_on[from] == 1 ? open[from] : 0);
    return (double)delta;
}

/* The energy of two hosts, which are at these rows, once the VM has gone from one to the other. */
INLINE float energy_after(const struct relax *x, size_t width, int vm, int from, int to,
                          const float *at_from, const float *at_to)
{
    const float *more = x->vm + (size_t)vm * width;
    const float *gone = counted(x, vm, from), *come = counted(x, vm, to);
    const float *price_from = host_row(x, from, PRICE), *price_to = host_row(x, to, PRICE);
    lane sum = {0};
#pragma GCC unroll 4
    for (size_t k = 0; k < width; k += WIDTH) {
        lane a = LANE(at_from, k) - LANE(more, k) * LANE(gone, k);
        lane b = LANE(at_to, k) + LANE(more, k) * LANE(come, k);
        sum += LANE(price_from, k) * TWICE_ABOVE_ZERO(a) + LANE(price_to, k) * TWICE_ABOVE_ZERO(b);
    }
    return sum_of(&sum);
}

double relax_shift_delta(const struct relax *x, int vm, int host)
{
    int from = x->s->at[vm];
    double after = energy_after(x, x->width, vm, from, host, host_row(x, from, BEYOND),
                                host_row(x, host, BEYOND));
    return after - x->energy[from] - x->energy[host] + way_delta(x, vm, from, host) +
           (x->plain ? 0 : other_delta(x, vm, host, -1));
}

struct asking {
    int vm, from, to;
    const int *others;
    int n;
    double most;
};

/* Most others are refused by the bounds and the least that their way can cost. */
INLINE int offers_of(const struct relax *x, size_t width, const struct asking *q,
                     struct relax_offer *ret)
{
    int vm = q->vm, from = q->from, to = q->to, n = 0;
    const float *at_from = host_row(x, from, BEYOND), *at_to = host_row(x, to, BEYOND);
    for (int i = 0; i < q->n; i++) {
        __builtin_prefetch(x->vm + (size_t)q->others[i] * width);
        __builtin_prefetch(&x->travellers[q->others[i]]);
    }
    double base = -(double)x->energy[from] - x->energy[to];
    if (vm >= 0) {
        const float *more = row(x, x->vm, vm);
        const float *gone = counted(x, vm, from), *come = counted(x, vm, to);
        float *a = row(x, x->single, FROM), *b = row(x, x->single, TO);
        for (size_t k = 0; k < width; k += WIDTH) {
            LANE(a, k) = LANE(at_from, k) - LANE(more, k) * LANE(gone, k);
            LANE(b, k) = LANE(at_to, k) + LANE(more, k) * LANE(come, k);
        }
        at_from = a;
        at_to = b;
        base += way_delta(x, vm, from, to);
    }
    int64_t distance = state_distance_cost(x->in, to, from);
    float way = (float)x->prices.way, toll = (float)x->prices.toll;
    float left = x->plain ? (float)(q->most - base) : INFINITY;
    /* For one that stays away, that comes home, and that leaves it. */
    const float allowed[3] = {left, left + toll, left - toll - way * (float)distance};
    for (int i = 0; i < q->n; i++) {
        int w = q->others[i];
        const struct traveller *t = &x->travellers[w];
        float after = energy_after(x, width, w, to, from, at_to, at_from);
        if (after > allowed[(t->home == from) + 2 * (t->home == to)] + way * t->way)
            continue;
        double delta = base + after + way_delta(x, w, to, from);
        if (!x->plain)
            delta += other_delta(x, w, from, vm);
        if (delta <= q->most)
            ret[n++] = (struct relax_offer){w, delta};
    }
    return n;
}

#ifdef __x86_64__
__attribute__((target("avx2")))
#endif
static int
offers_wide(const struct relax *x, const struct asking *q, struct relax_offer *ret)
{
    switch (x->width / WIDTH) { /* a width that is known keeps rows in registers */
    case 1:
        return offers_of(x, WIDTH, q, ret);
    case 2:
        return offers_of(x, (size_t)2 * WIDTH, q, ret);
    case 3:
        return offers_of(x, (size_t)3 * WIDTH, q, ret);
    case 4:
        return offers_of(x, (size_t)4 * WIDTH, q, ret);
    default:
        return offers_of(x, x->width, q, ret);
    }
}

int relax_offers(const struct relax *x, int vm, int from, int to, const int *others, int n,
                 double most, struct relax_offer *ret)
{
    const struct asking q = {vm, from, to, others, n, most};
    return x->wide ? offers_wide(x, &q, ret) : offers_of(x, x->width, &q, ret);
}

double relax_host_energy(const struct relax *x, int host)
{
    return x->energy[host];
}

int relax_beyond(const struct relax *x, const int **ret_hosts)
{
    *ret_hosts = x->beyond.items;
    return x->beyond.n;
}

int relax_overfull(const struct relax *x, const int **ret_hosts)
{
    *ret_hosts = x->over.items;
    return x->over.n;
}

bool relax_is_closed(const struct relax *x, int host)
{
    return x->closed[host];
}

void relax_move(struct relax *x, int vm, int host)
{
    int from = x->s->at[vm];
    if (from == host)
        return;
    state_move(x->s, vm, host);
    x->travellers[vm].way = (float)state_away_cost(x->in, vm, host);
    refresh(x, from);
    refresh(x, host);
}
