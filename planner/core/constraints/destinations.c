#include "planner/core/constraints/destinations.h"

#include <stdio.h>

#include "planner/core/search/state_parts.h"

#define WHOLE 100000                  /* 100 % */
#define AMOUNT_MAX ((int64_t)1 << 36) /* keeps the arithmetic of the cost curves within 64 bits */
#define WARM_UP_MS 360000 /* in this time, the load of an arrival shows in the temperature */

/* The cost of a host's load starts at the bound of FITNESS_FIT, and is counted in steps. After
 * STEPS_TO_HARM steps, the resource is exhausted. One step outweighs a rank of preference, and five
 * steps of harm outweigh a should rule. The square term spreads the excess over the hosts. */
#define STEPS_TO_HARM 20
#define STEP_COST 20000
#define STEP_SQUARE_COST 1000
#define HARM_STEP_COST 200000
/* The costs of an arrival on a host in a poor condition. */
#define UNCOMFORTABLE_COST 200000
#define HARMED_COST 5000000
#define HOT_AIR_COST 20000000
#define FAILING_COST 1000000000

/* A calm VM uses at most this share of a host's cores, and a source takes twice as much in all. */
#define CALM_PERCENT 2

struct destination {
    int64_t room[FITNESS_HARMED][FITNESS_RESOURCES]; /* as measured, or QUANTITY_UNKNOWN */
    int64_t added[FITNESS_RESOURCES];                /* since the measurement */
    int64_t condition_cost;
};

struct destinations {
    const struct model *m;
    struct arena arena;
    struct fitness_bounds bounds[FITNESS_HARMED];
    struct fitness_bound named[FITNESS_HARMED][FITNESS_MEMORY + 1]; /* for messages */
    bool may_use_hot_air;
    struct destination *hosts;
    int64_t *cores, *memory;          /* [n_vms] */
    int64_t *heat_per_core;           /* [n_hosts] */
    int64_t *span[FITNESS_RESOURCES]; /* [n_hosts] the amount of 100 steps; 0: no cost */
    int64_t step_costs[PLANNER_CURVE_POINTS];
    enum fitness_resource limited[FITNESS_RESOURCES]; /* the resources that some host measures */
    int n_limited;
};

enum fitness_level destinations_worst_level(enum planner_need need)
{
    static const enum fitness_level levels[] = {
        [NEED_UNCHECKED] = FITNESS_HARMED, [NEED_OPTIONAL] = FITNESS_FIT,
        [NEED_RELIEF] = FITNESS_TIGHT,     [NEED_SHORTAGE] = FITNESS_FULL,
        [NEED_NECESSARY] = FITNESS_HARMED, [NEED_EMERGENCY] = FITNESS_HARMED};

    return levels[need];
}

enum planner_need destinations_need_of_goal(enum planner_mode mode)
{
    static const enum planner_need needs[] = {
        [PLANNER_BALANCE] = NEED_OPTIONAL,  [PLANNER_CONSOLIDATE] = NEED_OPTIONAL,
        [PLANNER_RELIEVE] = NEED_RELIEF,    [PLANNER_SECURE] = NEED_RELIEF,
        [PLANNER_DRAIN] = NEED_NECESSARY,   [PLANNER_ENFORCE] = NEED_NECESSARY,
        [PLANNER_RESTART] = NEED_EMERGENCY, [PLANNER_MOVES] = NEED_UNCHECKED};

    return needs[mode];
}

/* ---- measuring ---- */

static int64_t *new_amounts(struct destinations *d, int n)
{
    return arena_array(&d->arena, (size_t)n + 1, sizeof(int64_t));
}

static int64_t clamp_amount(int64_t amount, int64_t least)
{
    return MIN(MAX(amount, least), AMOUNT_MAX);
}

static int64_t *loads_of(const struct destinations *d, enum fitness_resource r)
{
    return r == FITNESS_MEMORY ? d->memory : d->cores;
}

static struct fitness_bounds bounds_for(const struct planner_problem *p, enum fitness_level level)
{
    const struct planner_fitness *terms = &p->fitness;
    struct fitness_bounds b = fitness_bounds[level];
    if (terms->pressure > 0)
        b.cpu_pressure = b.memory_pressure = terms->pressure;
    /* Such work passes every bound if it must, so a policy has no reason to raise one. */
    if (destinations_worst_level(terms->need) == FITNESS_HARMED)
        return b;
    b.cpu = MAX(b.cpu, terms->cpu);
    b.memory = MAX(b.memory, terms->memory);
    if (p->mode == PLANNER_CONSOLIDATE || p->packed)
        b.cpu = MAX(b.cpu, MIN(lower_safety_pct(p) * 1000, (milli)WHOLE));
    if (terms->has_heat_limit)
        b.heat_margin = 0;
    if (terms->accepts_cpu_pressure)
        b.cpu_pressure = INT64_MAX;
    return b;
}

static milli mean_use_of_a_vcpu(const struct model *m)
{
    int64_t used = 0, vcpus = 0;
    for (const struct model_vm *vm = m->vms; vm < m->vms + m->n_vms; vm++)
        if (vm->state == VM_RUNNING && vm->cpu_used_cores != QUANTITY_UNKNOWN && vm->vcpus > 0) {
            used = sat_add(used, vm->cpu_used_cores);
            vcpus = sat_add(vcpus, vm->vcpus);
        }
    return vcpus > 0 ? used / vcpus : 0;
}

/* The sums over the VMs that a host had when it was measured. */
struct residents {
    milli cores;
    milli cold_cores; /* have arrived too recently to show in the temperature */
    int64_t mib;
};

/* A VM without measurements counts as an average VM that uses all its memory. */
static void measure_vms(struct destinations *d, msec now, struct residents *residents)
{
    const struct model *m = d->m;
    milli per_vcpu = mean_use_of_a_vcpu(m);
    for (int v = 0; v < m->n_vms; v++) {
        const struct model_vm *vm = &m->vms[v];
        if (vm->home == MODEL_NONE || !vm_takes_resources(vm))
            continue;
        milli cores = fitness_estimate_demand(&m->hosts[vm->home], vm->cpu_used_cores);
        if (cores == QUANTITY_UNKNOWN)
            cores = sat_mul(known_or_zero(vm->vcpus), per_vcpu);
        else if (vm->vcpus > 0)
            cores = MIN(cores, MAX(sat_mul(vm->vcpus, 1000), vm->cpu_used_cores));
        int64_t mib = vm->memory_used_mib;
        if (mib == QUANTITY_UNKNOWN)
            mib = known_or_zero(vm->memory_mib);
        d->cores[v] = clamp_amount(cores, 1);
        /* Huge pages count as used from the time at which the host reserves them. */
        d->memory[v] = clamp_amount(fit_hugepages(vm) > 0 ? 0 : sat_mul(mib, 1000), 1);

        struct residents *sum = &residents[vm->home];
        sum->cores += d->cores[v];
        sum->mib = sat_add(sum->mib, mib);
        if (vm->last_move > sat_sub(now, WARM_UP_MS) && vm->last_move <= now)
            sum->cold_cores += d->cores[v] * (WARM_UP_MS - (now - vm->last_move)) / WARM_UP_MS;
        int to = vm->in_flight && vm->in_flight_to != MODEL_NONE ? vm->in_flight_to : vm->host;
        for (enum fitness_resource r = 0; to != vm->home && to >= 0 && r < FITNESS_RESOURCES; r++)
            d->hosts[to].added[r] += loads_of(d, r)[v];
    }
}

static struct figures figures_of(const struct model_host *h, const struct residents *residents)
{
    if (h->state == HOST_STANDBY)
        return (struct figures){.memory_needed_mib = known_or_zero(h->reserved_mib),
                                .cpu_celsius = QUANTITY_UNKNOWN};
    struct figures f = {.used_cores = h->used_cores,
                        .memory_needed_mib = figures_memory_needed(h, residents->mib),
                        .cpu_celsius = h->cpu_celsius};
    /* A saturated host reports less than its VMs ask for. */
    if (h->used_cores == QUANTITY_UNKNOWN || h->used_cores >= h->cores)
        f.used_cores = MAX(h->used_cores, residents->cores);
    return f;
}

static int64_t cost_of_condition(const struct model_host *h, milli own_pressure)
{
    struct fitness_bounds fit = fitness_bounds[FITNESS_FIT], full = fitness_bounds[FITNESS_FULL];
    if (own_pressure > 0)
        fit.cpu_pressure = fit.memory_pressure = full.cpu_pressure = full.memory_pressure =
            own_pressure;
    if (fitness_is_in_hot_air(h))
        return h->thermal.state == THERMAL_FAILING ? FAILING_COST : HOT_AIR_COST;
    if (fitness_check_condition(h, &fit, NULL, 0) == NULL)
        return 0;
    if (fitness_check_condition(h, &full, NULL, 0) == NULL)
        return UNCOMFORTABLE_COST;
    return HARMED_COST;
}

static void measure_host(struct destinations *d, int host, const struct residents *residents)
{
    static const struct fitness_bounds exhausted = {.cpu = WHOLE, .memory = WHOLE};
    struct destination *to = &d->hosts[host];
    struct model_host h = d->m->hosts[host];
    const struct figures f = figures_of(&h, residents);
    /* The temperature belongs to the load without the latest arrivals. */
    milli cold_cores = MIN(residents->cold_cores, known_or_zero(h.used_cores));
    h.used_cores -= cold_cores;
    d->heat_per_core[host] = figures_heat_per_core(&h);
    for (enum fitness_resource r = 0; r < FITNESS_RESOURCES; r++) {
        int64_t most = fitness_room(&h, &f, &exhausted, r);
        for (enum fitness_level level = 0; level < FITNESS_HARMED; level++)
            to->room[level][r] = QUANTITY_UNKNOWN;
        if (most == QUANTITY_UNKNOWN)
            continue;
        milli pending = r == FITNESS_HEAT ? cold_cores : 0;
        for (enum fitness_level level = 0; level < FITNESS_HARMED; level++)
            to->room[level][r] = clamp_amount(
                sat_sub(fitness_room(&h, &f, &d->bounds[level], r), pending), -AMOUNT_MAX);
        int64_t margin = sat_sub(most, fitness_room(&h, &f, &fitness_bounds[FITNESS_FIT], r));
        d->span[r][host] = clamp_amount(margin, 0) * 100 / STEPS_TO_HARM;
    }
}

static bool is_measured(const struct destinations *d, enum fitness_resource r)
{
    for (int h = 0; h < d->m->n_hosts; h++)
        if (d->hosts[h].room[FITNESS_FIT][r] != QUANTITY_UNKNOWN)
            return true;
    return false;
}

/* A running VM is safer where it is than in a failing room, unless all hosts are in that room. */
static bool may_use_hot_air(const struct planner_problem *p)
{
    const struct model *m = p->model;
    if (p->fitness.need == NEED_EMERGENCY || p->fitness.need == NEED_UNCHECKED)
        return true;
    return !fitness_has_cool_host(m->hosts, (size_t)m->n_hosts);
}

struct destinations *destinations_new(const struct planner_problem *p)
{
    const struct model *m = p->model;
    struct destinations *d = xcalloc(1, sizeof *d);
    _cleanup_(freep) struct residents *residents =
        xcalloc((size_t)m->n_hosts + 1, sizeof *residents);
    d->m = m;
    d->may_use_hot_air = may_use_hot_air(p);
    d->hosts = arena_array(&d->arena, (size_t)m->n_hosts + 1, sizeof *d->hosts);
    d->cores = new_amounts(d, m->n_vms);
    d->memory = new_amounts(d, m->n_vms);
    d->heat_per_core = new_amounts(d, m->n_hosts);
    for (enum fitness_resource r = 0; r < FITNESS_RESOURCES; r++)
        d->span[r] = new_amounts(d, m->n_hosts);
    for (enum fitness_level level = 0; level < FITNESS_HARMED; level++) {
        d->bounds[level] = bounds_for(p, level);
        d->named[level][FITNESS_CPU] =
            (struct fitness_bound){level, FITNESS_CPU, d->bounds[level].cpu};
        d->named[level][FITNESS_MEMORY] =
            (struct fitness_bound){level, FITNESS_MEMORY, d->bounds[level].memory};
    }
    for (int64_t step = 0; step < PLANNER_CURVE_POINTS; step++)
        d->step_costs[step] = STEP_COST * step + STEP_SQUARE_COST * step * step +
                              HARM_STEP_COST * MAX(step - STEPS_TO_HARM, (int64_t)0);
    measure_vms(d, p->now, residents);
    for (int h = 0; h < m->n_hosts; h++) {
        measure_host(d, h, &residents[h]);
        d->hosts[h].condition_cost = cost_of_condition(&m->hosts[h], p->fitness.pressure);
    }
    for (enum fitness_resource r = 0; r < FITNESS_RESOURCES; r++)
        if (is_measured(d, r))
            d->limited[d->n_limited++] = r;
    return d;
}

void destinations_free(struct destinations *d)
{
    if (d == NULL)
        return;
    arena_done(&d->arena);
    free(d);
}

/* ---- following a plan ---- */

void destinations_move(struct destinations *d, int vm, int from, int to)
{
    for (enum fitness_resource r = 0; r < FITNESS_RESOURCES; r++) {
        d->hosts[from].added[r] -= loads_of(d, r)[vm];
        d->hosts[to].added[r] += loads_of(d, r)[vm];
    }
}

static int64_t room_left(const struct destinations *d, int host, enum fitness_level level,
                         enum fitness_resource r)
{
    if (level == FITNESS_HARMED || d->hosts[host].room[level][r] == QUANTITY_UNKNOWN)
        return LOWER_PLENTY;
    return d->hosts[host].room[level][r] - d->hosts[host].added[r];
}

/* Returns true if the host takes no VM at this level. ret may be NULL. */
static bool is_closed(const struct destinations *d, int host, enum fitness_level level,
                      struct planner_verdict *ret)
{
    const struct model_host *h = &d->m->hosts[host];
    if (level == FITNESS_HARMED && (d->may_use_hot_air || !fitness_is_in_hot_air(h)))
        return false;
    const struct fitness_bounds *bounds =
        &d->bounds[level == FITNESS_HARMED ? FITNESS_FULL : level];
    const char *code = fitness_check_condition(h, bounds, NULL, 0);
    if (code != NULL && ret != NULL) {
        *ret = (struct planner_verdict){.reject = true};
        snprintf(ret->code, sizeof ret->code, "%s", code);
        fitness_check_condition(h, bounds, ret->message, sizeof ret->message);
    }
    return code != NULL;
}

enum fitness_level destinations_level(const struct destinations *d, int host)
{
    enum fitness_level level = FITNESS_FIT;
    while (level < FITNESS_HARMED && is_closed(d, host, level, NULL))
        level++;
    for (enum fitness_resource r = 0; r < FITNESS_RESOURCES; r++)
        while (room_left(d, host, level, r) < 0)
            level++;
    return level;
}

/* Returns the limit without its rooms. */
static struct planner_limit limit_of(const struct destinations *d, enum fitness_level level,
                                     enum fitness_resource r)
{
    static const struct planner_limit limits[] = {
        [FITNESS_CPU] = {.code = "CPU_LIMIT", .name = "CPU", .unit = "cores"},
        [FITNESS_MEMORY] = {.code = "LOAD", .name = "memory use", .unit = "MiB"},
        [FITNESS_HEAT] = {.code = "NO_HEADROOM", .name = "temperature", .unit = "°C"},
        [FITNESS_REFILL] = {.code = "RECOVERING",
                            .name = "refill",
                            .unit = "cores",
                            .advice = "wait, because the host has overheated recently"}};
    struct planner_limit limit = limits[r];
    limit.optional = true;
    if (level < FITNESS_HARMED && r <= FITNESS_MEMORY)
        limit.bound = &d->named[level][r];
    limit.load = loads_of(d, r);
    limit.scale = r == FITNESS_HEAT ? d->heat_per_core : NULL;
    return limit;
}

bool destinations_refuse(const struct destinations *d, int vm, int host, enum fitness_level level,
                         struct planner_verdict *ret)
{
    if (is_closed(d, host, level, ret))
        return true;
    for (enum fitness_resource r = 0; r < FITNESS_RESOURCES; r++) {
        int64_t room = room_left(d, host, level, r);
        if (loads_of(d, r)[vm] <= room)
            continue;
        if (ret == NULL)
            return true;
        const struct planner_limit limit = limit_of(d, level, r);
        struct fit_refusal why;
        lower_refuse_limit(d->m, &limit, vm, host, room, &why);
        *ret = (struct planner_verdict){.reject = true};
        memcpy(ret->code, limit.code, sizeof ret->code);
        memcpy(ret->message, why.message, sizeof ret->message);
        return true;
    }
    return false;
}

/* ---- costs ---- */

/* Returns by how much an amount of the resource raises the host's cost. */
static int64_t cost_of_adding(const struct destinations *d, int host, enum fitness_resource r,
                              int64_t amount)
{
    const int64_t excess = -room_left(d, host, FITNESS_FIT, r), nothing = 0;
    const struct inst_curve curve = {.n_points = PLANNER_CURVE_POINTS,
                                     .base = &d->span[r][host],
                                     .offset = &excess,
                                     .cost = d->step_costs};
    return curve_cost(&curve, 0, &amount) - curve_cost(&curve, 0, &nothing);
}

int64_t destinations_condition_cost(const struct destinations *d, int host)
{
    return d != NULL ? d->hosts[host].condition_cost : 0;
}

int64_t destinations_arrival_cost(const struct destinations *d, int vm, int host)
{
    int64_t cost = d->hosts[host].condition_cost;
    for (enum fitness_resource r = 0; r < FITNESS_RESOURCES; r++)
        cost += cost_of_adding(d, host, r, loads_of(d, r)[vm]);
    return cost;
}

void destinations_add_cost_curves(struct lower *l)
{
    const struct destinations *d = l->p->fitness_costs;
    struct instance *in = &l->in;
    for (int i = 0; d != NULL && i < d->n_limited; i++) {
        enum fitness_resource r = d->limited[i];
        int resource = in->n_resources - d->n_limited + i; /* its limits come last */
        int64_t *base = arena_array(&l->arena, (size_t)in->n_hosts, sizeof *base);
        int64_t *offset = arena_array(&l->arena, (size_t)in->n_hosts, sizeof *offset);
        for (int h = 0; h < in->n_hosts; h++) {
            base[h] = in->closed[h] ? 0 : d->span[r][h];
            offset[h] = l->promised[(size_t)h * (size_t)in->n_resources + (size_t)resource] -
                        known_or_zero(d->hosts[h].room[FITNESS_FIT][r]);
        }
        /* The measured room already accounts for the VMs that were on the host. */
        for (int v = 0; v < in->n_vms; v++)
            if (l->runs[v])
                offset[l->m->vms[v].home] -= inst_demand(in, v)[resource];
        in->curves[in->n_curves++] = (struct inst_curve){.resource = resource,
                                                         .n_points = PLANNER_CURVE_POINTS,
                                                         .base = base,
                                                         .offset = offset,
                                                         .cost = d->step_costs};
    }
}

int64_t destinations_added_cost(const struct lower *l, const struct state *s)
{
    const struct destinations *d = l->p->fitness_costs;
    const struct instance *in = &l->in;
    int64_t sum = 0;
    for (int i = 0; d != NULL && i < d->n_limited; i++) {
        const struct inst_curve *curve = &in->curves[in->n_curves - d->n_limited + i];
        for (int h = 0; h < in->n_hosts; h++) {
            int64_t before[INSTANCE_RESOURCES_MAX] = {0};
            for (int k = 0; k < l->m->hosts[h].n_vms; k++)
                before[curve->resource] += inst_demand(in, l->m->hosts[h].vms[k])[curve->resource];
            sum += curve_cost(curve, h, state_use(s, h)) - curve_cost(curve, h, before);
        }
    }
    return sum;
}

/* ---- restricting a search ---- */

static milli calm_cores(const struct model_host *h)
{
    return sat_mul(known_or_zero(h->cores), CALM_PERCENT) / 100;
}

static bool trades_calm_vms(const struct planner_problem *p, int host)
{
    return p->trades_calm_vms != NULL && p->trades_calm_vms[host];
}

bool destinations_source_refuses(const struct lower *l, int vm, int host)
{
    if (!trades_calm_vms(l->p, host))
        return false;
    return ARRAY_CONTAINS(l->p->sources, l->p->n_sources, l->m->vms[vm].home) ||
           inst_demand(&l->in, vm)[LOWER_CPU] > calm_cores(&l->m->hosts[host]);
}

static const struct planner_verdict *
list_exclusions(struct destinations *d, const struct planner_problem *p, enum fitness_level level)
{
    struct planner_verdict *excluded = NULL;
    size_t n = (size_t)d->m->n_hosts;
    for (int h = 0; h < d->m->n_hosts; h++) {
        if (trades_calm_vms(p, h) || !is_closed(d, h, level, NULL))
            continue;
        if (excluded == NULL) {
            excluded = arena_array(&d->arena, n, sizeof *excluded);
            if (p->excluded != NULL)
                memcpy(excluded, p->excluded, n * sizeof *excluded);
        }
        if (!excluded[h].reject)
            is_closed(d, h, level, &excluded[h]);
    }
    return excluded != NULL ? excluded : p->excluded;
}

static int64_t *list_rooms(struct destinations *d, const struct planner_problem *p,
                           enum fitness_level level, enum fitness_resource r)
{
    int64_t *room = new_amounts(d, d->m->n_hosts);
    for (int h = 0; h < d->m->n_hosts; h++) {
        if (level == FITNESS_HARMED)
            room[h] = QUANTITY_UNKNOWN;
        else if (r == FITNESS_CPU && trades_calm_vms(p, h))
            room[h] = 2 * calm_cores(&d->m->hosts[h]);
        else
            room[h] = d->hosts[h].room[level][r];
    }
    return room;
}

struct planner_problem destinations_restrict(struct destinations *d,
                                             const struct planner_problem *p,
                                             enum fitness_level level)
{
    struct planner_problem restricted = *p;
    struct planner_limit *limits =
        arena_array(&d->arena, (size_t)p->n_limits + FITNESS_RESOURCES, sizeof *limits);
    for (int i = 0; i < p->n_limits; i++)
        limits[i] = p->limits[i];
    for (int i = 0; i < d->n_limited; i++) {
        struct planner_limit *limit = &limits[restricted.n_limits++];
        *limit = limit_of(d, level, d->limited[i]);
        limit->room = list_rooms(d, p, level, d->limited[i]);
    }
    restricted.limits = limits;
    restricted.excluded = list_exclusions(d, p, level);
    restricted.fitness = (struct planner_fitness){.need = NEED_UNCHECKED};
    /* In balancing, a cost would be a reason to move VMs instead of a choice between hosts. */
    if (level > FITNESS_FIT && p->mode != PLANNER_BALANCE)
        restricted.fitness_costs = d;
    return restricted;
}
