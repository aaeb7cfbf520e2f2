/* gaps.h - defragments the free memory of packed hosts, so that the N+k reserve holds without an
 * empty host. Pure; internal to the core.
 *
 * Packing leaves a little free memory on every host. The total may cover the loss of a host,
 * although no single host has room for a large VM. Moving a few small VMs can create that room. */
#ifndef SKEIN_PLANNER_CORE_GAPS_H
#define SKEIN_PLANNER_CORE_GAPS_H

#include "planner/core/constraints/survive.h"
#include "planner/core/solve.h"

/* Moves VMs between the hosts in use until the N+k reserve holds. Each attempt subtracts the number
 * of VMs from *budget. If the function returns false, no VM has moved. */
bool gaps_repack_vms_until_n_plus_k_holds(struct solve *x, struct survive *survive,
                                          int64_t *budget);

#endif
