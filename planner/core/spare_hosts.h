/* spare_hosts.h - the running hosts that should sleep, for packing, reliefs, placements and rolling
 * updates. Pure. standby_bound.h gives their number, and constraints/spare_order.h their order. */
#ifndef SKEIN_PLANNER_CORE_SPARE_HOSTS_H
#define SKEIN_PLANNER_CORE_SPARE_HOSTS_H

#include "planner/core/constraints/problem.h"

/* The CPU load for the question which hosts could sleep in a quiet night. */
#define SPARE_HOSTS_QUIET_NIGHT ((milli)0)

/* Sets ret[host] for the hosts that the cluster can spare at this CPU load (QUANTITY_UNKNOWN: the
 * present one). */
void spare_hosts_mark(const struct model *m, milli used_cores, bool *ret);

/* Returns true if this drained host would be a spare host once it is back in service. */
bool spare_hosts_include_after_restore(const struct model *m, int host);

/* Returns the one of these hosts ([n_hosts]) that it is best to drain and leave empty, or
 * MODEL_NONE if none of them can sleep. */
int spare_hosts_find_best(const struct model *m, const bool *among);

/* Returns true if a new VM on a spare host would have its disks copied on its first night. A VM
 * whose storage is not stated is assumed to have local disks if other VMs have them. */
bool spare_hosts_are_bad_for_vm(const struct model *m, int vm);

/* Returns the value for p->spare, which the caller frees. */
bool *spare_hosts_list_for_plan(const struct planner_problem *p);

/* Returns a value for p->awake with which packing empties only the n best hosts. Returns NULL if
 * neither a user's choice nor a local disk depends on that. The caller frees the array. */
bool *spare_hosts_list_others(const struct planner_problem *p, int n);

#endif
