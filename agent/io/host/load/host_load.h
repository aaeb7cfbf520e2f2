/* host_load.h - the host metrics that come from the kernel (planner/core/model/metrics.h). */
#ifndef SKEIN_AGENT_IO_HOST_LOAD_HOST_LOAD_H
#define SKEIN_AGENT_IO_HOST_LOAD_HOST_LOAD_H

#include "agent/io/host/load/counter_rate.h"
#include "agent/io/host/network/links.h"
#include "proto/skein.pb-c.h"

/* The state between two readings. Initialise it with {0}. */
struct host_load {
    struct counter_rate net_bytes;
    uint64_t uplinks; /* identifies the interfaces that net_bytes counts */
    msec now;         /* monotonic time of the current reading */
};

/* Sets the metrics in the summary. A metric that cannot be read stays absent. */
void host_load_read(struct host_load *load, msec now, Skein__HostSummary *summary);

/* The bytes that the uplinks have received and sent, or QUANTITY_UNKNOWN without an uplink.
 * *ret_uplinks changes when the set of uplinks changes. */
int64_t host_load_uplink_bytes(const struct link *links, size_t n, uint64_t *ret_uplinks);

#endif
