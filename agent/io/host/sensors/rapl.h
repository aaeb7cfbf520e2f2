/* rapl.h - the power of processors and memory by their own energy counters (/sys/class/powercap): a
 * part of what the machine draws, for machines where nothing else measures it. */
#ifndef SKEIN_AGENT_IO_HOST_SENSORS_RAPL_H
#define SKEIN_AGENT_IO_HOST_SENSORS_RAPL_H

#include "agent/io/host/sensors/hwmon.h"

#define RAPL_PROCESSORS 16 /* AMD's and Intel's counters have the same name */

struct rapl_domain {
    uint64_t microjoules;
    msec read_at;     /* monotonic; 0: never */
    milli milliwatts; /* since the reading before; 0: not yet known */
};

struct rapl { /* begin with {0} */
    struct rapl_domain processors[RAPL_PROCESSORS], memories[RAPL_PROCESSORS];
};

/* Adds the mean power since the last reading, of the chip "rapl"; nothing at the first. root:
 * "/sys/class/powercap". */
void rapl_read(struct rapl *rapl, const char *root, msec now, struct sensor_list *list);

#endif
