/* networks.h - describes how a host's networks connect their guests. Pure. */
#ifndef SKEIN_AGENT_IO_DEFINITION_NETWORKS_H
#define SKEIN_AGENT_IO_DEFINITION_NETWORKS_H

#include "agent/io/host/network/links.h"
#include "proto/skein.pb-c.h"

/* Adds the host's bridges and interfaces to cap->connectivity. */
void networks_add_links(Skein__HostCapability *cap, const struct link *links, size_t n);

/* Adds a libvirt <network>. It takes its uplink from the devices that were added before. */
void networks_add_xml(Skein__HostCapability *cap, const char *xml);

#endif
