/* ovs.h - the uplinks of Open vSwitch bridges, which only its database knows (RFC 7047, and
 * ovs-vswitchd.conf.db(5)). */
#ifndef SKEIN_AGENT_IO_HOST_NETWORK_OVS_H
#define SKEIN_AGENT_IO_HOST_NETWORK_OVS_H

#include <jansson.h>

#include "agent/io/host/network/links.h"

/* Sets the uplink of each link that is a bridge or another internal port of Open vSwitch. The links
 * stay unchanged if the database does not respond within a second. */
void ovs_read_uplinks(struct link *links, size_t n);

/* The same for a given reply, with the rows of the tables Bridge, Port and Interface. Pure. */
void ovs_apply_reply(const json_t *reply, struct link *links, size_t n);

#endif
