/* After PowerVmAllocationPolicyMigrationAbstract and ...LocalRegression of CloudSim 3.0.3. What
 * looks like a slip is theirs, and part of the published figures. */
#include "planner/trace/lr_mmt.h"

#include <math.h>

#include "planner/trace/planetlab_model.h"

#define SAFETY 1.2
#define FALLBACK 0.7 /* the use that is too much while a host has too short a past */
#define PAST 30      /* samples that a VM remembers */
#define FITTED 10    /* the newest of them, through which a line is drawn */

struct host {
    int *vms; /* in the order of their arrival; those that are to come, too */
    size_t n, cap;
    double given; /* MIPS, before anything was decided in this round */
    bool overloaded, looked_at, closed;
};

struct vm {
    double past[FITTED]; /* MIPS, the newest first */
    bool long_past;      /* it has asked for something FITTED samples ago, or before */
    int arrival;         /* later ones have larger numbers */
};

struct round {
    const struct trace *t;
    struct host hosts[PLANETLAB_HOSTS];
    struct vm *vms;
    struct replay_move *moves;
    size_t n_moves, cap_moves;
    int arrivals; /* seen so far */
};

static double asked(const struct round *x, int vm)
{
    return x->vms[vm].past[0];
}

static void add(struct host *h, int vm)
{
    ARRAY_APPEND(h->vms, h->n, h->cap, vm);
}

/* The VM at that place changes places with the one before it. */
static void step_forward(struct host *h, size_t at)
{
    int vm = h->vms[at];
    h->vms[at] = h->vms[at - 1];
    h->vms[at - 1] = vm;
}

static double wanted_of(const struct round *x, int host)
{
    double sum = 0;
    for (size_t i = 0; i < x->hosts[host].n; i++)
        sum += planetlab_capped(host, asked(x, x->hosts[host].vms[i]));
    return sum;
}

/* A host that has too little is a little short of full: it may be emptied as one of low use. */
static double given_of(const struct round *x, int host)
{
    double sum = 0, wanted = wanted_of(x, host);
    for (size_t i = 0; i < x->hosts[host].n; i++)
        sum += cloudsim_given(host, asked(x, x->hosts[host].vms[i]), 1, wanted);
    return sum;
}

/* Where the least-squares line through the samples is one sample later. (CloudSim works out
 * Loess's weights, and does not use them.) */
static double next_of(const double past[FITTED])
{
    double mean = 0, xy = 0, xx = 0, middle = (FITTED - 1) / 2.0;
    for (int i = 0; i < FITTED; i++) {
        mean += past[i] / FITTED;
        xy += (middle - i) * past[i];
        xx += (middle - i) * (middle - i);
    }
    return mean + xy / xx * (middle + 1);
}

static bool is_overloaded(const struct round *x, int host)
{
    const struct host *h = &x->hosts[host];
    double past[FITTED] = {0}, has = planetlab_host(host)->mips;
    bool long_past = false;
    for (size_t i = 0; i < h->n; i++) {
        const struct vm *vm = &x->vms[h->vms[i]];
        long_past = long_past || vm->long_past;
        for (int k = 0; k < FITTED; k++)
            past[k] += vm->past[k];
    }
    return long_past ? next_of(past) / has * SAFETY >= 1 : past[0] / has > FALLBACK;
}

static bool is_overloaded_with(struct round *x, int host, int vm)
{
    add(&x->hosts[host], vm);
    bool yes = is_overloaded(x, host);
    x->hosts[host].n--;
    return yes;
}

/* The host that then draws least more than at the round's beginning, or -1. */
static int host_for(struct round *x, int vm)
{
    double least = INFINITY, mips = asked(x, vm);
    int best = -1;
    for (int h = 0; h < PLANETLAB_HOSTS; h++) {
        if (x->hosts[h].closed || planetlab_capped(h, mips) < mips)
            continue;
        double wanted = wanted_of(x, h);
        if (wanted + mips > planetlab_host(h)->mips)
            continue;
        double more = planetlab_watts(h, wanted + mips) - planetlab_watts(h, x->hosts[h].given);
        if (more < least && (wanted <= 0 || !is_overloaded_with(x, h, vm))) {
            least = more;
            best = h;
        }
    }
    return best;
}

static bool place(struct round *x, int vm)
{
    int to = host_for(x, vm);
    if (to < 0)
        return false;
    add(&x->hosts[to], vm);
    ARRAY_APPEND(x->moves, x->n_moves, x->cap_moves, (struct replay_move){.vm = vm, .to = to});
    return true;
}

/* The busiest first; equal ones keep their order. */
static void sort_by_use(const struct round *x, struct host *list)
{
    for (size_t i = 1; i < list->n; i++)
        for (size_t k = i; k > 0 && asked(x, list->vms[k - 1]) < asked(x, list->vms[k]); k--)
            step_forward(list, k);
}

/* Take the VM of least memory off the host. */
static int take_smallest(const struct round *x, struct host *h)
{
    size_t at = 0;
    for (size_t i = 1; i < h->n; i++)
        if (planetlab_vm(h->vms[i], x->t->n_vms)->mb < planetlab_vm(h->vms[at], x->t->n_vms)->mb)
            at = i;
    int vm = h->vms[at];
    memmove(&h->vms[at], &h->vms[at + 1], (--h->n - at) * sizeof *h->vms);
    return vm;
}

static void relieve(struct round *x)
{
    struct host leaving = {0};
    for (int h = 0; h < PLANETLAB_HOSTS; h++) {
        x->hosts[h].overloaded = x->hosts[h].closed = is_overloaded(x, h);
        while (is_overloaded(x, h))
            add(&leaving, take_smallest(x, &x->hosts[h]));
    }
    sort_by_use(x, &leaving);
    for (size_t i = 0; i < leaving.n; i++)
        place(x, leaving.vms[i]);
    free(leaving.vms);
}

static int least_used(const struct round *x)
{
    double least = 1;
    int best = -1;
    for (int h = 0; h < PLANETLAB_HOSTS; h++) {
        double use = x->hosts[h].given / planetlab_host(h)->mips;
        if (!x->hosts[h].looked_at && use < least) {
            least = use;
            best = h;
        }
    }
    return best;
}

/* All of its VMs find a host, or none moves. It takes none afterwards, either way. */
static void try_to_empty(struct round *x, int host)
{
    struct host *h = &x->hosts[host];
    size_t before = x->n_moves, placed = 0;
    h->looked_at = h->closed = true;
    sort_by_use(x, h);
    while (placed < h->n && place(x, h->vms[placed]))
        placed++;
    for (size_t i = before; i < x->n_moves; i++)
        if (placed == h->n)
            x->hosts[x->moves[i].to].looked_at = true;
        else
            x->hosts[x->moves[i].to].n--;
    x->n_moves = placed == h->n ? x->n_moves : before;
}

static void empty_hosts(struct round *x)
{
    for (struct host *h = x->hosts; h < x->hosts + PLANETLAB_HOSTS; h++)
        h->looked_at = h->closed = h->overloaded || h->given <= 0;
    for (int h; (h = least_used(x)) >= 0;)
        try_to_empty(x, h);
}

static void remember(struct round *x, int vm, int sample)
{
    struct vm *v = &x->vms[vm];
    v->long_past = false;
    for (int i = 0; i < PAST && i <= sample; i++) {
        double mips = cloudsim_asked(x->t, vm, x->t->at[sample - i]);
        if (i < FITTED)
            v->past[i] = mips;
        v->long_past = v->long_past || (i >= FITTED - 1 && mips > 0);
    }
}

static void observe(struct round *x, const struct replay *r, int sample)
{
    int n;
    for (const struct replay_move *ended = replay_moves(r, &n); x->arrivals < n; x->arrivals++)
        x->vms[ended[x->arrivals].vm].arrival = x->arrivals + 1;
    for (int h = 0; h < PLANETLAB_HOSTS; h++)
        x->hosts[h].n = 0;
    for (int v = 0; v < x->t->n_vms; v++) {
        if (replay_vm_host(r, v) < 0)
            continue;
        struct host *h = &x->hosts[replay_vm_host(r, v)];
        remember(x, v, sample);
        add(h, v);
        for (size_t k = h->n - 1; k > 0 && x->vms[h->vms[k - 1]].arrival > x->vms[v].arrival; k--)
            step_forward(h, k);
    }
    for (int h = 0; h < PLANETLAB_HOSTS; h++)
        x->hosts[h].given = given_of(x, h);
    x->n_moves = 0;
}

void lr_mmt_live(const struct trace *t, struct replay *r)
{
    REQUIRE(t->cloudsim);
    _cleanup_(freep) struct round *x = xcalloc(1, sizeof *x);
    x->t = t;
    x->vms = xcalloc((size_t)t->n_vms + 1, sizeof *x->vms);
    for (int sample = 0; !replay_ended(r); sample++) {
        observe(x, r, sample);
        relieve(x);
        empty_hosts(x);
        replay_begin_moves(r, x->moves, x->n_moves);
        replay_advance(r);
    }
    for (int h = 0; h < PLANETLAB_HOSTS; h++)
        free(x->hosts[h].vms);
    free(x->vms);
    free(x->moves);
}
