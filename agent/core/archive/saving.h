/* saving.h - the power that hosts in standby save at one moment. Pure.
 *
 * In the baseline, those hosts run too, and each VM runs on its origin: the host that it would be
 * on if policies had not moved it since power saving began. An even spread would be wrong, because
 * power curves are not linear and differ between hosts.
 *
 * Both the baseline and the actual power come from the hosts' power curves, so that the error of a
 * curve largely cancels out. The saving therefore includes the extra power of the hosts that took
 * over the load. planner/core/energy.h supplies a curve for a host that has none. */
#ifndef SKEIN_AGENT_CORE_ARCHIVE_SAVING_H
#define SKEIN_AGENT_CORE_ARCHIVE_SAVING_H

#include "agent/core/archive/sample.h"

#define SAVING_BASELINE "no host in standby, and each VM where it ran before power saving"

enum saving_source {
    SAVING_ASSUMED,   /* the host has neither a power sensor nor a curve */
    SAVING_ESTIMATED, /* it has only one of the two */
    SAVING_MEASURED,  /* it has a power sensor, and a curve from its readings */
};

struct host_saving {
    enum saving_source source;
    milli idle_watts; /* may be QUANTITY_UNKNOWN */
    milli watts;      /* its share of the saving */
};

/* Returns one entry for each host. The caller frees the array. For `origins`, see archive_sample.
 */
struct host_saving *saving_compute(const struct archive_host *hosts, size_t n,
                                   const json_t *origins, milli standby_watts);

#endif
