/* room.h - make room for a VM that fits on no host, by moving other VMs. Pure; internal to the
 * core.
 *
 * A guided ejection search (Nagata and Bräysy, Operations Research Letters 37, 2009). The VM takes
 * the place of the VMs that are cheapest to displace, and these then look for a host in turn. A VM
 * that was hard to place becomes more expensive to displace, which keeps the search from cycling.
 */
#ifndef SKEIN_PLANNER_CORE_ROOM_H
#define SKEIN_PLANNER_CORE_ROOM_H

#include "planner/core/solve.h"

/* Move vm to one of the hosts in takes ([n_hosts]), which must not include its present host. The
 * search examines at most `effort` hosts, and at most *budget, from which they are subtracted.
 * If it returns false, nothing has moved. */
bool room_make(struct solve *x, const bool *takes, int vm, int64_t effort, int64_t *budget);

#endif
