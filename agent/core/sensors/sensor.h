/* sensor.h - which of a machine's sensors tell what about it, and why. Pure.
 *
 * What chips and labels mean stands in one table, chips.c: a new chip is one line there. A sensor
 * that reads what it cannot measure (an input that nothing is connected to reads 127, -128 or 0 °C
 * for ever) tells nothing. */
#ifndef SKEIN_AGENT_CORE_SENSORS_SENSOR_H
#define SKEIN_AGENT_CORE_SENSORS_SENSOR_H

#include <stdbool.h>
#include <stddef.h>

#include "proto/base/units.h"

enum sensor_kind {
    SENSOR_CELSIUS,
    SENSOR_WATTS,
    SENSOR_PART /* a fan with its speed in percent, or with `fault` a failed fan or power supply */
};

enum sensor_place { PLACE_NONE, PLACE_CPU, PLACE_INLET, PLACE_OUTLET, PLACE_WATTS, PLACE_N };

struct sensor {
    const char *chip;  /* "coretemp-isa-0000", as `sensors` prints it; "bmc" */
    const char *label; /* "Package id 0" */
    size_t name_at;    /* a BMC's label begins with what the sensor is on, "Power Supply 1 Temp":
                          where its own name begins, after a blank; else 0 */
    enum sensor_kind kind;
    milli value, max, crit; /* degrees or watts; max and crit: the chip's limits */
    bool fault;             /* the chip says that it does not work */
    /* Set by sensors_judge: */
    enum sensor_place place;
    bool counts;     /* the place's reading is this one's, or has it in its sum */
    const char *why; /* static */
};

/* "CHIP/LABEL" with shell wildcards: what people say that a place's sensor is; NULL: as the table
 * has it. "none" matches no sensor. */
struct sensor_names {
    const char *of[PLACE_N];
    const char *ignored; /* patterns for CHIP/LABEL or LABEL, separated by commas; or NULL */
};

/* `names` may be NULL. */
bool sensor_is_ignored(const struct sensor *sensor, const struct sensor_names *names);

/* QUANTITY_UNKNOWN: no sensor tells. A place's limit is that of the sensor that gave its value. */
struct sensors_reading {
    milli inlet, inlet_max, outlet, cpu, cpu_max, watts;
    bool watts_partly;     /* of processors or the board: the machine takes more */
    milli inlet_critical;  /* inlet_max is the warning threshold, if the sensor has one */
    milli cpu_throttle;    /* the temperature at which the CPU throttles */
    milli fan_percent;     /* of the fastest fan */
    char failed_parts[96]; /* their labels, or "" */
};

/* Of the sensors that are the best for a place the hottest counts; names NULL: none. */
void sensors_judge(struct sensor *sensors, size_t n, const struct sensor_names *names,
                   struct sensors_reading *ret);

const char *sensor_place_name(enum sensor_place place); /* "cpu"; NULL of PLACE_NONE */

#endif
