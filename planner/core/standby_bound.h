/* standby_bound.h - an upper bound on the hosts in standby, as a baseline for savings. Pure.
 *
 * The hosts that cannot enter standby stay up. The largest other hosts are added until:
 * - the VMs take at most 90 % of these hosts' memory and 85 % of their cores, and
 * - the memory and vCPUs still suffice after n_plus hosts (at least one) have failed.
 * A sleeping reserve counts for the second condition.
 * These are night_consolidation's default limits. The bound splits VMs across hosts, ignores rules
 * and assumes instant migrations and wake-ups, so no policy with these limits can exceed it. */
#ifndef SKEIN_PLANNER_CORE_STANDBY_BOUND_H
#define SKEIN_PLANNER_CORE_STANDBY_BOUND_H

#include "planner/core/model/model.h"

/* Reasons why a host stays awake regardless of load. The first one that applies is reported. */
enum standby_obstacle {
    STANDBY_POSSIBLE,
    STANDBY_OUT_OF_SERVICE, /* it is neither up nor in standby, and adds no capacity */
    STANDBY_VOTER,
    STANDBY_NOT_ALLOWED, /* forbidden by its configuration or by the tag standby=never */
    STANDBY_UNTESTED,    /* it has not passed a wake test */
    STANDBY_OBSTACLES
};

enum standby_obstacle standby_find_obstacle(const struct model_host *h);
/* Returns the obstacle to show to a user. While one voter may sleep and none does, a voter's own
 * obstacle, such as a pause of power saving, is the cause instead of its vote. */
enum standby_obstacle standby_find_cause(const struct model *m, const struct model_host *h);

/* Returns the bound for a total CPU demand of used_cores (QUANTITY_UNKNOWN: as in the model). */
int standby_compute_max_standby_hosts(const struct model *m, milli used_cores);
/* The same with a reserve for exactly this many failures, which may be 0. */
int standby_compute_bound(const struct model *m, milli used_cores, int64_t losses);

#endif
