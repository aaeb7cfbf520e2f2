/* consolidate.c - minimises the number of hosts in use, with as few migrations as possible.
 *
 * donors.h proposes sets of hosts to empty. Their VMs are placed by best fit, largest first. If a
 * VM fits nowhere, other VMs are moved to make room (room.h). If that fails too, the VM's host
 * stays in use. The set that frees the most hosts wins. Ties go to the set that needs the fewest
 * migrations for the power that it saves. */
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "planner/core/constraints/disk_writes.h"
#include "planner/core/constraints/sleeping_reserve.h"
#include "planner/core/donors.h"
#include "planner/core/room.h"
#include "proto/base/sorted.h"
#include "proto/base/util.h"

/* Hosts that room_make() may examine: for one VM and for one set of donors, per host in use. */
#define ROOM_EACH 400
#define ROOM_ALL 2000
#define ROOM_HOSTS_MAX 100 /* larger fleets get no more */

struct packing {
    struct solve *x;
    struct state *s;
    const struct instance *in;
    const struct donors *donors;
    bool *emptied; /* [host] */
    bool *takes;   /* [host] it is a receiver */
    bool *full;    /* [host] a receiver that has room for none of the VMs */
    int *receivers, n_receivers;
    int *vms, n_vms; /* blocks to be placed */
    int scarcest;
    int64_t widest;                        /* largest capacity of the scarcest resource */
    int64_t least[INSTANCE_RESOURCES_MAX]; /* that any of the VMs needs */
    const double *scarcity;
};

/* ---- packing ---- */

static double size_of(const struct packing *p, int vm)
{
    int n;
    const int *vms = solve_block(p->x->l, vm, &n);
    double size = 0;
    for (int i = 0; i < n; i++)
        for (int r = 0; r < p->in->n_resources; r++) {
            int64_t c = p->n_receivers > 0 ? inst_capacity(p->in, p->receivers[0])[r] : 1;
            size += p->scarcity[r] * (double)inst_demand(p->in, vms[i])[r] / (double)MAX(c, 1);
        }
    return size;
}

static int by_size(const void *a, const void *b, void *sizes)
{
    const double *size = sizes;
    int v = *(const int *)a, w = *(const int *)b;
    if (size[v] > size[w] || size[v] < size[w])
        return size[v] > size[w] ? -1 : 1;
    return v - w;
}

static void sort_vms(struct packing *p)
{
    _cleanup_(freep) double *size = xcalloc((size_t)p->in->n_vms + 1, sizeof *size);
    for (int i = 0; i < p->n_vms; i++)
        size[p->vms[i]] = size_of(p, p->vms[i]);
    qsort_r(p->vms, (size_t)p->n_vms, sizeof *p->vms, by_size, size);
}

/* What would be left on the host, weighed: little is good. */
static double waste(const struct packing *p, int vm, int host)
{
    double sum = 0;
    for (int r = 0; r < p->in->n_resources; r++) {
        if (p->scarcity[r] <= 0)
            continue;
        double left = (double)(state_room(p->s, host, r) - inst_demand(p->in, vm)[r]) /
                      (double)MAX(inst_capacity(p->in, host)[r], 1);
        sum += p->scarcity[r] * left * left;
    }
    return sum;
}

/* No host with that much room of the scarcest resource wastes less. */
static double least_waste(const struct packing *p, int vm, int host)
{
    int r = p->scarcest;
    double left =
        (double)(state_room(p->s, host, r) - inst_demand(p->in, vm)[r]) / (double)MAX(p->widest, 1);
    return p->scarcity[r] > 0 ? p->scarcity[r] * left * left : 0;
}

static bool can_enter(const struct packing *p, int vm, int host)
{
    struct verdicts *verdicts = p->x->l->verdicts;
    p->s->evaluations++;
    verdicts->deferred = true;
    bool fits = p->in->joined[vm] ? solve_block_delta(p->x, vm, host) != STATE_INFEASIBLE
                                  : state_broken_rule(p->s, vm, host) < 0 &&
                                        p->in->allowed(p->in->allowed_ctx, vm, host);
    verdicts->deferred = false;
    return fits && solve_policy_accepts(p->x, vm, host);
}

/* Receivers are sorted by the room they have left of the scarcest resource. */
static void settle(struct packing *p, int at)
{
    int h = p->receivers[at];
    int64_t left = state_room(p->s, h, p->scarcest);
    p->full[h] = false;
    for (int r = 0; r < p->in->n_resources; r++)
        p->full[h] = p->full[h] || (p->least[r] > 0 && state_room(p->s, h, r) < p->least[r]);
    for (; at > 0 && state_room(p->s, p->receivers[at - 1], p->scarcest) > left; at--)
        p->receivers[at] = p->receivers[at - 1];
    for (; at + 1 < p->n_receivers && state_room(p->s, p->receivers[at + 1], p->scarcest) < left;
         at++)
        p->receivers[at] = p->receivers[at + 1];
    p->receivers[at] = h;
}

static int by_room(const void *a, const void *b, void *ctx)
{
    const struct packing *p = ctx;
    int g = *(const int *)a, h = *(const int *)b;
    int64_t x = state_room(p->s, g, p->scarcest), y = state_room(p->s, h, p->scarcest);
    return x != y ? (x < y ? -1 : 1) : g - h;
}

static void sort_receivers(struct packing *p)
{
    qsort_r(p->receivers, (size_t)p->n_receivers, sizeof *p->receivers, by_room, p);
    for (int i = 0; i < p->n_receivers; i++)
        settle(p, i);
}

/* The first receiver with that much room of it. */
static int first_with(const struct packing *p, int64_t need)
{
    return LOWER_BOUND(i, p->n_receivers, state_room(p->s, p->receivers[i], p->scarcest) < need);
}

/* Of the tightest hosts that can take it, this many are weighed against one another. */
#define WEIGHED 48
/* With this many receivers, the search for a better host ends soon after the first that fits.
 * Otherwise packing would be quadratic in the size of the fleet. */
#define MANY_RECEIVERS 1024
#define FURTHER_HOSTS 128

static bool place(struct packing *p, int vm)
{
    int best = -1, weighed = 0;
    int further = p->n_receivers >= MANY_RECEIVERS ? FURTHER_HOSTS : p->n_receivers;
    double least = 0;
    verdicts_enter(p->x->l->verdicts, p->s->at);
    for (int i = first_with(p, inst_demand(p->in, vm)[p->scarcest]);
         i < p->n_receivers && weighed < WEIGHED; i++) {
        int h = p->receivers[i];
        if (p->full[h])
            continue;
        if (best >= 0 && least_waste(p, vm, h) >= least)
            break; /* all that follow have more room left */
        if (best >= 0 && further-- == 0)
            break;
        if (!state_has_room(p->s, vm, h, NULL))
            continue;
        double w = waste(p, vm, h);
        if ((best >= 0 && w >= least) || !can_enter(p, vm, h))
            continue;
        best = i;
        least = w;
        weighed++;
    }
    if (best < 0)
        return false;
    solve_move_block(p->x, vm, p->receivers[best]);
    settle(p, best);
    return true;
}

static void add_receiver(struct packing *p, int host)
{
    p->takes[host] = !p->in->closed[host];
    if (p->takes[host])
        p->receivers[p->n_receivers++] = host;
}

/* A host that was to be emptied stays in use: its VMs come home, and it takes others. */
static void keep_host(struct packing *p, int host)
{
    const struct model_host *h = &p->x->l->m->hosts[host];
    for (int i = 0; i < h->n_vms; i++)
        if (p->in->initial[h->vms[i]] >= 0)
            state_move(p->s, h->vms[i], host);
    p->emptied[host] = false;
    add_receiver(p, host);
}

static void pack(struct packing *p)
{
    int64_t scale = MIN(p->n_receivers, ROOM_HOSTS_MAX), budget = ROOM_ALL * scale;
    for (int i = 0; i < p->n_vms; i++) {
        int vm = p->vms[i], home = p->s->at[vm];
        if (!p->emptied[home])
            continue;
        bool may_move = solve_may_move(p->x, vm);
        if (may_move && place(p, vm))
            continue;
        if (!may_move || !room_make(p->x, p->takes, vm, ROOM_EACH * scale, &budget))
            keep_host(p, home);
        sort_receivers(p);
    }
}

/* Returns true if a host in use could take the VM, were it not for its capacity. */
static bool has_receiver(const struct packing *p, int vm)
{
    bool found = false;
    p->x->l->verdicts->deferred = true;
    for (int h = 0; h < p->in->n_hosts && !found; h++)
        found = h != p->s->at[vm] && !p->in->closed[h] && donors_host_may_receive_vms(p->x, h) &&
                (p->in->joined[vm] || state_broken_rule(p->s, vm, h) < 0) &&
                p->in->allowed(p->in->allowed_ctx, vm, h);
    p->x->l->verdicts->deferred = false;
    return found;
}

static bool has_tied_vm(const struct packing *p, const struct model_host *h)
{
    for (int i = 0; i < h->n_vms; i++)
        if (p->in->initial[h->vms[i]] >= 0 && !has_receiver(p, h->vms[i]))
            return true;
    return false;
}

static int64_t count_chosen_vms(const struct donors *d, const bool *chosen)
{
    int64_t n = 0;
    for (const struct donor *donor = d->by_moves; donor < d->by_moves + d->n; donor++)
        if (chosen[donor->host])
            n += donor->n_vms;
    return n;
}

/* Of the chosen hosts, those that the allowed moves can empty: a partly emptied host saves nothing.
 * If `reserve` is set, the others receive no VMs, because a later plan will empty them. */
static void prepare(struct packing *p, const bool *chosen, bool reserve)
{
    const struct donors *d = p->donors;
    int64_t moves = solve_moves_left(p->x);
    bool moves_are_scarce = count_chosen_vms(d, chosen) > moves;
    p->n_vms = p->n_receivers = 0;
    memset(p->emptied, 0, (size_t)p->in->n_hosts * sizeof *p->emptied);
    memset(p->takes, 0, (size_t)p->in->n_hosts * sizeof *p->takes);
    for (const struct donor *donor = d->by_moves; donor < d->by_moves + d->n; donor++) {
        const struct model_host *h = &p->x->l->m->hosts[donor->host];
        p->x->limited = p->x->limited || (chosen[donor->host] && donor->n_vms > moves);
        if (!chosen[donor->host] || donor->n_vms > moves)
            continue;
        /* Otherwise the same few hosts would use up the moves of every plan, and stay in use. */
        if (moves_are_scarce && has_tied_vm(p, h))
            continue;
        moves -= donor->n_vms;
        p->emptied[donor->host] = true;
        for (int k = 0; k < h->n_vms; k++)
            if (p->in->initial[h->vms[k]] >= 0 && p->x->l->block[h->vms[k]] == h->vms[k])
                p->vms[p->n_vms++] = h->vms[k];
    }
    for (int h = 0; h < p->in->n_hosts; h++) {
        p->widest = MAX(p->widest, inst_capacity(p->in, h)[p->scarcest]);
        if (donors_host_may_receive_vms(p->x, h) && !p->emptied[h] && !(reserve && chosen[h]))
            add_receiver(p, h);
    }
    for (int i = 0; i < p->n_vms; i++)
        for (int r = 0; r < p->in->n_resources; r++)
            p->least[r] = MIN(i == 0 ? INT64_MAX : p->least[r], inst_demand(p->in, p->vms[i])[r]);
    sort_vms(p);
    sort_receivers(p);
}

/* ---- the best of several sets ---- */

struct outcome {
    int *at;
    int freed;
    double moves; /* number of moves, minus a credit for the freed hosts' idle power */
};

/* Pack one set, and keep the result if it is the best so far. Returns whether every host that the
 * allowed moves can empty was emptied. */
static bool attempt(struct packing *p, const bool *chosen, bool reserve, struct outcome *best)
{
    int planned = 0, freed = 0;
    prepare(p, chosen, reserve);
    for (int h = 0; h < p->in->n_hosts; h++)
        planned += p->emptied[h];
    pack(p);
    double moves = p->s->n_moved;
    for (const struct donor *d = p->donors->by_moves; d < p->donors->by_moves + p->donors->n; d++) {
        if (!p->emptied[d->host])
            continue;
        freed++;
        moves += d->moves - d->n_vms;
    }
    if (freed > best->freed || (freed == best->freed && moves < best->moves - 0.001)) {
        memcpy(best->at, p->s->at, (size_t)p->in->n_vms * sizeof *best->at);
        best->freed = freed;
        best->moves = moves;
    }
    state_assign(p->s, p->in->initial);
    return freed == planned && planned > 0;
}

static bool attempt_set(struct packing *p, int n, enum donors_order order, struct outcome *best)
{
    _cleanup_(freep) bool *chosen = xcalloc((size_t)p->in->n_hosts + 1, sizeof *chosen);
    donors_choose(p->donors, n, order, chosen);
    return attempt(p, chosen, true, best);
}

/* The sums ignore rules and filters. So finally try the hosts with the fewest VMs, whatever their
 * size, while all others receive. */
static void attempt_lightest(struct packing *p, struct outcome *best)
{
    _cleanup_(freep) bool *chosen = xcalloc((size_t)p->in->n_hosts + 1, sizeof *chosen);
    for (int i = 0; i < p->donors->most; i++)
        chosen[p->donors->by_moves[i].host] = true;
    attempt(p, chosen, false, best);
}

/* In a very large fleet, each set takes a second to pack. Further sets are not tried if they could
 * free at most one host more in this many. */
#define NEGLIGIBLE_ONE_IN 1000

static bool is_near_bound(const struct packing *p, const struct outcome *best)
{
    return best->freed >= NEGLIGIBLE_ONE_IN &&
           p->donors->most - best->freed <= best->freed / NEGLIGIBLE_ONE_IN;
}

static void search(struct packing *p)
{
    _cleanup_(freep) int *at = xmemdup(p->s->at, (size_t)MAX(p->in->n_vms, 1) * sizeof *at);
    struct outcome best = {.at = at};
    int most = p->donors->most;
    if (!attempt_set(p, most, DONORS_FEWEST_MOVES, &best) && !is_near_bound(p, &best) &&
        !attempt_set(p, most, DONORS_SMALLEST, &best) && !solve_out_of_effort(p->x)) {
        if (most > 1)
            attempt_set(p, MIN(best.freed + 1, most - 1), DONORS_FEWEST_MOVES, &best);
        attempt_lightest(p, &best);
    }
    state_assign(p->s, at);
}

static void say_why_not(struct solve *x, const struct donors *d)
{
    int fewest = INT32_MAX;
    for (int i = 0; i < d->n; i++)
        fewest = MIN(fewest, d->by_moves[i].n_vms);
    if (d->n > 0 && fewest > solve_moves_left(x)) {
        x->limited = true;
        snprintf(x->reason, sizeof x->reason,
                 "no host can be emptied with %" PRId64 " moves: the least needs %d",
                 x->p->max_moves, fewest);
    } else if (d->most == 0) {
        snprintf(
            x->reason, sizeof x->reason,
            d->n == 0
                ? "no host can be emptied with a benefit that outweighs the cost of the migrations"
                : "no host can be emptied, because its VMs do not fit on the other hosts that are "
                  "in use");
    }
}

static void refuse_hosts_over_write_budget(struct solve *x)
{
    const struct planner_problem *p = x->p;
    for (int h = 0; h < p->model->n_hosts && disk_writes_are_limited(p); h++) {
        struct fit_refusal why;
        bool is_source = p->n_sources == 0 || ARRAY_CONTAINS(p->sources, p->n_sources, h);
        if (!is_source || (p->awake != NULL && p->awake[h]))
            continue;
        if (disk_writes_check_emptying(p->model, h, &why) == FIT_OK ||
            sleeping_reserve_host_has_pinned_vm(p->model, h, NULL))
            continue;
        solve_refuse(x, MODEL_NONE, h, fit_code_name(why.code))->why = why;
        snprintf(x->reason, sizeof x->reason, "%s", why.message);
    }
}

void solve_consolidate(struct solve *x)
{
    const struct instance *in = x->s->in;
    size_t hosts = (size_t)in->n_hosts + 1;
    _cleanup_(donors_done) struct donors donors;
    donors_init(&donors, x);
    say_why_not(x, &donors);
    if (donors.n == 0)
        refuse_hosts_over_write_budget(x);
    if (donors.most == 0)
        return;
    struct packing p = {.x = x,
                        .s = x->s,
                        .in = in,
                        .donors = &donors,
                        .scarcest = donors.scarcest,
                        .scarcity = donors.scarcity,
                        .emptied = xcalloc(hosts, sizeof *p.emptied),
                        .takes = xcalloc(hosts, sizeof *p.takes),
                        .full = xcalloc(hosts, sizeof *p.full),
                        .receivers = xcalloc(hosts, sizeof *p.receivers),
                        .vms = xcalloc((size_t)in->n_vms + 1, sizeof *p.vms)};
    search(&p);
    free(p.emptied);
    free(p.takes);
    free(p.full);
    free(p.receivers);
    free(p.vms);
}
