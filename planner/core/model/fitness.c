#include "planner/core/model/fitness.h"

#include <stdio.h>

#include "planner/core/model/thermal_model.h"
#include "proto/base/util.h"

#define WHOLE 100000 /* 100 % */
/* Projections assume a constant fan speed, but fans with speed to spare absorb much of the heat. */
#define MILLICELSIUS_PER_FAN_PERCENT 400
/* From this CPU use on, pressure means that the VMs get less than they ask for. */
#define SATURATED 95000
#define PRESSURE_MAX 50000 /* a higher pressure says little about the demand */

/* The bounds of FITNESS_TIGHT are the default thresholds of relief in the shipped policies. */
const struct fitness_bounds fitness_bounds[FITNESS_HARMED] = {
    /*               CPU, memory, their pressures, heat margin */
    [FITNESS_FIT] = {80000, 85000, 8000, 8000, 8000},
    [FITNESS_TIGHT] = {90000, 90000, 10000, 10000, 8000},
    [FITNESS_FULL] = {97000, 97000, 10000, 10000, 3000},
};

static int64_t room_below(int64_t whole, milli percent, int64_t used)
{
    if (whole <= 0 || used == QUANTITY_UNKNOWN)
        return QUANTITY_UNKNOWN;
    return sat_sub(sat_mul(whole, percent) / WHOLE, used);
}

static int64_t heat_room(const struct model_host *h, const struct figures *f, milli margin)
{
    milli per_core = figures_heat_per_core(h);
    if (per_core == QUANTITY_UNKNOWN || f->cpu_celsius == QUANTITY_UNKNOWN)
        return QUANTITY_UNKNOWN;
    milli ceiling = host_cpu_limit(h) - margin;
    if (h->thermal.state == THERMAL_OK && h->fan_percent != QUANTITY_UNKNOWN)
        ceiling += MAX(WHOLE - h->fan_percent, (milli)0) * MILLICELSIUS_PER_FAN_PERCENT / 1000;
    return sat_mul(sat_sub(ceiling, f->cpu_celsius), 1000) / per_core;
}

int64_t fitness_room(const struct model_host *h, const struct figures *f,
                     const struct fitness_bounds *bounds, enum fitness_resource resource)
{
    switch (resource) {
    case FITNESS_CPU:
        return room_below(h->cores, bounds->cpu, f->used_cores);
    case FITNESS_MEMORY:
        if (h->total_mib == QUANTITY_UNKNOWN || f->memory_needed_mib == QUANTITY_UNKNOWN)
            return QUANTITY_UNKNOWN;
        return room_below(sat_mul(h->total_mib, 1000), bounds->memory,
                          sat_mul(f->memory_needed_mib, 1000));
    case FITNESS_HEAT:
        return heat_room(h, f, bounds->heat_margin);
    case FITNESS_REFILL:
        return h->thermal.state != THERMAL_OK ? h->thermal.refill_cores : QUANTITY_UNKNOWN;
    case FITNESS_RESOURCES:
        break;
    }
    return QUANTITY_UNKNOWN;
}

static const char *thermal_code(const struct model_host *h)
{
    if (fitness_is_in_hot_air(h))
        return "HOT_INLET";
    if (h->thermal.state == THERMAL_OVERHEATING)
        return "NO_HEADROOM";
    if (h->thermal.state != THERMAL_OK && h->thermal.refill_cores == 0)
        return "RECOVERING";
    return NULL;
}

const char *fitness_check_condition(const struct model_host *h, const struct fitness_bounds *bounds,
                                    char *message, size_t size)
{
    const char *code = thermal_code(h);
    if (code != NULL) {
        snprintf(message, size, "%s is %s: %s", h->name, thermal_state_names[h->thermal.state],
                 host_thermal_reason(h));
        return code;
    }
    if (h->state == HOST_STANDBY) /* its last pressure is out of date */
        return NULL;
    bool lacks_memory = h->pressure_memory >= bounds->memory_pressure;
    if (!lacks_memory && h->pressure_cpu < bounds->cpu_pressure)
        return NULL;
    snprintf(message, size, "%s is under %s pressure: %lld %%, and the bound is %lld %%", h->name,
             lacks_memory ? "memory" : "CPU",
             (long long)(lacks_memory ? h->pressure_memory : h->pressure_cpu) / 1000,
             (long long)(lacks_memory ? bounds->memory_pressure : bounds->cpu_pressure) / 1000);
    return "PRESSURE";
}

void fitness_describe_excess(const struct model_host *h, const struct fitness_bound *bound,
                             int64_t excess, char *message, size_t size)
{
    static const char *const work[FITNESS_HARMED] = {[FITNESS_FIT] =
                                                         "preferences and optional moves stop",
                                                     [FITNESS_TIGHT] = "relief stops",
                                                     [FITNESS_FULL] = "urgent relief stops"};
    bool is_cpu = bound->resource == FITNESS_CPU;
    const struct fitness_bounds *fixed = &fitness_bounds[bound->level];
    int64_t whole = MAX(is_cpu ? h->cores : sat_mul(h->total_mib, 1000), (int64_t)1);
    milli percent = sat_add(bound->percent, sat_mul(excess, WHOLE) / whole);
    /* A rounded value must not look as if it were within the bound. */
    long long shown = MAX(sat_add(percent, 500) / 1000, bound->percent / 1000 + 1);
    snprintf(message, size, "%s would be at %lld %% %s, and %s at the %sbound of %lld %%", h->name,
             shown, is_cpu ? "CPU" : "memory use", work[bound->level],
             bound->percent == (is_cpu ? fixed->cpu : fixed->memory) ? "fixed " : "",
             (long long)bound->percent / 1000);
}

void fitness_describe_overruled(const char *vm, const char *host, const char *policy,
                                const char *obstacle, char *message, size_t size)
{
    if (policy != NULL)
        snprintf(message, size, "%s prefers %s (policy %s), but %s", vm, host, policy, obstacle);
    else
        snprintf(message, size, "%s prefers %s, but %s", vm, host, obstacle);
}

static bool is_within(const struct model_host *h, const struct figures *f,
                      const struct fitness_bounds *bounds)
{
    for (enum fitness_resource r = 0; r < FITNESS_RESOURCES; r++) {
        int64_t room = fitness_room(h, f, bounds, r);
        if (room != QUANTITY_UNKNOWN && room < 0)
            return false;
    }
    return fitness_check_condition(h, bounds, NULL, 0) == NULL;
}

enum fitness_level fitness_of_host(const struct model_host *h, const struct figures *f)
{
    enum fitness_level level = FITNESS_FIT;
    while (level < FITNESS_HARMED && !is_within(h, f, &fitness_bounds[level]))
        level++;
    return level;
}

milli fitness_estimate_demand(const struct model_host *h, milli used)
{
    int64_t room = room_below(h->cores, SATURATED, h->used_cores);
    bool is_saturated = room != QUANTITY_UNKNOWN && room <= 0;
    if (!is_saturated || h->pressure_cpu <= 0 || used == QUANTITY_UNKNOWN)
        return used;
    return sat_mul(used, WHOLE) / (WHOLE - MIN(h->pressure_cpu, (milli)PRESSURE_MAX));
}

bool fitness_has_cool_host(const struct model_host *hosts, size_t n)
{
    for (const struct model_host *h = hosts; h < hosts + n; h++)
        if (h->state != HOST_STANDBY && h->state != HOST_OFFLINE && !fitness_is_in_hot_air(h))
            return true;
    return false;
}
