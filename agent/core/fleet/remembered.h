/* remembered.h - the VMs of unreachable hosts, as the replicated inventory has them. Pure.
 * A leader that was elected after a host had died has never received that host's details. */
#ifndef SKEIN_AGENT_CORE_FLEET_REMEMBERED_H
#define SKEIN_AGENT_CORE_FLEET_REMEMBERED_H

#include "agent/core/fleet/view.h"
#include "agent/core/ha/ha.h"

/* True if only the inventory can say which VMs the host has. host may be NULL. */
bool remembered_host(const struct view_host *host, const struct node_conf *conf);
/* The same for a host that is known not to be this one. */
bool remembered_is_away(const struct view_host *host);

/* Returns true if the model takes the host's VMs from the inventory, because the host is away or
 * has not listed them to this leader. */
bool remembered_stands_in(const struct view_host *host);

/* The number of VMs that the inventory records as running on the host. */
size_t remembered_count_running(const struct ha *ha, const char *host);

/* The number of VMs that may still be running on an unreachable host, without those that are down
 * or were restarted elsewhere. -1: the host is present, or ha (may be NULL) has no record of it. */
int64_t remembered_count(const struct ha *ha, const struct view_host *host,
                         const struct node_conf *conf);

/* The recorded VM as its host would describe it. Free it with skein__vm_detail__free_unpacked(). */
Skein__VmDetail *remembered_detail(const Skein__VmRecord *record);

#endif
