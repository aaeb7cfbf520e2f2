/* thermal.h - the thermal state of a host, which every decision about heat uses.
 * thermal_assess.h computes it. Temperatures are in thousandths of a degree Celsius. */
#ifndef SKEIN_PLANNER_CORE_MODEL_THERMAL_H
#define SKEIN_PLANNER_CORE_MODEL_THERMAL_H

#include <stdbool.h>

#include "proto/base/units.h"

enum thermal_state {
    THERMAL_OK,          /* the cooling is in control, at any temperature */
    THERMAL_SUSPECT,     /* a sensor is implausible, so its reading moves nothing */
    THERMAL_STRAINED,    /* the host is the last choice as a destination */
    THERMAL_OVERHEATING, /* the CPU throttles, or is about to: load must leave */
    THERMAL_FAILING      /* the inlet air will reach its limit: all VMs must leave */
};

/* The evidence that decided the state. */
enum thermal_cause {
    THERMAL_BY_NOTHING,
    THERMAL_BY_SENSOR,
    THERMAL_BY_CPU,
    THERMAL_BY_FANS,
    THERMAL_BY_PART,
    THERMAL_BY_RECOVERY,    /* the host overheated within the last hour */
    THERMAL_BY_INLET,       /* the host's own inlet sensor */
    THERMAL_BY_ZONE,        /* the inlet sensors of its neighbours */
    THERMAL_BY_LAST_READING /* it entered standby in hot air, and no neighbour measures the air */
};

enum thermal_air_state {
    THERMAL_AIR_NORMAL,
    THERMAL_AIR_HOT /* a cooling failure affects the host, whether it is up or in standby */
};

/* The responses to heat, by their harm. thermal_evidence.c has the evidence that each needs. */
enum thermal_action { THERMAL_MIGRATE, THERMAL_POWER_OFF, THERMAL_STOP_VMS };

/* By enum value, and terminated by NULL. */
extern const char *const thermal_state_names[];
extern const char *const thermal_cause_names[];
extern const char *const thermal_air_names[];
extern const char *const thermal_action_names[];

struct thermal {
    enum thermal_state state;
    enum thermal_cause cause;
    enum thermal_air_state air;
    enum thermal_action justifies; /* the most harmful response that the evidence allows */
    const char *reason;            /* NULL if the state is ok */
    bool is_assessed;   /* by thermal_assess(); false for a state that a snapshot states */
    milli minutes_left; /* until the inlet air reaches its limit, or QUANTITY_UNKNOWN */
    milli refill_cores; /* the load that a recovering host may take now, or QUANTITY_UNKNOWN */
};

#endif
