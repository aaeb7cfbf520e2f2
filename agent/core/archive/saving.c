#include "agent/core/archive/saving.h"

#include <math.h>

#include "planner/core/energy.h"
#include "proto/json_write.h"

static bool has_curve(const struct archive_host *host)
{
    return host->capability != NULL && host->capability->n_curve_milliwatts == ENERGY_POINTS &&
           host->summary != NULL && host->summary->cores > 0;
}

static bool has_cores(const struct archive_host *host)
{
    return host->summary != NULL && host->summary->cores > 0;
}

static struct energy_model find_model(const struct archive_host *host)
{
    if (has_curve(host)) {
        struct energy_model model = {.source = ENERGY_FROM_CURVE};
        for (size_t i = 0; i < ENERGY_POINTS; i++)
            model.watts[i] = host->capability->curve_milliwatts[i] / 1000.0;
        return model;
    }
    double watts = host->summary != NULL ? host->summary->power_milliwatts / 1000.0 : 0;
    double utilisation = 0; /* a host in standby was empty at its last reading */
    if (host->presence == PRESENCE_RUNNING && has_cores(host))
        utilisation = host->summary->used_millicores / 1000.0 / host->summary->cores;
    return energy_model_from_reading(watts, utilisation);
}

/* Returns milliwatts at a CPU utilisation from 0 to 1. */
static double power_at(const struct archive_host *host, double utilisation)
{
    const struct energy_model model = find_model(host);
    return 1000 * energy_watts_at(&model, utilisation);
}

/* A cordoned or drained host would not take a share of the load in the baseline either. */
static bool shares_load(const struct archive_host *host)
{
    if (!has_cores(host))
        return false;
    return host->presence == PRESENCE_STANDBY ||
           (host->presence == PRESENCE_RUNNING && host->summary->has_used_millicores &&
            host->summary->state == SKEIN__HOST_STATE__HOST_UP);
}

struct load {
    double cores, memory_mib;
};

static struct load actual_load(const struct archive_host *host)
{
    if (host->presence != PRESENCE_RUNNING)
        return (struct load){0};
    return (struct load){host->summary->used_millicores / 1000.0,
                         (double)host->summary->memory_used_mib};
}

static void return_vms_to_origins(const struct archive_host *hosts, size_t n, const json_t *origins,
                                  struct load *loads)
{
    json_t *indexes = json_object();
    for (size_t i = 0; i < n; i++)
        if (shares_load(&hosts[i]))
            json_put_integer(indexes, hosts[i].name, i);
    for (size_t i = 0; i < n; i++) {
        for (size_t k = 0; shares_load(&hosts[i]) && k < hosts[i].n_vms; k++) {
            const Skein__VmDetail *vm = hosts[i].vms[k];
            const char *name = json_string_value(json_object_get(origins, or_empty(vm->uuid)));
            const json_t *index = json_object_get(indexes, or_empty(name));
            if (index == NULL || vm->state != SKEIN__VM_STATE__VM_RUNNING)
                continue;
            struct load *origin = &loads[json_integer_value(index)];
            loads[i].cores -= vm->cpu_used_millicores / 1000.0;
            origin->cores += vm->cpu_used_millicores / 1000.0;
            loads[i].memory_mib -= (double)vm->memory_used_mib;
            origin->memory_mib += (double)vm->memory_used_mib;
        }
    }
    json_decref(indexes);
}

/* If new VMs always start on the same host, it becomes the origin of more VMs than its memory can
 * hold. Those would run on other hosts in the baseline too. */
static void spread_overflow(const struct archive_host *hosts, size_t n, struct load *loads)
{
    double overflow = 0, cores = 0;
    for (size_t i = 0; i < n; i++) {
        if (!shares_load(&hosts[i]))
            continue;
        double capacity = (double)hosts[i].summary->memory_total_mib;
        cores += hosts[i].summary->cores;
        if (capacity > 0 && loads[i].memory_mib > capacity) {
            double excess = loads[i].cores * (1 - capacity / loads[i].memory_mib);
            loads[i].cores -= excess;
            overflow += excess;
        }
    }
    for (size_t i = 0; i < n; i++)
        if (shares_load(&hosts[i]))
            loads[i].cores += overflow * hosts[i].summary->cores / cores;
}

/* Returns how many more milliwatts the load takes in the baseline, without the idle power. */
static double power_of_placement(const struct archive_host *hosts, size_t n, const json_t *origins)
{
    _cleanup_(freep) struct load *baseline = xcalloc(n + 1, sizeof *baseline);
    double difference = 0;
    for (size_t i = 0; i < n; i++)
        baseline[i] = actual_load(&hosts[i]);
    return_vms_to_origins(hosts, n, origins, baseline);
    spread_overflow(hosts, n, baseline);
    for (size_t i = 0; i < n; i++) {
        if (!shares_load(&hosts[i]))
            continue;
        double cores = hosts[i].summary->cores;
        difference += power_at(&hosts[i], baseline[i].cores / cores) -
                      power_at(&hosts[i], actual_load(&hosts[i]).cores / cores);
    }
    return difference;
}

/* The VMs do not return when a host wakes, so their placement also counts between two nights. */
static bool is_credited_for_placement(const struct archive_host *host)
{
    return has_cores(host) && (host->presence == PRESENCE_STANDBY || host->woke_recently);
}

static struct host_saving find_idle_power(const struct archive_host *host)
{
    struct host_saving saving = {.source = SAVING_ASSUMED, .idle_watts = QUANTITY_UNKNOWN};
    bool has_sensor = host->summary != NULL && host->summary->power_milliwatts > 0;
    if (has_curve(host) || host->presence == PRESENCE_STANDBY)
        saving.idle_watts = llround(power_at(host, 0));
    if (has_sensor && has_curve(host))
        saving.source = SAVING_MEASURED;
    else if (has_sensor || has_curve(host))
        saving.source = SAVING_ESTIMATED;
    return saving;
}

struct host_saving *saving_compute(const struct archive_host *hosts, size_t n,
                                   const json_t *origins, milli standby_watts)
{
    struct host_saving *savings = xcalloc(n + 1, sizeof *savings);
    double cores = 0;
    for (size_t i = 0; i < n; i++)
        if (is_credited_for_placement(&hosts[i]))
            cores += hosts[i].summary->cores;
    double per_core = cores > 0 ? power_of_placement(hosts, n, origins) / cores : 0;
    for (size_t i = 0; i < n; i++) {
        savings[i] = find_idle_power(&hosts[i]);
        if (hosts[i].presence == PRESENCE_STANDBY && !hosts[i].is_booting)
            savings[i].watts = savings[i].idle_watts - standby_watts;
        if (is_credited_for_placement(&hosts[i]))
            savings[i].watts += (milli)(per_core * hosts[i].summary->cores);
    }
    return savings;
}
