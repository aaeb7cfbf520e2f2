/* headway.h - decides whether a migration, a disk copy or a save is getting closer to its end.
 * Pure.
 *
 * Sending data is not enough, because a guest can write as fast as its data is copied. The amount
 * of remaining data is not enough either, because it grows at the start of every memory pass. */
#ifndef SKEIN_AGENT_CORE_EXECUTION_HEADWAY_H
#define SKEIN_AGENT_CORE_EXECUTION_HEADWAY_H

#include "agent/core/base/hv.h"

enum headway_verdict {
    HEADWAY_NONE,       /* nothing was sent since the previous sample */
    HEADWAY_SENDING,    /* data was sent, but the end is no closer */
    HEADWAY_ADVANCING,  /* the end is closer */
    HEADWAY_UNMEASURED, /* a disk copy may be zeroing its target, which QEMU does not report */
};

/* A zeroed struct is ready for the first sample. */
struct headway {
    struct hv_progress previous;
    uint64_t lowest_mib; /* less remaining data than this is an advance */

    /* Before the first memory pass: disks and files. */
    uint64_t highest_mib, sent_mib;

    /* Memory passes. */
    uint64_t smallest_pass_mib;
    uint32_t highest_throttle_percent;
    unsigned passes_without_gain;
};

enum headway_verdict headway_judge(struct headway *h, const struct hv_progress *sample);

#endif
