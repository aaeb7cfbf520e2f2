/* clock.h - clocks in milliseconds. Pure cores must not use them; they take the time as input. */
#ifndef SKEIN_PROTO_BASE_CLOCK_H
#define SKEIN_PROTO_BASE_CLOCK_H

#include <time.h>

#include "proto/base/units.h"

/* The functions are inline, so that tests/lint/purity.sh finds clock_gettime() in their callers. */
static inline msec clock_read(clockid_t id)
{
    struct timespec now;
    clock_gettime(id, &now);
    return (msec)now.tv_sec * 1000 + now.tv_nsec / 1000000;
}

/* Monotonic time, for local timeouts. Like timers, it stops while the machine is suspended. */
static inline msec clock_mono(void)
{
    return clock_read(CLOCK_MONOTONIC);
}

/* Time since boot, including suspension. Use it for deadlines that other hosts measure too. */
static inline msec clock_since_power(void)
{
    return clock_read(CLOCK_BOOTTIME);
}

/* Milliseconds since 1970. This is the only clock that can go backwards. */
static inline msec clock_wall(void)
{
    return clock_read(CLOCK_REALTIME);
}

#endif
