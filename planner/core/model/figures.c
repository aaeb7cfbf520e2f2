#include "planner/core/model/figures.h"

#include "proto/base/util.h"

/* Without a power curve: the idle share of a loaded server's power (SPECpower results of the last
 * ten years lie between 20 and 50 %). */
#define IDLE_SHARE_PCT 40
/* Without an inlet sensor: what a machine room's cold aisle commonly has. */
#define INLET_GUESS_MILLI 25000
/* Full load warms a CPU by at least this much. A host that has just started is still too cold to
 * show how well it is cooled. */
#define LOAD_RISE_LEAST_MILLI 15000
/* Thousandths of a percent of the time in which something waits for memory: more is no accident. */
#define WAITS_MILLI 1000

static int64_t add(int64_t a, int64_t b)
{
    if (a == QUANTITY_UNKNOWN || b == QUANTITY_UNKNOWN)
        return QUANTITY_UNKNOWN;
    return sat_add(a, b);
}

static int64_t move(int64_t a, int64_t b, int sign)
{
    if (b == QUANTITY_UNKNOWN)
        return QUANTITY_UNKNOWN;
    return add(a, sign * b);
}

/* Of what is in use beyond what VMs use and what is reserved, most is cache (of files, of ZFS): the
 * host gives it back. It does while nothing waits for memory; where something does, all counts. */
int64_t figures_memory_needed(const struct model_host *h, int64_t vms_mib)
{
    int64_t needed = add(h->reserved_mib, vms_mib);
    if (needed == QUANTITY_UNKNOWN || h->pressure_memory == QUANTITY_UNKNOWN ||
        h->pressure_memory >= WAITS_MILLI)
        return h->used_mib;
    return MIN(h->used_mib, needed);
}

static int64_t memory_in_use(const struct model *m, const struct model_host *h)
{
    int64_t needed = 0;
    for (int i = 0; i < h->n_vms; i++) {
        const struct model_vm *vm = &m->vms[h->vms[i]];
        if (vm_takes_resources(vm))
            needed = add(needed, vm->memory_used_mib != QUANTITY_UNKNOWN ? vm->memory_used_mib
                                                                         : vm->memory_mib);
    }
    return figures_memory_needed(h, needed);
}

void figures_of_host(const struct model *m, int host, struct figures *ret)
{
    const struct model_host *h = &m->hosts[host];
    *ret = (struct figures){.used_cores = h->used_cores,
                            .memory_used_mib = h->used_mib,
                            .memory_needed_mib = memory_in_use(m, h),
                            .cpu_celsius = h->cpu_celsius};
    for (int i = 0; i < h->n_vms; i++) {
        const struct model_vm *vm = &m->vms[h->vms[i]];
        if (!vm_takes_resources(vm))
            continue;
        ret->memory_mib = add(ret->memory_mib, vm->memory_mib);
        ret->vcpus = add(ret->vcpus, vm->vcpus);
    }
}

void figures_move(struct figures *f, const struct model_vm *vm, milli heat, int sign)
{
    f->used_cores = move(f->used_cores, vm->cpu_used_cores, sign);
    f->memory_mib = move(f->memory_mib, vm->memory_mib, sign);
    f->memory_used_mib = move(f->memory_used_mib, vm->memory_used_mib, sign);
    f->memory_needed_mib = move(f->memory_needed_mib, vm->memory_used_mib, sign);
    f->vcpus = move(f->vcpus, vm->vcpus, sign);
    f->cpu_celsius = move(f->cpu_celsius, heat, sign);
    if (f->used_cores != QUANTITY_UNKNOWN)
        f->used_cores = MAX(f->used_cores, (int64_t)0);
    if (f->memory_used_mib != QUANTITY_UNKNOWN)
        f->memory_used_mib = MAX(f->memory_used_mib, (int64_t)0);
    if (f->memory_needed_mib != QUANTITY_UNKNOWN)
        f->memory_needed_mib = MAX(f->memory_needed_mib, (int64_t)0);
}

/* In thousandths of a percent of what the host draws under full load. */
static int64_t power_share(const struct model_host *h, milli used_cores)
{
    milli used = MIN(MAX(used_cores, (milli)0), h->cores);
    return IDLE_SHARE_PCT * (int64_t)1000 +
           sat_mul(used, (100 - IDLE_SHARE_PCT) * (int64_t)1000) / h->cores;
}

milli figures_watts(const struct model_host *h, const struct figures *f)
{
    if (f->is_woken || (h->state == HOST_STANDBY && f->vcpus > 0))
        return host_watts_at(h, MAX(f->used_cores, (milli)0));
    if (f->used_cores == h->used_cores || h->watts == QUANTITY_UNKNOWN)
        return h->watts;
    if (f->used_cores == QUANTITY_UNKNOWN || h->cores == QUANTITY_UNKNOWN || h->cores <= 0)
        return QUANTITY_UNKNOWN;
    if (h->curve_watts[0] == QUANTITY_UNKNOWN)
        return sat_mul(h->watts, power_share(h, f->used_cores)) / power_share(h, h->used_cores);
    milli more = sat_sub(host_watts_at(h, f->used_cores), host_watts_at(h, h->used_cores));
    return MAX(sat_add(h->watts, more), (milli)0);
}

static milli rise_over_inlet(const struct model_host *h)
{
    milli inlet = h->inlet_celsius != QUANTITY_UNKNOWN ? h->inlet_celsius : INLET_GUESS_MILLI;
    return MAX(h->cpu_celsius - inlet, (milli)0);
}

/* The part of the host's rise over its inlet that its load causes. */
static milli load_rise(const struct model_host *h)
{
    if (h->cpu_celsius == QUANTITY_UNKNOWN)
        return QUANTITY_UNKNOWN;
    milli rise = rise_over_inlet(h);
    if (h->curve_watts[0] == QUANTITY_UNKNOWN || h->used_cores == QUANTITY_UNKNOWN)
        return rise * (100 - IDLE_SHARE_PCT) / 100;
    milli now = host_watts_at(h, h->used_cores);
    if (now == QUANTITY_UNKNOWN || now <= 0 || h->curve_watts[0] >= now)
        return rise * (100 - IDLE_SHARE_PCT) / 100;
    return rise * (now - h->curve_watts[0]) / now;
}

/* What the running VMs of known use take for each of their vCPUs, in thousandths of a core; 0: none
 * is known, or none uses any. */
static milli use_of_a_vcpu(const struct model *m, const struct model_host *h)
{
    int64_t used = 0, vcpus = 0;
    for (int i = 0; i < h->n_vms; i++) {
        const struct model_vm *vm = &m->vms[h->vms[i]];
        if (vm->state != VM_RUNNING || vm->cpu_used_cores == QUANTITY_UNKNOWN)
            continue;
        used = sat_add(used, vm->cpu_used_cores);
        vcpus = sat_add(vcpus, MAX(vm->vcpus, (int64_t)1));
    }
    return used > 0 ? MAX(used / vcpus, (milli)1) : 0;
}

/* By what the rise is shared out: CPU use, guessed from the others' where it is not known, as of a
 * VM that has just come; vCPUs where nothing is known to be used. */
static int64_t share(const struct model_vm *vm, milli of_a_vcpu)
{
    int64_t vcpus = MAX(vm->vcpus, (int64_t)1);
    if (vm->state != VM_RUNNING)
        return 0;
    if (of_a_vcpu == 0)
        return vcpus;
    return vm->cpu_used_cores != QUANTITY_UNKNOWN ? vm->cpu_used_cores : sat_mul(vcpus, of_a_vcpu);
}

static void heat_of_host(const struct model *m, const struct model_host *h, milli *ret)
{
    milli rise = load_rise(h), of_a_vcpu = use_of_a_vcpu(m, h);
    int64_t sum = 0;
    for (int i = 0; i < h->n_vms; i++)
        sum = sat_add(sum, share(&m->vms[h->vms[i]], of_a_vcpu));
    if (rise == QUANTITY_UNKNOWN || sum <= 0)
        return;
    for (int i = 0; i < h->n_vms; i++)
        ret[h->vms[i]] =
            (milli)((double)rise * (double)share(&m->vms[h->vms[i]], of_a_vcpu) / (double)sum);
}

void figures_heat(const struct model *m, milli *ret)
{
    for (int v = 0; v < m->n_vms; v++)
        ret[v] = QUANTITY_UNKNOWN;
    for (int i = 0; i < m->n_hosts; i++)
        heat_of_host(m, &m->hosts[i], ret);
}

/* The rise is proportional to the power. A host of unknown load counts as fully loaded, as in
 * load_rise(). */
milli figures_heat_per_core(const struct model_host *h)
{
    if (h->cpu_celsius == QUANTITY_UNKNOWN || h->cores == QUANTITY_UNKNOWN || h->cores <= 0)
        return QUANTITY_UNKNOWN;
    milli used = h->used_cores != QUANTITY_UNKNOWN ? h->used_cores : h->cores;
    int64_t idle = host_watts_at(h, 0), now = host_watts_at(h, used),
            full = host_watts_at(h, h->cores);
    if (idle == QUANTITY_UNKNOWN || now <= 0 || full <= idle) {
        idle = power_share(h, 0);
        now = power_share(h, used);
        full = power_share(h, h->cores);
    }
    milli by_full_load = sat_mul(rise_over_inlet(h), full - idle) / now;
    return MAX(sat_mul(MAX(by_full_load, (milli)LOAD_RISE_LEAST_MILLI), 1000) / h->cores, (milli)1);
}

milli figures_heating_cores(const struct model *m, int vm, milli heat)
{
    const struct model_vm *v = &m->vms[vm];
    if (v->state != VM_RUNNING)
        return 0;
    if (v->cpu_used_cores != QUANTITY_UNKNOWN || heat == QUANTITY_UNKNOWN)
        return v->cpu_used_cores;
    milli per_core = figures_heat_per_core(&m->hosts[v->host]);
    return per_core == QUANTITY_UNKNOWN ? per_core : sat_mul(heat, 1000) / per_core;
}

milli figures_heat_on(const struct model *m, int vm, milli heat, int host)
{
    milli per_core = figures_heat_per_core(&m->hosts[host]);
    if (host == m->vms[vm].host || per_core == QUANTITY_UNKNOWN)
        return heat;
    milli cores = figures_heating_cores(m, vm, heat);
    return cores == QUANTITY_UNKNOWN ? heat : MAX(heat, sat_mul(cores, per_core) / 1000);
}
