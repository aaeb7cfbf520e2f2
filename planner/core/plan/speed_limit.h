/* speed_limit.h - the bandwidth limit of a migration, and what determines its speed. Pure.
 *
 * Limits are in MiB/s, and 0 means no limit. The source divides its own limit for all migrations
 * (migration.bandwidth_mib_s) while they run, so that limit is not part of a plan by default. */
#ifndef SKEIN_PLANNER_CORE_PLAN_SPEED_LIMIT_H
#define SKEIN_PLANNER_CORE_PLAN_SPEED_LIMIT_H

#include "planner/core/constraints/problem.h"

#define SPEED_ASSUMED_LINK_MBPS 1000 /* if a link's speed is unknown */
/* The share of a link that balancing and consolidation may use. The rest remains for guests,
 * storage and the agents' mesh. */
#define SPEED_OPTIONAL_PERCENT 80

enum speed_bound {
    SPEED_BOUND_LINK,     /* the slower of the two hosts' links */
    SPEED_BOUND_SITES,    /* the budget of the link between two sites */
    SPEED_BOUND_HOST,     /* the source's migration.bandwidth_mib_s */
    SPEED_BOUND_OPTIONAL, /* SPEED_OPTIONAL_PERCENT */
    SPEED_BOUND_SETTING   /* a request, the VM's tag or the policy's hook */
};

uint32_t speed_lower_limit(uint32_t a, uint32_t b);

/* Returns the speed of the slower link: as configured, else as detected, else as assumed. */
int64_t speed_link_mbps(const struct model *m, int from, int to);
uint32_t speed_link_mib_s(const struct model *m, int from, int to);

uint32_t speed_default_limit(const struct model *m, int from, int to);
/* Returns the highest limit that a user may request. */
uint32_t speed_admin_cap(const struct model *m, int from, int to);
/* Returns the limit of an optional migration, one of `out` that leave its source and `in` that
 * arrive at its destination at the same time. */
uint32_t speed_optional_limit(const struct model *m, const struct planner_action *a, int64_t out,
                              int64_t in);

enum speed_bound speed_find_bound(const struct model *m, const struct planner_action *a);
const char *speed_bound_name(enum speed_bound bound); /* the value of "limited_by" in a plan */

#endif
