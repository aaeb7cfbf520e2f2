/* cpu_rate.h - processor time as a rate, averaged over some ten seconds, so that what a guest
 * happened to do in the last two does not decide which one is moved. Pure. */
#ifndef SKEIN_AGENT_IO_HOST_LOAD_CPU_RATE_H
#define SKEIN_AGENT_IO_HOST_LOAD_CPU_RATE_H

#include <stdbool.h>
#include <stdint.h>

#include "proto/base/units.h"

/* Init with {0}. */
struct cpu_rate {
    int64_t cpu_us;
    msec at; /* monotonic; 0: never */
    bool known;
    int64_t microcores;
};

/* cpu_us: all that it has used so far; negative: not known. The first interval counts as it is. */
void cpu_rate_add(struct cpu_rate *rate, int64_t cpu_us, msec now);

uint32_t cpu_rate_millicores(const struct cpu_rate *rate); /* 0 while it is not known */

#endif
