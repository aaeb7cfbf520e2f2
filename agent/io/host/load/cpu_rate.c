#include "agent/io/host/load/cpu_rate.h"

#include "proto/base/util.h"

#define INTERVAL_MIN 500 /* shorter ones measure the scheduler's ticks */
#define AVERAGE_MS 10000 /* time constant of the average */
#define MICROCORES_MAX INT64_C(1000000000)

void cpu_rate_add(struct cpu_rate *rate, int64_t cpu_us, msec now)
{
    msec interval = now - rate->at;
    if (cpu_us < 0 || (rate->at != 0 && interval < INTERVAL_MIN))
        return;
    if (rate->at != 0 && cpu_us >= rate->cpu_us) {
        int64_t used = MIN(sat_mul(cpu_us - rate->cpu_us, 1000) / interval, MICROCORES_MAX);
        rate->microcores +=
            rate->known ? sat_mul(used - rate->microcores, interval) / (interval + AVERAGE_MS)
                        : used;
        rate->known = true;
    }
    rate->cpu_us = cpu_us;
    rate->at = now;
}

uint32_t cpu_rate_millicores(const struct cpu_rate *rate)
{
    return (uint32_t)((rate->microcores + 500) / 1000);
}
