#include "agent/core/execution/headway.h"

#include "proto/base/util.h"

/* A pass is a gain if it is this much smaller than every earlier pass. */
#define PASS_GAIN_PERCENT 5
/* Auto-converge raises the throttle only after every second pass that has gained too little. */
#define PASSES_WITHOUT_GAIN_MAX 3
/* A disk copy may catch up with bursts of writes until it has sent its data this many times. */
#define DISK_COPIES_MAX 3

static void begin_pass(struct headway *h, const struct hv_progress *sample)
{
    if (h->smallest_pass_mib == 0 ||
        sample->remaining_mib * 100 < h->smallest_pass_mib * (100 - PASS_GAIN_PERCENT)) {
        h->smallest_pass_mib = MAX(sample->remaining_mib, UINT64_C(1));
        h->passes_without_gain = 0;
    } else {
        h->passes_without_gain++;
    }
    if (h->passes_without_gain <= PASSES_WITHOUT_GAIN_MAX)
        h->lowest_mib = sample->remaining_mib;
}

static bool memory_advances(struct headway *h, const struct hv_progress *sample)
{
    bool is_throttled_more = sample->throttle_percent > h->highest_throttle_percent;
    bool is_lowest = sample->remaining_mib < h->lowest_mib;
    if (is_throttled_more) {
        h->highest_throttle_percent = sample->throttle_percent;
        h->passes_without_gain = 0;
    }
    if (sample->iteration != h->previous.iteration)
        begin_pass(h, sample);
    return is_throttled_more || is_lowest;
}

static bool disks_advance(struct headway *h, const struct hv_progress *sample)
{
    if (sample->transferred_mib > h->previous.transferred_mib)
        h->sent_mib += sample->transferred_mib - h->previous.transferred_mib;
    h->highest_mib = MAX(h->highest_mib, sample->remaining_mib);
    /* One disk may begin to report only after the others are complete. */
    if (sample->remaining_mib > h->previous.total_mib)
        h->lowest_mib = sample->remaining_mib;
    return sample->remaining_mib < h->lowest_mib ||
           (sample->remaining_mib < h->previous.remaining_mib &&
            h->sent_mib / DISK_COPIES_MAX <= h->highest_mib);
}

enum headway_verdict headway_judge(struct headway *h, const struct hv_progress *sample)
{
    bool has_sent = sample->transferred_mib != h->previous.transferred_mib;
    bool advances = sample->iteration > 0 ? memory_advances(h, sample) : disks_advance(h, sample);
    h->lowest_mib = MIN(h->lowest_mib, sample->remaining_mib);
    h->previous = *sample;
    if (advances && sample->total_mib > 0)
        return HEADWAY_ADVANCING;
    if (sample->running && sample->iteration == 0 && sample->remaining_mib == 0)
        return HEADWAY_UNMEASURED;
    return has_sent ? HEADWAY_SENDING : HEADWAY_NONE;
}
