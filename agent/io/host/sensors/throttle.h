/* throttle.h - how much of the time the CPUs were throttled for heat. Only Intel CPUs report it. */
#ifndef SKEIN_AGENT_IO_HOST_SENSORS_THROTTLE_H
#define SKEIN_AGENT_IO_HOST_SENSORS_THROTTLE_H

#include "agent/io/host/load/counter_rate.h"

#define THROTTLE_CPU_DIRECTORY "/sys/devices/system/cpu"

#define THROTTLE_PACKAGES_MAX 32

/* Initialise it with {0}. */
struct throttle {
    struct counter_rate packages[THROTTLE_PACKAGES_MAX];
};

/* Returns the share of the worst package in thousandths of a percent, or QUANTITY_UNKNOWN. */
milli throttle_read_percent(struct throttle *throttle, const char *cpu_directory, msec now);

#endif
