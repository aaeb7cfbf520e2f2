/* calm_vms.h - makes room for a busy VM on a host that has idle cores but no free memory. Pure;
 * internal to the core.
 *
 * Unlike room.h, this search may use the busy VM's own host for the displaced VMs, and its moves
 * are possible in the order in which it finds them. Both matter if all hosts are nearly full. */
#ifndef SKEIN_PLANNER_CORE_CALM_VMS_H
#define SKEIN_PLANNER_CORE_CALM_VMS_H

#include "planner/core/solve.h"

/* Moves vm to the host in takes ([n_hosts]) from which the fewest calm VMs must leave. The examined
 * hosts are subtracted from *budget. If it returns false, nothing has moved. */
bool calm_vms_make_room(struct solve *x, const bool *takes, int vm, int64_t *budget);

#endif
