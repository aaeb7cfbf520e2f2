/* place_cost.c - the cost of a host that can take a VM: the cost from rank.h, and the host's
 * temperature and pressure. */
#include "planner/core/model/thermal_model.h"
#include "planner/core/place_priv.h"

#define AMPLE_HEADROOM 20000 /* thousandths of a degree */
#define PRESSURE_WEIGHT 0.1  /* for each percent of time in which tasks wait */

static struct rank_vm vm_at(const struct instance *in, int vm)
{
    const int64_t *d = inst_demand(in, vm);
    return (struct rank_vm){.size = {d[LOWER_MEMORY], d[LOWER_VCPUS]},
                            .cores = (double)d[LOWER_CPU] / 1000};
}

static int64_t capacity(const struct placing *x, int host, enum lower_resource r)
{
    size_t at = (size_t)host * (size_t)x->l->in.n_resources + r;
    return MAX(x->l->in.capacity[at] + x->l->promised[at], (int64_t)1);
}

static struct rank_host host_at(const void *placing, int host)
{
    const struct placing *x = placing;
    milli used = x->other_cores[host] + state_use(x->s, host)[LOWER_CPU];
    return (struct rank_host){.closed = x->l->in.closed[host],
                              .capacity = {(double)capacity(x, host, LOWER_MEMORY),
                                           (double)capacity(x, host, LOWER_VCPUS)},
                              .left = {(double)state_room(x->s, host, LOWER_MEMORY),
                                       (double)state_room(x->s, host, LOWER_VCPUS)},
                              .cores = (double)MAX(x->m->hosts[host].cores, (milli)1) / 1000,
                              .used_cores = (double)used / 1000};
}

void place_costs_init(struct placing *x)
{
    for (int h = 0; h < x->n_hosts; h++)
        x->other_cores[h] =
            MAX(known_or_zero(x->m->hosts[h].used_cores) - state_use(x->s, h)[LOWER_CPU], (milli)0);
    x->rank = x->job->lowering->sizes;
}

void place_count_sizes(const struct instance *in, struct rank *ret)
{
    for (int v = 0; v < in->n_vms; v++) {
        struct rank_vm vm = vm_at(in, v);
        rank_count_vm(ret, &vm);
    }
}

void place_costs_update(struct placing *x)
{
    rank_survey(&x->rank, x->n_hosts, host_at, x);
}

double place_cpu_after(const struct placing *x, int vm, int host)
{
    milli used = x->other_cores[host] + state_use(x->s, host)[LOWER_CPU] +
                 inst_demand(x->s->in, vm)[LOWER_CPU];
    return (double)used / (double)MAX(x->m->hosts[host].cores, (milli)1);
}

double place_memory_after(const struct placing *x, int vm, int host)
{
    int64_t after = state_room(x->s, host, LOWER_MEMORY) - inst_demand(x->s->in, vm)[LOWER_MEMORY];
    return 1 - (double)after / (double)capacity(x, host, LOWER_MEMORY);
}

struct figures place_figures_after(const struct placing *x, int vm, int host)
{
    const struct model_host *h = &x->m->hosts[host];
    const struct model_vm *v = &x->m->vms[vm];
    milli cores = sat_add(x->added_cores[host], known_or_zero(v->cpu_used_cores));
    int64_t mib = sat_add(x->added_mib[host], known_or_zero(v->memory_mib));
    const struct model_vm arrivals = {.cpu_used_cores = cores, .memory_used_mib = mib};
    milli heat = sat_mul(cores, known_or_zero(figures_heat_per_core(h))) / 1000;
    struct figures f = {.used_cores = h->used_cores,
                        .memory_needed_mib = h->used_mib,
                        .cpu_celsius = h->cpu_celsius};
    figures_move(&f, &arrivals, heat, 1);
    /* Telling caches apart reads all VMs of the host, so it is done only if memory seems short. */
    if (known_or_zero(fitness_room(h, &f, &fitness_bounds[FITNESS_FIT], FITNESS_MEMORY)) < 0) {
        figures_of_host(x->m, host, &f);
        figures_move(&f, &arrivals, heat, 1);
    }
    return f;
}

/* Of two healthy hosts, the one that is further from overheating is better. Ten degrees cost one
 * unit. */
static double strain_cost(const struct model_host *h)
{
    milli warm = MAX(known_or_zero(h->cpu_celsius) - host_cpu_limit(h) + AMPLE_HEADROOM, (milli)0);
    milli waits = MAX(known_or_zero(h->pressure_cpu), known_or_zero(h->pressure_memory));
    return (double)warm / 10000 + PRESSURE_WEIGHT * (double)waits / 1000;
}

double place_cost(const struct placing *x, int vm, int host)
{
    struct rank_vm v = vm_at(&x->l->in, vm);
    struct rank_host h = host_at(x, host);
    return rank_cost(&x->rank, &v, &h) + strain_cost(&x->m->hosts[host]);
}
