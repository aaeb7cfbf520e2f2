/* fit_network.h - checks that a guest keeps its networks on another host. Pure. */
#ifndef SKEIN_PLANNER_CORE_CONSTRAINTS_FIT_NETWORK_H
#define SKEIN_PLANNER_CORE_CONSTRAINTS_FIT_NETWORK_H

#include "planner/core/constraints/fit_sites.h"

/* Returns true if the planner starts the VMs of this host instead of migrating them. New VMs and
 * those of a failed host are on a host in one of these states. */
static inline bool fit_network_source_is_absent(const struct model_host *from)
{
    return from->state == HOST_MAINTENANCE || from->state == HOST_OFFLINE;
}

/* Refuses a destination on which the guest would be cut off. */
enum fit_code fit_network_check(const struct fit_crossing *x, struct fit_refusal *ret);

/* Refuses a migration to a host that lacks a hook for networks, or whose bridge blocks a new port.
 * A restart after a failure is not refused, because the guest is down otherwise. */
enum fit_code fit_network_check_arrival(const struct fit_crossing *x, struct fit_refusal *ret);

/* Returns true if the guest may wait for a bridge port of this network to forward its packets. */
bool fit_network_accepts_delay(const struct model *m, const struct model_host *from,
                               const char *network);

#endif
