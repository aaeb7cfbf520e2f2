#include "agent/io/host/load/host_load.h"

#include "agent/io/host/probe.h"
#include "planner/core/model/metrics.h"
#include "proto/base/util.h"

/* ---- network ---- */

static int64_t bytes_of_kind(const struct link *links, size_t n, const char *kind,
                             uint64_t *ret_uplinks)
{
    int64_t total = QUANTITY_UNKNOWN;
    *ret_uplinks = 0;
    for (const struct link *l = links; l != NULL && l < links + n; l++) {
        if (l->loopback || strcmp(l->kind, kind) != 0)
            continue;
        total = sat_add(MAX(total, 0), l->bytes);
        *ret_uplinks = *ret_uplinks * 31 + l->index;
    }
    return total;
}

/* Bridges, bonds, VLANs and taps would count the same packets again. A host in a container has no
 * physical interface, so its veth devices count instead. */
int64_t host_load_uplink_bytes(const struct link *links, size_t n, uint64_t *ret_uplinks)
{
    int64_t bytes = bytes_of_kind(links, n, "", ret_uplinks);
    return bytes != QUANTITY_UNKNOWN ? bytes : bytes_of_kind(links, n, "veth", ret_uplinks);
}

static void sample_network(struct host_load *load)
{
    size_t n = 0;
    uint64_t uplinks = 0;
    _cleanup_(freep) struct link *links = links_read(&n);
    int64_t bytes = host_load_uplink_bytes(links, n, &uplinks);
    if (uplinks != load->uplinks)
        load->net_bytes = (struct counter_rate){0};
    load->uplinks = uplinks;
    counter_rate_add(&load->net_bytes, bytes, load->now);
}

/* ---- one function for each KERNEL row; the result is in the row's scale, or QUANTITY_UNKNOWN */

static int64_t read_pressure_cpu(struct host_load *load _unused_)
{
    return probe_read_psi("/proc/pressure/cpu");
}

static int64_t read_pressure_memory(struct host_load *load _unused_)
{
    return probe_read_psi("/proc/pressure/memory");
}

static int64_t read_pressure_io(struct host_load *load _unused_)
{
    return probe_read_psi("/proc/pressure/io");
}

static int64_t read_net_mbps(struct host_load *load)
{
    if (counter_rate_is_due(&load->net_bytes, load->now))
        sample_network(load);
    return counter_rate_milli(&load->net_bytes, BYTES_PER_MEGABIT);
}

#define SOURCE_OTHER(member, wire)
#define SOURCE_KERNEL(member, wire)                                                                \
    value = read_##member(load);                                                                   \
    summary->wire = (typeof(summary->wire))value;                                                  \
    summary->has_##wire = value != QUANTITY_UNKNOWN && (int64_t)summary->wire == value;

void host_load_read(struct host_load *load, msec now, Skein__HostSummary *summary)
{
    int64_t value;
    load->now = now;
#define X(member, wire, type, group, key, part, field, unit, help, source, ...)                    \
    SOURCE_##source(member, wire)
    HOST_METRICS(X)
#undef X
}
