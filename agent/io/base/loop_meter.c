#include "agent/io/base/loop_meter.h"

#include <time.h>

#include "proto/base/util.h"

#define MINUTE_MS 60000

void loop_meter_record_turn(struct loop_meter *meter, msec now, int64_t cpu_us)
{
    int64_t minute = now / MINUTE_MS;
    size_t i = (size_t)(minute % LOOP_METER_MINUTES);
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
