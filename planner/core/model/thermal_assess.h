/* thermal_assess.h - derives the thermal state of hosts from their sensors. Pure.
 *
 * The planner calls it for a snapshot (thermal_model.h), and the agent for its view. All values are
 * in thousandths, and can be QUANTITY_UNKNOWN. */
#ifndef SKEIN_PLANNER_CORE_MODEL_THERMAL_ASSESS_H
#define SKEIN_PLANNER_CORE_MODEL_THERMAL_ASSESS_H

#include <stddef.h>

#include "planner/core/model/thermal.h"

#define TAG_COOLING_ZONE "cooling_zone"       /* a path that replaces the host's failure domain */
#define TAG_CPU_LIMIT "cpu_limit_celsius"     /* replaces the result of thermal_cpu_limit() */
#define TAG_INLET_LIMIT "inlet_limit_celsius" /* see thermal_inlet_limits() */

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
    THERMAL_UNOBSERVED, /* it reports no readings, because its hypervisor is down */
    THERMAL_ABSENT
};

struct thermal_limits {
    milli warning;  /* VMs leave before the inlet air reaches it */
    milli critical; /* the host may power itself off */
    bool is_tagged; /* an operator has set `warning` */
};

/* What a host's own inlet sensor shows. */
struct thermal_air {
    milli celsius, limit;
    milli baseline;   /* the temperature before the rise */
    milli trend;      /* per minute */
    milli hot_from;   /* cooler air is never hot */
    bool is_accepted; /* the air has been steady at a safe level */
    bool is_hot, is_rising;
    bool is_gradual;        /* it has warmed over minutes, whereas a broken sensor jumps */
    bool is_doubted;        /* the reading is not used */
    bool was_hot_when_lost; /* its readings have ended, and no neighbour shows that it has cooled */
};

/* What an assessment passes to the next, because the evidence can disappear. Start with {0}. */
struct thermal_memory {
    bool rose_gradually;
    bool misses_heat; /* the host is in hot air that its inlet sensor does not show */
    milli missed_at;  /* the reading with which that began, or QUANTITY_UNKNOWN */
};

struct thermal_host {
    const char *name, *zone; /* the zone is a path such as "dc/room/rack", or NULL */
    enum thermal_presence presence;
    milli cpu, cpu_limit, cpu_throttle, inlet, outlet;
    struct thermal_limits inlet_limits;
    bool ignores_inlet; /* the operator has switched the sensor off, so its past is void too */
    msec reading_age;   /* of a host in standby; 0 if it is unknown */
    milli throttled_percent, fan_percent;
    const char *failed_parts; /* or NULL */
    milli cores, used_cores;
    int64_t used_mib, migration_mbps; /* whole numbers */
    milli earlier_baseline;           /* see thermal_baseline_to_keep() */
    bool left_hot_air; /* a record shows that it stopped reporting in hot air within the hour */
    struct thermal_series cpu_past, inlet_past, outlet_past, util_past;
    struct thermal_memory memory; /* thermal_assess() updates it */

    /* The results. verdict.reason points to `reason`. */
    struct thermal verdict;
    struct thermal_air air;
    char reason[200];
};

void thermal_assess(struct thermal_host *hosts, size_t n);

/* Returns the CPU temperature from which a host is overheating. `tag` is the value of
 * TAG_CPU_LIMIT, or NULL. */
milli thermal_cpu_limit(milli cpu_max, milli cpu_throttle, const char *tag);
/* These return the temperature in the value of a tag, or QUANTITY_UNKNOWN if it is invalid. */
milli thermal_parse_cpu_limit(const char *tag);
milli thermal_parse_inlet_limit(const char *tag);
/* Bounds a sensor's thresholds, and replaces unknown ones. `tag` is the value of TAG_INLET_LIMIT,
 * or NULL. */
struct thermal_limits thermal_inlet_limits(milli warning, milli critical, const char *tag);
/* Returns true for the value of a sensor tag that selects no sensor. `tag` may be NULL. */
bool thermal_tag_disables_sensor(const char *tag);

/* Estimates how long it takes to migrate all VMs out of the hot zones, without making a plan. */
milli thermal_evacuation_minutes(const struct thermal_host *hosts, size_t n);

/* A cooling failure can outlast the hour of history. A caller that assesses a host repeatedly
 * passes this value as the next earlier_baseline. */
milli thermal_baseline_to_keep(const struct thermal_host *host);

static inline double thermal_units(milli value)
{
    return (double)value / 1000;
}

#endif
