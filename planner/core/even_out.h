/* even_out.h - spreads the VMs that a consolidation moves over the hosts that cannot sleep. Pure;
 * internal to the core. */
#ifndef SKEIN_PLANNER_CORE_EVEN_OUT_H
#define SKEIN_PLANNER_CORE_EVEN_OUT_H

#include "planner/core/solve.h"

/* Packing fills one host after another. This changes the destinations in x->s, and adds no
 * migration. Returns true if any destination has changed. */
bool even_out_packed_hosts(struct solve *x);

#endif
