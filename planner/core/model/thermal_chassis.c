/* thermal_chassis.c - what a host's exhaust, CPU and fans show about its inlet air.
 *
 * At the same load, the exhaust and the CPU warm with the air. A rise is therefore measured against
 * the median of those earlier minutes in which the host was at least as busy. */
#include "planner/core/model/thermal_priv.h"
#include "proto/base/sorted.h"
#include "proto/base/util.h"

#define WITNESS_RISE 6000
/* A BMC speeds the fans up for a wrong inlet reading too, but the CPU then gets cooler. */
#define WITNESS_RISE_AT_FULL_FANS 3000
#define NOISE 1500
#define LOAD_LAG_MINUTES 3
#define SAME_LOAD_PERCENT 5000
#define COMPARED_SAMPLES_LEAST 3

/* Age 1 is the last minute. A short gap has the value before it. */
static milli sample_at(const struct thermal_series *series, size_t age)
{
    for (size_t i = age; i < age + SAMPLE_GAP_MINUTES && i <= series->n; i++)
        if (series->values[series->n - i] != THERMAL_NO_SAMPLE)
            return series->values[series->n - i];
    return QUANTITY_UNKNOWN;
}

/* A snapshot without any history of the load stands for a constant load. */
static bool was_as_busy(const struct thermal_series *util, size_t age, milli present_util)
{
    for (size_t lag = 0; util->n > 0 && lag <= LOAD_LAG_MINUTES; lag++)
        if (sample_at(util, age + lag) + SAME_LOAD_PERCENT < present_util)
            return false;
    return true;
}

/* Returns the rise within these minutes, or 0. The present reading alone may be a spike. */
static milli rise_at_same_load(const struct thermal_host *h, const struct thermal_series *past,
                               milli now, size_t minutes)
{
    milli last_mean = sample_at(past, 1);
    if (now == QUANTITY_UNKNOWN || last_mean == QUANTITY_UNKNOWN)
        return 0;
    milli lasting = MIN((now + last_mean) / 2, MIN(now, last_mean) + NOISE);
    milli util =
        MAX(thermal_util_percent(h), thermal_range_of(&h->util_past, LOAD_LAG_MINUTES).highest);
    milli earlier[THERMAL_SAMPLES];
    size_t n = 0;
    for (size_t age = LOAD_LAG_MINUTES + 1; age <= minutes; age++)
        if (sample_at(past, age) != QUANTITY_UNKNOWN && was_as_busy(&h->util_past, age, util))
            earlier[n++] = sample_at(past, age);
    if (n < COMPARED_SAMPLES_LEAST)
        return 0;
    qsort(earlier, n, sizeof *earlier, compare_int64);
    return MAX(lasting - earlier[(n - 1) / 2], (milli)0);
}

milli thermal_hidden_rise(const struct thermal_host *h)
{
    /* The shorter periods leave out an earlier jump of the sensor, and a higher load. */
    static const size_t periods[] = {THERMAL_SAMPLES, 24, 14};
    /* The exhaust depends less on the kind of work than the CPU. */
    bool has_exhaust = h->outlet != QUANTITY_UNKNOWN && h->outlet_past.n > 0;
    milli hidden = 0;
    for (size_t i = 0; i < ARRAY_SIZE(periods); i++) {
        milli rise = has_exhaust ? rise_at_same_load(h, &h->outlet_past, h->outlet, periods[i])
                                 : rise_at_same_load(h, &h->cpu_past, h->cpu, periods[i]);
        milli shown =
            thermal_measures(h) ? rise_at_same_load(h, &h->inlet_past, h->inlet, periods[i]) : 0;
        hidden = MAX(hidden, rise - shown);
    }
    return hidden;
}

bool thermal_confirms_own_inlet(const struct thermal_host *h)
{
    if (h->cpu >= h->cpu_limit || h->throttled_percent >= THROTTLED_PERCENT)
        return true;
    milli rise = rise_at_same_load(h, &h->outlet_past, h->outlet, THERMAL_SAMPLES);
    /* A CPU also warms with the kind of its work, which must not confirm a reading that is stuck.
     */
    if (h->air.is_gradual)
        rise = MAX(rise, rise_at_same_load(h, &h->cpu_past, h->cpu, THERMAL_SAMPLES));
    if (thermal_fans_are_exhausted(h))
        return rise >= WITNESS_RISE_AT_FULL_FANS;
    /* Air that has really warmed a little does not confirm a reading that has risen a lot. */
    milli claimed = h->air.celsius - h->air.baseline;
    return rise >= MAX((milli)WITNESS_RISE, claimed * 2 / 3);
}
