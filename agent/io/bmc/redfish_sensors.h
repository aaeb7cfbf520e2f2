/* redfish_sensors.h - reads the sensors of one chassis, from whichever schemas it offers. */
#ifndef SKEIN_AGENT_IO_BMC_REDFISH_SENSORS_H
#define SKEIN_AGENT_IO_BMC_REDFISH_SENSORS_H

#include "agent/core/sensors/sensor.h"
#include "agent/io/bmc/redfish.h"

enum {
    READ_OTHER = 1 << PLACE_NONE, /* temperatures that count only if an operator chooses them */
    READ_CPU = 1 << PLACE_CPU,
    READ_INLET = 1 << PLACE_INLET,
    READ_OUTLET = 1 << PLACE_OUTLET,
    READ_WATTS = 1 << PLACE_WATTS,
    READ_FANS = 1 << PLACE_N,
    READ_SUPPLIES = READ_FANS << 1,
    READ_ALL = (READ_SUPPLIES << 1) - 1,
};

/* Prints the sensors of the wanted kinds, and returns the kinds that it has found. */
unsigned redfish_print_chassis(struct redfish *r, const json_t *chassis, unsigned wanted,
                               FILE *out);
/* Like redfish_get_layout(), but sends no request after the deadline. */
const json_t *redfish_get_member_layout(struct redfish *r, const json_t *link);

#endif
