/* thermal_inlet.c - what one inlet sensor shows, before it is compared with any other sensor. */
#include "planner/core/model/thermal_priv.h"
#include "proto/base/util.h"

/* HPE servers shut down at this inlet temperature, and it is critical for many Dell servers. */
#define DEFAULT_LIMIT 42000
/* Servers are built for air of 35 to 45 °C. Other thresholds are a site's own early warning, or
 * protect the board on which the sensor sits. */
#define WARNING_LEAST 30000
#define WARNING_MOST 45000
#define CRITICAL_LEAST 38000
#define CRITICAL_MOST 50000

#define HOT_RISE 5000            /* within an hour */
#define CONFIRMING_RISE 3000     /* suffices beside a host whose air is hot */
#define HOT_BELOW_CRITICAL 2000  /* such air is hot, however slowly it has risen */
#define WARM_BELOW_CRITICAL 6000 /* the confirming rise suffices here after a restart */
#define HARMLESS_BELOW_TAG 10000 /* of a limit that an operator has raised */

/* The air must have been at its baseline or lower for this many minutes. */
#define BASELINE_SAMPLES 4
#define GRADUAL_SAMPLES 3
#define GRADUAL_MARGIN 2000
#define FROZEN_RANGE 50

#define STEADY_RANGE 2000
#define STEADY_MINUTES 30
/* Nearer to the critical threshold, the air may be steady only because hosts are powered off. It
 * then needs the whole hour. */
#define STEADY_BELOW_CRITICAL 8000

#define LAST_READING_LIFETIME_MS ((msec)24 * 3600000)

struct thermal_limits thermal_inlet_limits(milli warning, milli critical, const char *tag)
{
    if (warning == QUANTITY_UNKNOWN)
        warning = critical != QUANTITY_UNKNOWN ? critical : DEFAULT_LIMIT;
    if (critical == QUANTITY_UNKNOWN)
        critical = MAX(warning, (milli)DEFAULT_LIMIT);
    struct thermal_limits limits = {
        .warning = MIN(MAX(warning, (milli)WARNING_LEAST), (milli)WARNING_MOST),
        .critical = MIN(MAX(critical, (milli)CRITICAL_LEAST), (milli)CRITICAL_MOST),
        .is_tagged = tag != NULL && thermal_parse_inlet_limit(tag) != QUANTITY_UNKNOWN};
    limits.warning = MIN(limits.warning, limits.critical);
    if (limits.is_tagged) {
        limits.warning = thermal_parse_inlet_limit(tag);
        limits.critical = MAX(limits.critical, limits.warning);
    }
    return limits;
}

/* Returns the least-squares slope of the last minutes and the present reading. */
milli thermal_inlet_trend(const struct thermal_host *h, size_t minutes)
{
    const struct thermal_series *past = &h->inlet_past;
    int64_t n = 1, sum_t = 0, sum_tt = 0, sum_c = h->air.celsius, sum_tc = 0;
    if (h->presence != THERMAL_RUNNING)
        return 0;
    for (size_t age = 1; age <= MIN(past->n, minutes); age++) {
        int64_t t = -(int64_t)age, celsius = past->values[past->n - age];
        if (celsius == THERMAL_NO_SAMPLE)
            continue;
        n++;
        sum_t += t;
        sum_tt += t * t;
        sum_c += celsius;
        sum_tc += t * celsius;
    }
    return n > 1 ? (n * sum_tc - sum_t * sum_c) / (n * sum_tt - sum_t * sum_t) : 0;
}

/* Returns true if the readings span most of these minutes, and have stayed within `spread`. */
static bool stays_within(const struct thermal_host *h, size_t minutes, milli spread)
{
    struct thermal_range range = thermal_range_of(&h->inlet_past, minutes);
    bool begins_early = range.n > thermal_range_of(&h->inlet_past, minutes * 3 / 4).n;
    if (!begins_early || range.n * SAMPLE_GAP_MINUTES < minutes)
        return false;
    return MAX(range.highest, h->air.celsius) - MIN(range.lowest, h->air.celsius) <= spread;
}

bool thermal_inlet_is_frozen(const struct thermal_host *h, size_t minutes)
{
    return stays_within(h, minutes, FROZEN_RANGE);
}

static bool is_steady_and_safe(const struct thermal_host *h)
{
    const struct thermal_limits *limits = &h->inlet_limits;
    milli headroom = limits->critical - h->air.celsius;
    bool exceeds_tag = limits->is_tagged && h->air.celsius >= limits->warning;
    if (headroom <= HOT_BELOW_CRITICAL || exceeds_tag)
        return false;
    return stays_within(h, headroom > STEADY_BELOW_CRITICAL ? STEADY_MINUTES : THERMAL_SAMPLES,
                        STEADY_RANGE);
}

/* After a power cut, the history can begin while the air is already warming. */
static bool has_short_history(const struct thermal_host *h)
{
    return thermal_range_of(&h->inlet_past, THERMAL_SAMPLES).n < THERMAL_SETTLE_MINUTES;
}

/* Returns the first reading of a short history, as far as the next two confirm it by rising from
 * it or by staying as low. Returns the present reading if the history is long. */
static milli find_start_of_rise(const struct thermal_host *h, size_t n_samples, milli reading)
{
    milli first[] = {reading, reading, reading};
    size_t n = 0;
    for (size_t i = 0; i < n_samples && n < ARRAY_SIZE(first); i++)
        if (h->inlet_past.values[i] != THERMAL_NO_SAMPLE)
            first[n++] = h->inlet_past.values[i];
    if (!has_short_history(h))
        return reading;
    /* So close to the limit, there is no time to wait for a confirmation. */
    if (reading >= h->inlet_limits.critical - AIR_NEAR_LIMIT)
        return first[0];
    bool rises = first[0] < first[1] && first[1] < first[2];
    milli confirmed = rises ? first[1] - (first[2] - first[1]) : MAX(first[1], first[2]);
    return MAX(first[0], confirmed);
}

/* Returns the baseline from the first n_samples of the history, and the reading that follows them.
 */
static milli find_baseline(const struct thermal_host *h, size_t n_samples, milli reading)
{
    milli lowest[BASELINE_SAMPLES + 1]; /* sorted; the last element takes what drops out */
    for (size_t k = 0; k < BASELINE_SAMPLES; k++)
        lowest[k] = reading;
    for (size_t i = 0; i < n_samples; i++) {
        milli value = h->inlet_past.values[i];
        if (value == THERMAL_NO_SAMPLE)
            continue;
        size_t k = BASELINE_SAMPLES;
        for (; k > 0 && lowest[k - 1] > value; k--)
            lowest[k] = lowest[k - 1];
        lowest[k] = value;
    }
    milli baseline = MIN(lowest[BASELINE_SAMPLES - 1], find_start_of_rise(h, n_samples, reading));
    return h->earlier_baseline != QUANTITY_UNKNOWN ? MIN(baseline, h->earlier_baseline) : baseline;
}

static bool is_hot_at(const struct thermal_host *h, milli celsius, milli baseline)
{
    if (h->air.is_accepted || celsius < h->air.hot_from)
        return false;
    if (celsius >= MIN(h->air.limit, h->inlet_limits.critical - HOT_BELOW_CRITICAL))
        return true;
    if (celsius - baseline < CONFIRMING_RISE)
        return false;
    if (celsius - baseline >= HOT_RISE || celsius >= h->air.limit - AIR_NEAR_LIMIT)
        return true;
    /* A short history shows only a part of the rise. */
    return celsius >= h->inlet_limits.critical - WARM_BELOW_CRITICAL && has_short_history(h);
}

bool thermal_was_hot_recently(const struct thermal_host *h)
{
    const struct thermal_series *past = &h->inlet_past;
    for (size_t i = past->n - MIN(past->n, (size_t)THERMAL_SETTLE_MINUTES); i < past->n; i++) {
        milli celsius = past->values[i];
        /* Only earlier samples form the baseline, because air that cools down has not risen. */
        bool may_be_hot = celsius < AIR_IMPOSSIBLE && is_hot_at(h, celsius, h->air.baseline);
        if (may_be_hot && is_hot_at(h, celsius, find_baseline(h, i, celsius)))
            return true;
    }
    return false;
}

static bool rose_gradually(const struct thermal_host *h)
{
    size_t n_steps = 0;
    milli reached = h->air.baseline + GRADUAL_MARGIN - 1;
    for (size_t i = 0; i < h->inlet_past.n; i++) {
        milli value = h->inlet_past.values[i];
        if (value > reached && value <= h->air.celsius - GRADUAL_MARGIN) {
            reached = value;
            n_steps++;
        }
    }
    return n_steps >= GRADUAL_SAMPLES || h->memory.rose_gradually;
}

void thermal_set_baseline(struct thermal_host *h, milli baseline)
{
    struct thermal_air *air = &h->air;
    air->baseline = baseline;
    air->is_hot = is_hot_at(h, air->celsius, baseline);
    air->is_rising = air->is_hot || air->celsius - baseline >= CONFIRMING_RISE;
    air->is_gradual = air->is_hot && rose_gradually(h);
}

static milli latest_reading(const struct thermal_host *h)
{
    if (h->ignores_inlet)
        return QUANTITY_UNKNOWN;
    if (h->presence == THERMAL_RUNNING)
        return h->inlet;
    if (h->presence == THERMAL_IN_STANDBY && h->reading_age > LAST_READING_LIFETIME_MS)
        return QUANTITY_UNKNOWN;
    for (size_t i = h->inlet_past.n; h->inlet == QUANTITY_UNKNOWN && i > 0; i--)
        if (h->inlet_past.values[i - 1] != THERMAL_NO_SAMPLE)
            return h->inlet_past.values[i - 1];
    return h->inlet;
}

void thermal_read_inlet(struct thermal_host *h)
{
    struct thermal_air *air = &h->air;
    *air = (struct thermal_air){.celsius = latest_reading(h),
                                .limit = h->inlet_limits.warning,
                                .baseline = QUANTITY_UNKNOWN,
                                .hot_from = AIR_HOT_FROM};
    if (air->celsius == QUANTITY_UNKNOWN)
        return;
    if (h->inlet_limits.is_tagged)
        air->hot_from = MAX(air->hot_from, air->limit - HARMLESS_BELOW_TAG);
    air->trend = thermal_inlet_trend(h, AIR_TREND_MINUTES);
    air->is_accepted = is_steady_and_safe(h);
    thermal_set_baseline(h, air->is_accepted ? air->celsius
                                             : find_baseline(h, h->inlet_past.n, air->celsius));
}

bool thermal_measures(const struct thermal_host *h)
{
    return h->presence == THERMAL_RUNNING && h->air.celsius != QUANTITY_UNKNOWN &&
           !h->air.is_doubted;
}

bool thermal_is_lost(const struct thermal_host *h)
{
    return h->presence == THERMAL_ABSENT || h->presence == THERMAL_UNOBSERVED;
}

bool thermal_was_lost_in_hot_air(const struct thermal_host *h)
{
    if (!thermal_is_lost(h) || h->ignores_inlet)
        return false;
    /* A history that includes the rise is better than the record, as it exposes a broken sensor. */
    struct thermal_range hour = thermal_range_of(&h->inlet_past, THERMAL_SAMPLES);
    bool has_missed_rise = hour.n == 0 || hour.lowest >= AIR_HOT_FROM;
    return (hour.n > 0 && h->air.is_gradual) || (has_missed_rise && h->left_hot_air);
}

bool thermal_was_lost_in_rising_air(const struct thermal_host *h)
{
    if (!thermal_is_lost(h) || !h->air.is_rising)
        return false;
    return thermal_range_of(&h->inlet_past, THERMAL_SAMPLES).n > 0;
}

bool thermal_slept_in_hot_air(const struct thermal_host *h)
{
    return h->presence == THERMAL_IN_STANDBY && h->air.is_hot;
}
