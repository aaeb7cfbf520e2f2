/* trend.h - the temperature trend of a host that does not report one itself. Pure. */
#ifndef SKEIN_AGENT_CORE_FLEET_TREND_H
#define SKEIN_AGENT_CORE_FLEET_TREND_H

#include "agent/core/base/step.h"

/* The trend is over the last minutes: long enough to see past a fan's or a job's jitter, and over
 * more where the world's time passes so fast that they hold too few samples. One sample in 3 s, so
 * that the ring holds the whole time however often summaries come. */
#define TREND_WINDOW 180000
#define TREND_SPACING 3000
#define TREND_SAMPLES (TREND_WINDOW / TREND_SPACING)

struct trend_sample {
    msec world;    /* the hypervisors' time since an arbitrary moment */
    uint32_t mono; /* the low bits */
    int32_t millicelsius;
};

/* A zeroed struct has no samples. */
struct trend {
    struct trend_sample samples[TREND_SAMPLES]; /* ring, newest at n_samples - 1 (mod) */
    size_t n_samples;
    msec sampled_mono; /* of the newest sample */
};

void trend_add(struct trend *trend, const Skein__HostSummary *s, struct moment now);

/* Returns false if there are too few recent samples. */
bool trend_slope(struct trend *trend, struct moment now, int64_t *ret_millicelsius_per_min);

#endif
