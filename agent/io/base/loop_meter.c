#include "agent/io/base/loop_meter.h"

#include <time.h>

#include "proto/base/util.h"

#define MINUTE_MS 60000
#define VERY_LONG_TURN_US 50000 /* a heartbeat has probably become due during such a turn */

void loop_meter_record_turn(struct loop_meter *meter, msec now, int64_t cpu_us)
{
    int64_t minute = now / MINUTE_MS;
    size_t i = (size_t)(minute % LOOP_METER_MINUTES);
    meter->last_turn_us = cpu_us;
    meter->has_forked = false;
    meter->long_turns = cpu_us >= LOOP_METER_LONG_TURN_US ? meter->long_turns + 1 : 0;
    if (meter->recent[i].minute != minute || cpu_us > meter->recent[i].longest_us) {
        meter->recent[i].minute = minute;
        meter->recent[i].longest_us = cpu_us;
    }
}

int64_t loop_meter_get_longest_us(const struct loop_meter *meter, msec now)
{
    int64_t longest = 0;
    for (size_t i = 0; i < LOOP_METER_MINUTES; i++)
        if (now / MINUTE_MS - meter->recent[i].minute < LOOP_METER_MINUTES)
            longest = MAX(longest, meter->recent[i].longest_us);
    return longest;
}

static int64_t get_thread_cpu_us(void)
{
    struct timespec t = {0};
    clock_gettime(CLOCK_THREAD_CPUTIME_ID, &t);
    return (int64_t)t.tv_sec * 1000000 + t.tv_nsec / 1000;
}

static bool is_turn_long(const struct loop_meter *meter)
{
    return meter->has_forked ||
           get_thread_cpu_us() - meter->turn_began_us >= LOOP_METER_LONG_TURN_US;
}

bool loop_meter_postpone_timer(const struct loop_meter *meter, uv_timer_t *timer,
                               uv_timer_cb callback)
{
    bool is_busy = is_turn_long(meter) || meter->last_turn_us >= VERY_LONG_TURN_US;
    if (!is_busy || meter->long_turns >= LOOP_METER_DELAYS_MAX)
        return false;
    uv_update_time(timer->loop); /* the timers that are due by now come first */
    /* With a timeout of 0, libuv before 1.45 would run the timer again in this turn. */
    uv_timer_start(timer, callback, 1, uv_timer_get_repeat(timer));
    return true;
}

bool loop_meter_tick_should_yield(struct loop_meter *meter)
{
    meter->has_tick_yielded = meter->yielded_ticks < LOOP_METER_DELAYS_MAX && is_turn_long(meter);
    return meter->has_tick_yielded;
}

void loop_meter_end_tick(struct loop_meter *meter)
{
    meter->yielded_ticks = meter->has_tick_yielded ? meter->yielded_ticks + 1 : 0;
    meter->has_tick_yielded = false;
}

static void end_turn(uv_prepare_t *handle)
{
    struct loop_meter *meter = handle->data;
    int64_t cpu_us = get_thread_cpu_us();
    loop_meter_record_turn(meter, (msec)uv_now(handle->loop), cpu_us - meter->turn_began_us);
    meter->turn_began_us = cpu_us;
}

void loop_meter_start(struct loop_meter *meter, uv_loop_t *loop)
{
    meter->turn_began_us = get_thread_cpu_us();
    uv_prepare_init(loop, &meter->handle);
    meter->handle.data = meter;
    uv_prepare_start(&meter->handle, end_turn);
}
