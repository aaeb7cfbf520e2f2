/* automation_limits.h - the hourly limit of a standing order whose signer names none. */
#ifndef SKEIN_PROTO_AUTOMATION_LIMITS_H
#define SKEIN_PROTO_AUTOMATION_LIMITS_H

#include "proto/base/util.h"

#define AUTOMATION_MOVES 60
#define AUTOMATION_DRAIN_MOVES 200
#define AUTOMATION_MOVES_MAX 1000 /* the agents accept no more */

/* A plan with more migrations than the hourly limit is never approved. The default therefore grows
 * with the cluster, and is higher for drains, which must empty a host before it shuts down. */
static inline int64_t automation_default_moves(const char *class, int64_t n_vms)
{
    int64_t least = strcmp(class, "drain") == 0 ? AUTOMATION_DRAIN_MOVES : AUTOMATION_MOVES;
    return MAX(least, MIN(n_vms, (int64_t)AUTOMATION_MOVES_MAX));
}

#endif
