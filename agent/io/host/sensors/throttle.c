#include "agent/io/host/sensors/throttle.h"

#include "agent/io/host/sensors/hwmon.h"
#include "proto/base/fd.h"
#include "proto/base/texts.h"
#include "proto/base/util.h"

#define MS_PER_SECOND_AND_PERCENT 10.0

static int64_t read_mean_total_ms(const char *cpu_directory)
{
    int64_t sum = 0, n = 0;
    FOR_EACH_DIR_ENTRY (e, dir, cpu_directory) {
        char line[32];
        if (!starts_with(e->d_name, "cpu"))
            continue;
        _cleanup_(freep) char *path = xasprintf("%s/%s/thermal_throttle", cpu_directory, e->d_name);
        if (hwmon_line(path, "package_throttle_total_time_ms", line, sizeof line)) {
            sum = sat_add(sum, strtoll(line, NULL, 10));
            n++;
        }
    }
    return n > 0 ? sum / n : QUANTITY_UNKNOWN;
}

milli throttle_read_percent(struct counter_rate *rate, const char *cpu_directory, msec now)
{
    if (counter_rate_is_due(rate, now))
        counter_rate_add(rate, read_mean_total_ms(cpu_directory), now);
    /* The kernel adds a whole episode when it ends, which can exceed the sampling period. */
    return MIN(counter_rate_milli(rate, MS_PER_SECOND_AND_PERCENT), (milli)100000);
}
