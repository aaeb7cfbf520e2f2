#include "agent/io/host/sensors/throttle.h"

#include "agent/io/host/sensors/hwmon.h"
#include "proto/base/fd.h"
#include "proto/base/texts.h"
#include "proto/base/util.h"

#define MS_PER_SECOND_AND_PERCENT 10.0

/* Package IDs can be sparse, so the packages are numbered in the order of the directory. */
struct packages {
    int64_t id[THROTTLE_PACKAGES_MAX], total_ms[THROTTLE_PACKAGES_MAX];
    size_t n;
};

static int64_t read_number(const char *directory, const char *file)
{
    char line[32];
    if (!hwmon_line(directory, file, line, sizeof line))
        return QUANTITY_UNKNOWN;
    return strtoll(line, NULL, 10);
}

static void add_cpu(struct packages *packages, const char *directory)
{
    int64_t total_ms = read_number(directory, "thermal_throttle/package_throttle_total_time_ms");
    if (total_ms == QUANTITY_UNKNOWN)
        return;
    int64_t id = read_number(directory, "topology/physical_package_id");
    size_t i = 0;
    while (i < packages->n && packages->id[i] != id)
        i++;
    if (i == THROTTLE_PACKAGES_MAX)
        return;
    packages->n = MAX(packages->n, i + 1);
    packages->id[i] = id;
    packages->total_ms[i] = MAX(packages->total_ms[i], total_ms);
}

static void sample_packages(struct throttle *throttle, const char *cpu_directory, msec now)
{
    struct packages packages = {0};
    FOR_EACH_DIR_ENTRY (e, dir, cpu_directory) {
        _cleanup_(freep) char *path = xasprintf("%s/%s", cpu_directory, e->d_name);
        if (starts_with(e->d_name, "cpu"))
            add_cpu(&packages, path);
    }
    for (size_t i = 0; i < THROTTLE_PACKAGES_MAX; i++)
        counter_rate_add(&throttle->packages[i],
                         i < packages.n ? packages.total_ms[i] : QUANTITY_UNKNOWN, now);
}

milli throttle_read_percent(struct throttle *throttle, const char *cpu_directory, msec now)
{
    milli worst = QUANTITY_UNKNOWN;
    if (counter_rate_is_due(&throttle->packages[0], now))
        sample_packages(throttle, cpu_directory, now);
    for (size_t i = 0; i < THROTTLE_PACKAGES_MAX; i++)
        worst = MAX(worst, counter_rate_milli(&throttle->packages[i], MS_PER_SECOND_AND_PERCENT));
    /* The kernel adds a whole episode when it ends, which can exceed the sampling period. */
    return MIN(worst, (milli)100000);
}
