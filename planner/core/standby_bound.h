/* standby_bound.h - an upper bound on the hosts in standby, as a baseline for savings. Pure.
 *
 * The hosts that cannot enter standby, and then the largest other hosts, stay awake until
 * - the VMs have at most 90 % of their memory and use at most 85 % of their cores, and
 * - their memory and vCPUs suffice after the loss of n_plus hosts (at least one).
 * These are the default limits of night_consolidation. The bound divides VMs freely, ignores rules,
 * and lets migrations and wake-ups take no time, so no policy with these limits exceeds it. */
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

/* used_cores is the CPU demand of all VMs. If it is QUANTITY_UNKNOWN, the model's values apply. */
int standby_bound(const struct model *m, milli used_cores);

#endif
