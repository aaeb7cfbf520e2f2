#include "agent/core/fleet/trend.h"

#define TREND_SPAN_MIN 30000
#define TREND_SAMPLES_MIN 5

static struct trend_sample *newest_sample(struct trend *trend)
{
    return &trend->samples[(trend->n_samples - 1) % TREND_SAMPLES];
}

static msec world_now(struct trend *trend, struct moment now)
{
    return newest_sample(trend)->world + hv_clock_span(&now.clock, now.mono - trend->sampled_mono);
}

/* The ring spans a few hours at most, so 32 bits hold the distance to the newest sample. */
static msec sample_age(const struct trend *trend, const struct trend_sample *s, struct moment now)
{
    return now.mono - trend->sampled_mono + (uint32_t)((uint32_t)trend->sampled_mono - s->mono);
}

void trend_add(struct trend *trend, const Skein__HostSummary *s, struct moment now)
{
    /* Use the CPU temperature, which follows the load, or else the inlet temperature. */
    int32_t millicelsius = s->has_cpu_millicelsius ? s->cpu_millicelsius : s->inlet_millicelsius;
    if (!s->has_cpu_millicelsius && !s->has_inlet_millicelsius) {
        trend->n_samples = 0; /* a sensor that comes back may be another one */
        return;
    }
    msec world = 0;
    if (trend->n_samples > 0) {
        msec since = now.mono - trend->sampled_mono;
        if (since < TREND_SPACING)
            return;
        world = world_now(trend, now);
        if (since > TREND_WINDOW)
            trend->n_samples = 0;
    }
    trend->samples[trend->n_samples++ % TREND_SAMPLES] =
        (struct trend_sample){world, (uint32_t)now.mono, millicelsius};
    trend->sampled_mono = now.mono;
}

/* Slope of the least-squares line through the samples of the window, in thousandths of a degree a
 * minute. Integers: times in ms from the newest. */
bool trend_slope(struct trend *trend, struct moment now, int64_t *ret_millicelsius_per_min)
{
    int64_t n = 0, span = 0;
    __int128 sum_t = 0, sum_c = 0, sum_tt = 0, sum_tc = 0;
    size_t have = MIN(trend->n_samples, (size_t)TREND_SAMPLES);
    msec world = have > 0 ? world_now(trend, now) : 0;
    for (size_t i = 0; i < have; i++) {
        const struct trend_sample *x = &trend->samples[(trend->n_samples - 1 - i) % TREND_SAMPLES];
        int64_t t = x->world - world;
        if (t < -TREND_WINDOW &&
            (n >= TREND_SAMPLES_MIN || sample_age(trend, x, now) > TREND_WINDOW))
            break;
        n++;
        sum_t += t;
        sum_c += x->millicelsius;
        sum_tt += (__int128)t * t;
        sum_tc += (__int128)t * x->millicelsius;
        span = -t;
    }
    __int128 below = n * sum_tt - sum_t * sum_t;
    if (n < TREND_SAMPLES_MIN || span < TREND_SPAN_MIN || below <= 0)
        return false;
    *ret_millicelsius_per_min = (int64_t)((n * sum_tc - sum_t * sum_c) * 60000 / below);
    return true;
}
