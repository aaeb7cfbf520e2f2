/* timer.h - the real duration of the timers of plans and policies.
 *
 * skein-sim can run faster than real time, and these timers then shorten with it. Agents still need
 * real time to observe, to restart and to elect a leader, so each kind of timer has a lower bound.
 * On real hosts, every function returns its duration unchanged.
 *
 * Do not use these functions for leases, permits, signatures, or the time that a user has to react.
 * Code that reads the replicated state without a clock uses state_timer(). */
#ifndef SKEIN_AGENT_CORE_BASE_TIMER_H
#define SKEIN_AGENT_CORE_BASE_TIMER_H

#include "agent/core/base/step.h"

#define TIMER_REAL_SPEED_MILLI 1000u
#define TIMER_SHORTEST_MS ((msec)6000)      /* two observations of a host */
#define TIMER_TIMEOUT_SPEED_MAX_MILLI 5000u /* two minutes still outlast an agent's restart */

/* speed_milli is as in struct hv_clock. A slow simulation does not lengthen a timer. */
static inline msec timer_at_speed(uint32_t speed_milli, msec duration)
{
    if (speed_milli <= TIMER_REAL_SPEED_MILLI || duration <= TIMER_SHORTEST_MS)
        return duration;
    return MAX(sat_mul(duration, TIMER_REAL_SPEED_MILLI) / speed_milli, TIMER_SHORTEST_MS);
}

/* For a pause, a back-off, or the period of a rate limit. */
static inline msec timer_period(const struct moment *now, msec duration)
{
    return timer_at_speed(now->clock.speed_milli, duration);
}

/* For the time after which a plan stops waiting for an agent. */
static inline msec timer_timeout(const struct moment *now, msec duration)
{
    return timer_at_speed(MIN(now->clock.speed_milli, TIMER_TIMEOUT_SPEED_MAX_MILLI), duration);
}

#endif
