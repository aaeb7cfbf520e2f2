/* rank.c - the cost of putting a new VM on a host.
 *
 * While the cluster has plenty of capacity, the least loaded host wins. As the cluster fills, a
 * placement also costs the admissions that it is expected to prevent:
 *
 * - Slots. The cluster's own VMs stand for future requests, as in fragmentation gradient descent
 *   (Weng et al., USENIX ATC 2023). The capacity for one more VM of a size class is worth more if
 *   the cluster has few such slots.
 * - Price. In an almost full cluster, a large VM takes the capacity of several later VMs, like the
 *   implied cost of a call in a loss network. That price is subtracted from a slot's worth. The
 *   worth of large slots then becomes negative, and small VMs may use them up.
 * - Skew. A host that runs out of one resource strands the other.
 *
 * The weights were fitted to the workloads of tests/bench/admission.c. Never fit them with the
 * seeds of the figures in tests/bench/README.md. */
#include "planner/core/rank.h"

#include <math.h>

#include "proto/base/util.h"

/* Packing is phased in while the cluster's fuller resource rises between these shares. */
#define SPREAD_BELOW 0.62
#define PACK_ABOVE 0.72

#define SPREAD_MEMORY_WEIGHT 0.3
#define SPREAD_VCPU_WEIGHT 0.25
#define SPREAD_BURST 0.5 /* the share of its idle vCPUs that a VM may start to use */
#define SPREAD_BUSY 0.53 /* above this share, CPU use in a burst costs more with its square */
#define SPREAD_BUSY_WEIGHT 8.0

#define SLOT_WEIGHT 14.0  /* the worth of the last slot for a typical VM, without the price */
#define MINOR_CLASS 0.015 /* a class with a smaller share of the used capacity is ignored */
#define UNSEEN_SIZE 3.0   /* in typical VMs; an extra class stands for rare, large requests */
#define UNSEEN_VMS 0.5    /* in that class */
#define FULL_PRICE 1.1    /* the VMs that a typical VM displaces in a full cluster */
#define SPARE_WEIGHT 1.5  /* prefers hosts with more free capacity, measured in mean hosts */
#define SKEW_WEIGHT 24.0
#define SKEW_TARGET 1.1 /* above 1, so the other resource should always be the less used one */
#define PACK_BUSY 0.55  /* like SPREAD_BUSY, for a burst of all vCPUs */
#define PACK_BUSY_WEIGHT 6.0

/* How a slot contributes to the gain from admitting a VM, or to the price of that VM. */
struct slot_effect {
    double turnover; /* the running VMs of the class that one open slot outweighs */
    double partial;  /* the effect of an almost complete slot, which a departure will complete */
};

static const struct slot_effect gain = {2.4, 0.7}, loss = {1.2, 0.4};

static double square(double x)
{
    return x * x;
}

static double excess(double x, double limit)
{
    return x > limit ? x - limit : 0;
}

/* ---- the cluster ---- */

static int class_of(int64_t size, enum rank_resource resource)
{
    int64_t step = resource == RANK_MIB ? (size - 1) / 1024 : size - 1;
    int k = 0;
    for (; step >= 8; step /= 2)
        k += 4;
    return MIN(k + (int)step, RANK_CLASSES - 1);
}

void rank_count_vm(struct rank *r, const struct rank_vm *vm)
{
    for (enum rank_resource i = RANK_MIB; i < RANK_RESOURCES; i++) {
        if (vm->size[i] <= 0)
            continue;
        struct rank_class *c = &r->classes[i][class_of(vm->size[i], i)];
        double size = (double)vm->size[i];
        c->vms++;
        c->largest = MAX(c->largest, size);
        c->sum += size;
        c->squares += size * size;
        c->other_sum += (double)vm->size[i == RANK_MIB ? RANK_VCPUS : RANK_MIB];
    }
}

/* The number of slots in this free capacity, with a fraction. The addition of 0.01 keeps an exact
 * fit from being rounded down. */
static double slots_in(const struct rank_slot *s, double scarce, double other)
{
    double n = MIN((scarce + 0.01) * s->per_scarce, (other + 0.01) * s->per_other);
    return MIN(MAX(n, 0.0), 1e9);
}

static double whole(double slots)
{
    return (double)(int64_t)slots;
}

/* From 0 to 1: how likely it is that a request will depend on one of the open slots. */
static double scarcity(struct slot_effect effect, double vms, double open)
{
    return square(vms / (vms + effect.turnover * open));
}

/* A typical VM has the mean size of the VMs, weighted by their size. A full cluster refuses VMs in
 * proportion to their size, so this is also the mean size of a refused VM. */
static void weigh_slots(struct rank *r, double used, double typical_vm, double price, int n_hosts,
                        struct rank_host (*host_at)(const void *ctx, int i), const void *ctx)
{
    double vms[RANK_CLASSES + 1] = {UNSEEN_VMS}, open[RANK_CLASSES + 1] = {0};
    int n = 0;
    r->slots[n++] =
        (struct rank_slot){.per_scarce = 1 / (UNSEEN_SIZE * typical_vm), .per_other = 1};
    for (int k = 0; k < RANK_CLASSES; k++) {
        const struct rank_class *c = &r->classes[r->scarce][k];
        if (c->sum <= MINOR_CLASS * used)
            continue;
        vms[n] = c->vms;
        r->slots[n++] = (struct rank_slot){.per_scarce = 1 / c->largest,
                                           .per_other = c->vms / fmax(c->other_sum, 1)};
    }
    for (int i = 0; i < n_hosts; i++) {
        struct rank_host h = host_at(ctx, i);
        for (int k = 0; k < n && !h.closed; k++)
            open[k] += whole(slots_in(&r->slots[k], h.left[r->scarce], h.left[r->other]));
    }
    for (int k = 0; k < n; k++) {
        struct rank_slot *s = &r->slots[k];
        double size = 1 / (s->per_scarce * typical_vm);
        double gained = scarcity(gain, vms[k], open[k]);
        double lost = scarcity(loss, vms[k], open[k]) * price * square(size);
        s->worth = SLOT_WEIGHT * size * (gained - lost);
        s->partial_worth = SLOT_WEIGHT * size * (gain.partial * gained - loss.partial * lost);
    }
    r->n_slots = n;
}

void rank_survey(struct rank *r, int n_hosts, struct rank_host (*host_at)(const void *ctx, int i),
                 const void *ctx)
{
    double total[RANK_RESOURCES] = {1, 1}, left[RANK_RESOURCES] = {1, 1};
    double hosts = 0, sum = 0, squares = 0;
    for (int i = 0; i < n_hosts; i++) {
        struct rank_host h = host_at(ctx, i);
        hosts += !h.closed;
        for (int k = 0; k < RANK_RESOURCES && !h.closed; k++) {
            total[k] += h.capacity[k];
            left[k] += h.left[k];
        }
    }
    bool vcpus = left[RANK_VCPUS] / total[RANK_VCPUS] < left[RANK_MIB] / total[RANK_MIB];
    r->scarce = vcpus ? RANK_VCPUS : RANK_MIB;
    r->other = vcpus ? RANK_MIB : RANK_VCPUS;
    double fill = 1 - left[r->scarce] / total[r->scarce];
    r->packing = fmin(excess(fill, SPREAD_BELOW) / (PACK_ABOVE - SPREAD_BELOW), 1);
    if (r->packing <= 0)
        return;
    for (int k = 0; k < RANK_CLASSES; k++) {
        sum += r->classes[r->scarce][k].sum;
        squares += r->classes[r->scarce][k].squares;
    }
    /* The price falls with the free capacity, and more slowly if the demand fluctuates more. The
     * deviation is that of the total demand if VMs come and go independently. */
    double typical_vm = fmax(squares, 1) / fmax(sum, 1), deviation = sqrt(squares + 1);
    double shortage = exp(-excess(left[r->scarce], 0) / sqrt(typical_vm * deviation));
    r->spare_worth = SPARE_WEIGHT * (1 + shortage) * hosts / total[r->scarce];
    weigh_slots(r, sum, typical_vm, FULL_PRICE * shortage, n_hosts, host_at, ctx);
}

/* ---- one host ---- */

static double spreading_cost(const struct rank_vm *vm, const struct rank_host *h)
{
    double mib = (double)vm->size[RANK_MIB], vcpus = (double)vm->size[RANK_VCPUS];
    double cpu = (h->used_cores + vm->cores) / h->cores;
    double burst = cpu + SPREAD_BURST * excess(vcpus, vm->cores) / h->cores;
    return cpu + SPREAD_BUSY_WEIGHT * square(excess(burst, SPREAD_BUSY)) +
           SPREAD_MEMORY_WEIGHT * (1 - (h->left[RANK_MIB] - mib) / h->capacity[RANK_MIB]) +
           SPREAD_VCPU_WEIGHT * (1 - (h->left[RANK_VCPUS] - vcpus) / h->capacity[RANK_VCPUS]);
}

/* The worth of the host if it has this much capacity left. */
static double worth(const struct rank *r, const struct rank_host *h, double scarce, double other)
{
    double skew = other / h->capacity[r->other] - scarce / h->capacity[r->scarce] - SKEW_TARGET;
    double sum = -SKEW_WEIGHT * square(skew);
    for (const struct rank_slot *s = r->slots; s < r->slots + r->n_slots; s++) {
        double n = slots_in(s, scarce, other);
        sum += s->worth * whole(n) + s->partial_worth * square(n - whole(n));
    }
    return sum;
}

static double packing_cost(const struct rank *r, const struct rank_vm *vm,
                           const struct rank_host *h)
{
    double scarce = h->left[r->scarce] - (double)vm->size[r->scarce];
    double other = h->left[r->other] - (double)vm->size[r->other];
    double lost = worth(r, h, h->left[r->scarce], h->left[r->other]) - worth(r, h, scarce, other);
    double burst = (h->used_cores + (double)vm->size[RANK_VCPUS]) / h->cores;
    return lost + PACK_BUSY_WEIGHT * square(excess(burst, PACK_BUSY)) - r->spare_worth * scarce;
}

double rank_cost(const struct rank *r, const struct rank_vm *vm, const struct rank_host *h)
{
    double packed = r->packing > 0 ? packing_cost(r, vm, h) : 0;
    return spreading_cost(vm, h) + r->packing * packed;
}
