/* shaper.h - limits the migration traffic that leaves this host for another site.
 *
 * QEMU limits each disk and the memory separately, and sends a disk in bursts of 16 MiB. The kernel
 * therefore enforces a link's budget: an nftables egress rule redirects the packets of a migration
 * through an IFB device with a hierarchical token bucket. All migrations with the same budget share
 * that device. The connections share the rate fairly and normally have separate queues, so
 * that one migration's disk does not prolong the downtime of another. The queueing disciplines of
 * the host's own interfaces are not changed.
 *
 * The rules outlive the agent, as a migration does, and stop matching after their lifetime.
 * The functions block, and may be called from several threads. */
#ifndef SKEIN_AGENT_IO_HOST_NETWORK_SHAPER_H
#define SKEIN_AGENT_IO_HOST_NETWORK_SHAPER_H

#include <stdint.h>

#include "proto/base/err.h"
#include "proto/base/units.h"

struct shaper_flow {
    const char *uuid;  /* of the VM */
    const char *host;  /* the destination's name or address */
    const char *ports; /* the destination's migration ports: "49152-49215" */
    uint32_t mbps;     /* no interval of one second carries more, including all headers */
    msec lifetime;
};

/* Installs or replaces the flow's rules. Installs nothing if it fails. */
int shaper_add(const struct shaper_flow *flow, struct err *err);
/* Installs the rules again if they are gone, for example after a reload of the firewall.
 * Returns 1 if the rules were gone. */
int shaper_restore(const struct shaper_flow *flow, struct err *err);
void shaper_remove(const struct shaper_flow *flow);
/* Removes any rules of this VM that an earlier run of the agent has left. */
void shaper_remove_stale(const char *uuid);

#endif
