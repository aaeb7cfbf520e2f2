/* uplink.h - finds out whether a bridge or interface connects its guests to other hosts. Pure. */
#ifndef SKEIN_AGENT_IO_HOST_NETWORK_UPLINK_H
#define SKEIN_AGENT_IO_HOST_NETWORK_UPLINK_H

#include "agent/io/host/network/links.h"
#include "planner/core/model/network.h"

struct uplink {
    enum network_uplink state;
    const char *port; /* UPLINK_DOWN: the device that is down; borrowed from the links */
};

/* Follows bridges, bonds and VLANs down to the devices that leave the host. */
struct uplink uplink_of(const struct link *link, const struct link *all, size_t n);

#endif
