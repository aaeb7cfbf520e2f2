/* thermal_assess.c - the evidence about a host's own cooling. thermal_air.c judges the room. */
#include "planner/core/model/thermal_assess.h"

#include <stdio.h>

#include "planner/core/model/tag_key.h"
#include "planner/core/model/thermal_priv.h"
#include "proto/base/format.h"
#include "proto/base/sorted.h"
#include "proto/base/util.h"

/* For a CPU that reports no limit, such as AMD EPYC. Fans hold busy servers at up to 85 °C, and
 * these CPUs throttle at 95 °C. */
#define DEFAULT_CPU_LIMIT 88000
/* Intel's "max" is the temperature at which the fans reach full speed, so it is not yet a fault. */
#define ABOVE_FULL_COOLING 2000
#define BELOW_THROTTLE_LEAST 3000
#define BELOW_THROTTLE_USUAL 7000
#define BELOW_THROTTLE_MOST 10000
#define FULL_FAN_PERCENT 98000
#define NEAR_LIMIT 5000
#define IMPOSSIBLY_ABOVE_THROTTLE 10000
#define FROZEN_UTIL_RANGE 40000

/* A refill adds this share of the host's cores, and then waits for the temperature to follow. */
#define REFILL_STEP_PERCENT 15000
#define REFILL_STEP_MINUTES 5

/* A host is poorly cooled if full load would raise its CPU this far above the inlet air, and half
 * as far again as on the median host. */
#define POOR_FULL_LOAD_RISE 85000
#define IDLE_POWER_PERCENT 40
#define USUAL_INLET 25000
#define COOL_DOWN_MINUTES 3

const char *const thermal_state_names[] = {"ok",          "suspect", "strained",
                                           "overheating", "failing", NULL};
const char *const thermal_cause_names[] = {"none",     "sensor", "cpu",  "fans",         "part",
                                           "recovery", "inlet",  "zone", "last_reading", NULL};

const char *const thermal_air_names[] = {"normal", "hot", NULL};
const char *const thermal_action_names[] = {"migrate", "power_off", "stop_vms", NULL};

static milli parse_celsius(const char *tag, double least, double most)
{
    char *unit;
    double celsius = strtod(tag, &unit);
    unit += strspn(unit, " ");
    bool is_celsius = unit[0] == '\0' || strcasecmp(unit, "C") == 0 || strcmp(unit, "°C") == 0;
    if (is_celsius && celsius >= least && celsius <= most)
        return (milli)(celsius * 1000);
    return QUANTITY_UNKNOWN;
}

milli thermal_parse_cpu_limit(const char *tag)
{
    return parse_celsius(tag, 40, 125);
}

milli thermal_parse_inlet_limit(const char *tag)
{
    return parse_celsius(tag, 27, 70);
}

bool thermal_tag_disables_sensor(const char *tag)
{
    return tag != NULL && strcasecmp(tag, TAG_NO_SENSOR) == 0;
}

milli thermal_cpu_limit(milli cpu_max, milli cpu_throttle, const char *tag)
{
    if (tag != NULL && thermal_parse_cpu_limit(tag) != QUANTITY_UNKNOWN)
        return thermal_parse_cpu_limit(tag);
    if (cpu_throttle == QUANTITY_UNKNOWN)
        return cpu_max != QUANTITY_UNKNOWN ? cpu_max : DEFAULT_CPU_LIMIT;
    if (cpu_max == QUANTITY_UNKNOWN)
        return cpu_throttle - BELOW_THROTTLE_USUAL;
    milli limit = MAX(cpu_max + ABOVE_FULL_COOLING, cpu_throttle - BELOW_THROTTLE_MOST);
    return MIN(limit, cpu_throttle - BELOW_THROTTLE_LEAST);
}

void thermal_raise(struct thermal_host *host, enum thermal_state state, enum thermal_cause cause,
                   const char *fmt, ...)
{
    if (state <= host->verdict.state)
        return;
    FORMAT_ARGS(host->reason, sizeof host->reason, fmt);
    host->verdict.state = state;
    host->verdict.cause = cause;
    host->verdict.reason = host->reason;
}

struct thermal_range thermal_range_of(const struct thermal_series *series, size_t last_minutes)
{
    struct thermal_range range = {QUANTITY_UNKNOWN, QUANTITY_UNKNOWN, 0};
    for (size_t i = series->n - MIN(series->n, last_minutes); i < series->n; i++) {
        milli value = series->values[i];
        if (value == THERMAL_NO_SAMPLE)
            continue;
        if (range.n == 0 || value < range.lowest)
            range.lowest = value;
        if (range.n == 0 || value > range.highest)
            range.highest = value;
        range.n++;
    }
    return range;
}

milli thermal_util_percent(const struct thermal_host *h)
{
    if (h->used_cores == QUANTITY_UNKNOWN || h->cores <= 0)
        return QUANTITY_UNKNOWN;
    return MIN(sat_mul(h->used_cores, 100000) / h->cores, (milli)100000);
}

/* Returns true if other evidence contradicts the CPU sensor. */
static bool check_cpu_sensor(struct thermal_host *h)
{
    /* The throttle counter advances only when an episode ends, so the fans must agree too. */
    bool fans_are_calm =
        h->failed_parts == NULL && h->fan_percent > 0 && h->fan_percent < FULL_FAN_PERCENT;
    if (h->cpu_throttle != QUANTITY_UNKNOWN && h->throttled_percent == 0 && fans_are_calm &&
        h->cpu >= h->cpu_throttle + IMPOSSIBLY_ABOVE_THROTTLE) {
        thermal_raise(
            h, THERMAL_SUSPECT, THERMAL_BY_SENSOR,
            "the CPU sensor reads %.0f °C, but neither the fans nor throttling confirm it",
            thermal_units(h->cpu));
        return true;
    }
    /* A throttling CPU also has a constant temperature, so a hot reading is never dismissed. */
    struct thermal_range cpu = thermal_range_of(&h->cpu_past, THERMAL_SAMPLES);
    if (cpu.n < THERMAL_SAMPLES || cpu.lowest != h->cpu || cpu.highest != h->cpu ||
        h->cpu >= h->cpu_limit)
        return false;
    struct thermal_range util = thermal_range_of(&h->util_past, THERMAL_SAMPLES);
    if (util.n == 0 || util.highest - util.lowest < FROZEN_UTIL_RANGE)
        return false;
    thermal_raise(h, THERMAL_SUSPECT, THERMAL_BY_SENSOR,
                  "the CPU sensor has read %.0f °C for an hour, although the load has changed",
                  thermal_units(h->cpu));
    return true;
}

/* A host with bad fans looks healthy while it is empty, so its load returns in steps. */
static void check_recovery(struct thermal_host *h)
{
    milli peak = thermal_range_of(&h->cpu_past, THERMAL_SAMPLES).highest;
    if (peak < h->cpu_limit)
        return;
    thermal_raise(h, THERMAL_STRAINED, THERMAL_BY_RECOVERY,
                  "the CPU reached %.0f °C within the last hour, so the host is refilled in steps",
                  thermal_units(peak));
    h->verdict.refill_cores = 0;
    milli util = thermal_util_percent(h);
    if (util == QUANTITY_UNKNOWN || h->cpu >= h->cpu_limit - NEAR_LIMIT ||
        thermal_range_of(&h->cpu_past, THERMAL_SETTLE_MINUTES).highest >= h->cpu_limit)
        return;
    struct thermal_range recent = thermal_range_of(&h->util_past, REFILL_STEP_MINUTES);
    milli added = recent.n > 0 ? MAX(util - recent.lowest, (milli)0) : 0;
    h->verdict.refill_cores =
        sat_mul(h->cores, MAX(REFILL_STEP_PERCENT - added, (milli)0)) / 100000;
}

/* Estimates the CPU's rise above the inlet air at full load. The rise follows the power. */
static milli full_load_rise(const struct thermal_host *h)
{
    milli util = thermal_util_percent(h);
    if (h->presence != THERMAL_RUNNING || h->cpu == QUANTITY_UNKNOWN || util == QUANTITY_UNKNOWN)
        return QUANTITY_UNKNOWN;
    util = MAX(util, thermal_range_of(&h->util_past, COOL_DOWN_MINUTES).highest);
    milli inlet = thermal_measures(h) ? h->inlet : USUAL_INLET;
    milli power = (milli)IDLE_POWER_PERCENT * 1000 + util * (100 - IDLE_POWER_PERCENT) / 100;
    return (h->cpu - inlet) * 100000 / power;
}

static milli median_full_load_rise(const struct thermal_host *hosts, size_t n)
{
    _cleanup_(freep) milli *rises = xcalloc(n + 1, sizeof *rises);
    size_t n_known = 0;
    for (size_t i = 0; i < n; i++) {
        milli rise = full_load_rise(&hosts[i]);
        if (rise != QUANTITY_UNKNOWN)
            rises[n_known++] = rise;
    }
    qsort(rises, n_known, sizeof *rises, compare_int64);
    return n_known > 0 ? rises[(n_known - 1) / 2] : 0;
}

bool thermal_fans_are_exhausted(const struct thermal_host *h)
{
    return h->fan_percent >= FULL_FAN_PERCENT && h->cpu >= h->cpu_limit - NEAR_LIMIT;
}

static void assess_cpu(struct thermal_host *h, milli median_rise)
{
    if (h->throttled_percent >= THROTTLED_PERCENT)
        thermal_raise(h, THERMAL_OVERHEATING, THERMAL_BY_CPU,
                      "the CPU is throttled for %.0f %% of the time",
                      thermal_units(h->throttled_percent));
    if (h->cpu == QUANTITY_UNKNOWN || check_cpu_sensor(h))
        return;
    if (h->cpu >= h->cpu_limit)
        thermal_raise(h, THERMAL_OVERHEATING, THERMAL_BY_CPU,
                      "the CPU is at %.1f °C, and its limit is %.1f °C", thermal_units(h->cpu),
                      thermal_units(h->cpu_limit));
    check_recovery(h);
    if (thermal_fans_are_exhausted(h))
        thermal_raise(h, THERMAL_STRAINED, THERMAL_BY_FANS,
                      "the CPU is at %.0f °C with the fans at full speed", thermal_units(h->cpu));
    if (full_load_rise(h) >= MAX((milli)POOR_FULL_LOAD_RISE, median_rise * 3 / 2))
        thermal_raise(h, THERMAL_STRAINED, THERMAL_BY_FANS,
                      "the CPU is at %.0f °C with only %.0f %% load, so it is cooled much worse "
                      "than on other hosts",
                      thermal_units(h->cpu), thermal_units(thermal_util_percent(h)));
}

void thermal_assess(struct thermal_host *hosts, size_t n)
{
    for (size_t i = 0; i < n; i++)
        hosts[i].verdict = (struct thermal){.is_assessed = true,
                                            .minutes_left = QUANTITY_UNKNOWN,
                                            .refill_cores = QUANTITY_UNKNOWN};
    thermal_assess_air(hosts, n);
    milli median_rise = median_full_load_rise(hosts, n);
    for (struct thermal_host *h = hosts; h < hosts + n; h++) {
        if (h->presence != THERMAL_ABSENT && h->failed_parts != NULL)
            thermal_raise(h, THERMAL_STRAINED, THERMAL_BY_PART, "failed hardware: %s",
                          h->failed_parts);
        if (h->presence == THERMAL_RUNNING)
            assess_cpu(h, median_rise);
    }
}
