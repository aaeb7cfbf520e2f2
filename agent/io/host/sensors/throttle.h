/* throttle.h - how much of the time the CPUs were throttled for heat. Only Intel CPUs report it. */
#ifndef SKEIN_AGENT_IO_HOST_SENSORS_THROTTLE_H
#define SKEIN_AGENT_IO_HOST_SENSORS_THROTTLE_H

#include "agent/io/host/load/counter_rate.h"

#define THROTTLE_CPU_DIRECTORY "/sys/devices/system/cpu"

/* Returns the mean over all CPUs in thousandths of a percent, or QUANTITY_UNKNOWN. */
milli throttle_read_percent(struct counter_rate *rate, const char *cpu_directory, msec now);

#endif
