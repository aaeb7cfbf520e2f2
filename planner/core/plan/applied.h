/* applied.h - the model as it will be once VMs have moved: what a plan can go on from. Pure. */
#ifndef SKEIN_PLANNER_CORE_PLAN_APPLIED_H
#define SKEIN_PLANNER_CORE_PLAN_APPLIED_H

#include "planner/core/constraints/problem.h"

/* Returns a copy of m in which each VM is on host at[vm]; -1 or a NULL `at` leaves it in place. The
 * hosts' huge pages, local storage and NUMA nodes are updated. All other data is shared with m,
 * which must outlive the copy. Free the copy with model_free(). */
struct model *applied_new(const struct model *m, const int *at);

/* Nodes of h's that take vm, the freest first, are given to it; false where they have no room. Both
 * arrays are of h's length. */
bool applied_take_nodes(const struct model_vm *vm, const struct model_host *h, int64_t *free_mib);

#endif
