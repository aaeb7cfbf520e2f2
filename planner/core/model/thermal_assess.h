/* thermal_assess.h - derives the thermal state of hosts from their sensors. Pure.
 *
 * The planner calls it for a snapshot (thermal_model.h), and the agent for its view. All values are
 * in thousandths, and can be QUANTITY_UNKNOWN. */
#ifndef SKEIN_PLANNER_CORE_MODEL_THERMAL_ASSESS_H
#define SKEIN_PLANNER_CORE_MODEL_THERMAL_ASSESS_H

#include <stddef.h>

#include "planner/core/model/thermal.h"

#define TAG_COOLING_ZONE "cooling_zone"   /* a path that replaces the host's failure domain */
#define TAG_CPU_LIMIT "cpu_limit_celsius" /* replaces the result of thermal_cpu_limit() */

#define THERMAL_SAMPLES 60
#define THERMAL_NO_SAMPLE INT32_MIN
/* After this many cool minutes, a host or a zone takes VMs again. */
#define THERMAL_SETTLE_MINUTES 10

/* The last hour of one measurement, with one mean for each minute. The newest is last. */
struct thermal_series {
    int32_t values[THERMAL_SAMPLES];
    size_t n;
};

enum thermal_presence {
    THERMAL_RUNNING,
    THERMAL_IN_STANDBY, /* its readings are from before the standby */
    THERMAL_ABSENT
};

/* What a host's own inlet sensor shows. */
struct thermal_air {
    milli celsius, limit;
    milli baseline; /* the temperature before the rise */
    milli trend;    /* per minute */
};

struct thermal_host {
    const char *name, *zone; /* the zone is a path such as "dc/room/rack", or NULL */
    enum thermal_presence presence;
    milli cpu, cpu_limit, cpu_throttle, inlet, inlet_max;
    milli throttled_percent, fan_percent;
    const char *failed_parts; /* or NULL */
    milli cores, used_cores;
    int64_t used_mib, migration_mbps; /* whole numbers */
    milli earlier_baseline;           /* see thermal_baseline_to_keep() */
    struct thermal_series cpu_past, inlet_past, util_past;

    /* The results. verdict.reason points to `reason`. */
    struct thermal verdict;
    struct thermal_air air;
    char reason[200];
};

void thermal_assess(struct thermal_host *hosts, size_t n);

/* Returns the CPU temperature from which a host is overheating. `tag` is the value of
 * TAG_CPU_LIMIT, or NULL. */
milli thermal_cpu_limit(milli cpu_max, milli cpu_throttle, const char *tag);
/* Returns the temperature in a value of TAG_CPU_LIMIT, or QUANTITY_UNKNOWN if it is invalid. */
milli thermal_parse_cpu_limit(const char *tag);

/* Estimates how long it takes to migrate all VMs out of the hot zones, without making a plan. */
milli thermal_evacuation_minutes(const struct thermal_host *hosts, size_t n);

/* A cooling failure can outlast the hour of history. A caller that assesses a host repeatedly
 * passes this value as the next earlier_baseline. */
milli thermal_baseline_to_keep(const struct thermal_host *host);

/* ---- for thermal_assess.c and thermal_air.c ---- */

void thermal_assess_air(struct thermal_host *hosts, size_t n);
/* Sets the host's state, unless it already has one that is at least as severe. */
void thermal_raise(struct thermal_host *host, enum thermal_state state, enum thermal_cause cause,
                   const char *fmt, ...) __attribute__((format(printf, 4, 5)));

struct thermal_range {
    milli lowest, highest; /* QUANTITY_UNKNOWN without samples */
    size_t n;
};

struct thermal_range thermal_range_of(const struct thermal_series *series, size_t last_minutes);

static inline double thermal_units(milli value)
{
    return (double)value / 1000;
}

#endif
