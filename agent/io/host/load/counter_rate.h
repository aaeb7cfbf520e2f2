/* counter_rate.h - the rate of a growing counter between its last two samples. Pure. */
#ifndef SKEIN_AGENT_IO_HOST_LOAD_COUNTER_RATE_H
#define SKEIN_AGENT_IO_HOST_LOAD_COUNTER_RATE_H

#include <stdbool.h>
#include <stdint.h>

#include "proto/base/units.h"

/* Sampling costs calls to QEMU, and the leader receives the VMs' details no more often. */
#define COUNTER_PERIOD_MS 15000
#define BYTES_PER_MEGABIT 125000.0

/* Initialise it with {0}. */
struct counter_rate {
    int64_t count; /* QUANTITY_UNKNOWN: the last sample failed */
    msec at;       /* monotonic time of the last sample; 0: there has been none */
    bool sampled_twice, known;
    double per_second;
};

/* The second sample is due after a second, so that the first rate is available early. */
bool counter_rate_is_due(const struct counter_rate *rate, msec now);

/* count may be QUANTITY_UNKNOWN. The rate is then unknown, as it is after a counter reset. */
void counter_rate_add(struct counter_rate *rate, int64_t count, msec now);

/* The rate in thousandths of a unit per second, or QUANTITY_UNKNOWN. */
milli counter_rate_milli(const struct counter_rate *rate, double counts_per_unit);

#endif
