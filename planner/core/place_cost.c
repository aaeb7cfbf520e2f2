/* place_cost.c - rank the hosts that can take a VM.
 *
 * While the cluster has plenty of capacity, the least loaded host wins. As the cluster fills,
 * packing takes over: a placement that destroys a slot for a scarce VM size costs more, so that
 * small VMs fill the small gaps and large gaps stay open. The cluster's own VMs stand for future
 * requests, as in fragmentation gradient descent (Weng et al., USENIX ATC 2023). In a nearly full
 * cluster, a large gap would serve more VMs if small ones took it, so its protection fades.
 * The weights were fitted to the workloads of tests/bench/admission.c with seeds from 1000 to 1599.
 */
#include "planner/core/place_priv.h"

#include <math.h>

/* Spreading gives way to packing while the cluster's fuller resource rises between these shares. */
#define SPREAD_BELOW 0.68
#define PACK_ABOVE 0.86
/* From this share on, a slot loses worth with its size: in a full cluster, by FULL_DISCOUNT for
 * each average VM that would fit into the slot. */
#define NEARLY_FULL 0.935
#define FULL_DISCOUNT 0.37
/* The unit of all weights is the cost of a fully used CPU while the cluster is spread. */
#define SPREAD_MEMORY_WEIGHT 0.3
#define SPREAD_VCPU_WEIGHT 0.25
#define BURST_SHARE 0.5 /* of its idle vCPUs, which a VM may start to use */
#define BUSY_CPU 0.53   /* from this share on, CPU use during a burst costs more with its square */
#define SPREAD_BUSY_WEIGHT 8.0
#define PACK_BUSY_WEIGHT 23.5
#define SLOT_WEIGHT 6.5
#define VMS_PER_SLOT 15.0 /* a class with one slot for this many VMs is half scarce */
#define SHARE_EXPONENT 0.6
#define GAP_WEIGHT 2.1
#define SMALL_GAP_WEIGHT 1.2
#define SKEW_WEIGHT 11.5
#define PRESSURE_WEIGHT 0.1 /* for each percent of time in which tasks wait */

static size_t cell(const struct placing *x, int row, enum lower_resource r)
{
    return (size_t)row * (size_t)x->l->in.n_resources + r;
}

static int64_t demand(const struct placing *x, int vm, enum lower_resource r)
{
    return x->l->in.demand[cell(x, vm, r)];
}

static int64_t left(const struct placing *x, int host, enum lower_resource r)
{
    return x->l->in.capacity[cell(x, host, r)] - x->s->use[cell(x, host, r)];
}

void place_costs_init(struct placing *x)
{
    struct place_size_class all[PLACE_SIZE_CLASSES] = {0};
    for (int h = 0; h < x->n_hosts; h++)
        x->other_cores[h] = MAX(
            known_or_zero(x->m->hosts[h].used_cores) - x->s->use[cell(x, h, LOWER_CPU)], (milli)0);
    for (int v = 0; v < x->m->n_vms; v++) {
        int64_t mib = demand(x, v, LOWER_MEMORY);
        int k = 0;
        while (k + 1 < PLACE_SIZE_CLASSES && ((int64_t)512 << k) < mib)
            k++;
        all[k].vms += mib > 0;
        all[k].memory_mib = MAX(all[k].memory_mib, mib);
        all[k].vcpus += mib > 0 ? demand(x, v, LOWER_VCPUS) : 0;
    }
    for (int k = 0; k < PLACE_SIZE_CLASSES; k++) {
        if (all[k].vms == 0)
            continue;
        all[k].vcpus = MAX(all[k].vcpus / all[k].vms, (int64_t)1);
        x->classes[x->n_classes++] = all[k];
    }
}

static int64_t slots(const struct place_size_class *c, int64_t memory_mib, int64_t vcpus)
{
    return MAX(MIN(memory_mib / c->memory_mib, vcpus / c->vcpus), (int64_t)0);
}

static int64_t capacity(const struct placing *x, int host, enum lower_resource r)
{
    return MAX(x->l->in.capacity[cell(x, host, r)] + x->l->promised[cell(x, host, r)], (int64_t)1);
}

/* The share of the host's resource that is committed if `more` is added. */
static double share(const struct placing *x, int host, enum lower_resource r, int64_t more)
{
    return 1 - (double)(left(x, host, r) - more) / (double)capacity(x, host, r);
}

static void weigh_class(const struct placing *x, struct place_size_class *c, double all_vms)
{
    double n = 0, vms = (double)c->vms;
    for (int h = 0; h < x->n_hosts; h++)
        if (!x->l->in.closed[h])
            n += (double)slots(c, left(x, h, LOWER_MEMORY), left(x, h, LOWER_VCPUS));
    double scarcity = vms / (vms + VMS_PER_SLOT * n);
    c->slot_cost = scarcity * scarcity * pow(10 * vms / all_vms, SHARE_EXPONENT);
}

void place_costs_update(struct placing *x)
{
    double total[2] = {1, 1}, unused[2] = {1, 1}, hosts = 0, vms = 0;
    for (int h = 0; h < x->n_hosts; h++) {
        hosts += !x->l->in.closed[h];
        for (enum lower_resource r = LOWER_MEMORY; r <= LOWER_VCPUS && !x->l->in.closed[h]; r++) {
            total[r] += (double)capacity(x, h, r);
            unused[r] += (double)left(x, h, r);
        }
    }
    double fill = 1 - fmin(unused[LOWER_MEMORY] / total[LOWER_MEMORY],
                           unused[LOWER_VCPUS] / total[LOWER_VCPUS]);
    x->packing = fmin(fmax((fill - SPREAD_BELOW) / (PACK_ABOVE - SPREAD_BELOW), 0), 1);
    x->mean_host_mib = total[LOWER_MEMORY] / fmax(hosts, 1);
    for (int k = 0; k < x->n_classes; k++)
        vms += (double)x->classes[k].vms;
    double mean_vm_mib = fmax(total[LOWER_MEMORY] - unused[LOWER_MEMORY], 1) / fmax(vms, 1);
    double fullness = fmin(fmax((fill - NEARLY_FULL) / (1 - NEARLY_FULL), 0), 1);
    for (struct place_size_class *c = x->classes; c < x->classes + x->n_classes; c++) {
        weigh_class(x, c, vms);
        c->slot_cost *= 1 - FULL_DISCOUNT * fullness * (double)c->memory_mib / mean_vm_mib;
    }
}

double place_cpu_after(const struct placing *x, int vm, int host)
{
    milli used =
        x->other_cores[host] + x->s->use[cell(x, host, LOWER_CPU)] + demand(x, vm, LOWER_CPU);
    return (double)used / (double)MAX(x->m->hosts[host].cores, (milli)1);
}

double place_memory_after(const struct placing *x, int vm, int host)
{
    return share(x, host, LOWER_MEMORY, demand(x, vm, LOWER_MEMORY));
}

static double lost_slots_cost(const struct placing *x, int vm, int host)
{
    int64_t memory = left(x, host, LOWER_MEMORY), vcpus = left(x, host, LOWER_VCPUS);
    double cost = 0;
    for (const struct place_size_class *c = x->classes; c < x->classes + x->n_classes; c++) {
        int64_t after =
            slots(c, memory - demand(x, vm, LOWER_MEMORY), vcpus - demand(x, vm, LOWER_VCPUS));
        cost += (double)(slots(c, memory, vcpus) - after) * c->slot_cost;
    }
    return cost;
}

/* Prefers a tight fit, and a host whose memory and vCPUs will run out together. */
static double packing_cost(const struct placing *x, int vm, int host)
{
    double vcpus = share(x, host, LOWER_VCPUS, demand(x, vm, LOWER_VCPUS));
    double skew = place_memory_after(x, vm, host) - vcpus;
    double skew_before = share(x, host, LOWER_MEMORY, 0) - share(x, host, LOWER_VCPUS, 0);
    double gap =
        (double)(left(x, host, LOWER_MEMORY) - demand(x, vm, LOWER_MEMORY)) / x->mean_host_mib;
    return SLOT_WEIGHT * lost_slots_cost(x, vm, host) + GAP_WEIGHT * gap +
           SMALL_GAP_WEIGHT * sqrt(fmax(gap, 0)) +
           SKEW_WEIGHT * (skew * skew - skew_before * skew_before);
}

/* Ten degrees above the warm temperature cost one unit. */
static double strain_cost(const struct model_host *h)
{
    milli warm = MAX(known_or_zero(h->cpu_celsius) - (milli)PLACE_WARM_CELSIUS * 1000, (milli)0);
    milli waits = MAX(known_or_zero(h->pressure_cpu), known_or_zero(h->pressure_memory));
    return (double)warm / 10000 + PRESSURE_WEIGHT * (double)waits / 1000;
}

/* The host's CPU use if the VM becomes busy; 1 is full. */
static double cpu_in_burst(const struct placing *x, int vm, int host)
{
    milli idle = MAX(1000 * demand(x, vm, LOWER_VCPUS) - demand(x, vm, LOWER_CPU), (milli)0);
    return place_cpu_after(x, vm, host) +
           BURST_SHARE * (double)idle / (double)MAX(x->m->hosts[host].cores, (milli)1);
}

double place_cost(const struct placing *x, int vm, int host)
{
    double busy = fmax(cpu_in_burst(x, vm, host) - BUSY_CPU, 0);
    double spread = place_cpu_after(x, vm, host) + SPREAD_BUSY_WEIGHT * busy * busy +
                    SPREAD_MEMORY_WEIGHT * place_memory_after(x, vm, host) +
                    SPREAD_VCPU_WEIGHT * share(x, host, LOWER_VCPUS, demand(x, vm, LOWER_VCPUS));
    double packed = x->packing > 0 ? packing_cost(x, vm, host) + PACK_BUSY_WEIGHT * busy * busy : 0;
    return (1 - x->packing) * spread + x->packing * packed + strain_cost(&x->m->hosts[host]);
}
