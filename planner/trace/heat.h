/* heat.h - stand-ins for a host that reports its CPU temperature, but not its power or its air. */
#ifndef SKEIN_PLANNER_TRACE_HEAT_H
#define SKEIN_PLANNER_TRACE_HEAT_H

#include <math.h>

#include "planner/core/energy.h"
#include "proto/json_read.h"

#define HEAT_USUAL_INLET_CELSIUS 25.0

/* `host` is from the trace's first snapshot, which decides for all samples. */
static inline bool heat_follows_watts(const json_t *host)
{
    return json_array_size(json_at(host, "power.curve_watts")) > 0 &&
           json_number_value(json_at(host, "power.watts")) > 0;
}

static inline double heat_first_inlet(const json_t *host)
{
    const json_t *inlet = json_at(host, "temperature.inlet_celsius");
    return json_is_number(inlet) ? json_number_value(inlet) : HEAT_USUAL_INLET_CELSIUS;
}

/* Estimates the power as a share of that at full load. Returns NAN if the load is unknown. */
static inline double heat_relative_power(double used_cores, double cores)
{
    if (used_cores < 0 || cores <= 0)
        return NAN;
    return ENERGY_IDLE_SHARE + (1 - ENERGY_IDLE_SHARE) * fmin(used_cores / cores, 1);
}

#endif
