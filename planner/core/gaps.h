/* gaps.h - gathers the free memory of packed hosts, so that the N+k reserve holds without an empty
 * host. Pure; internal to the core.
 *
 * Packing leaves small gaps on all hosts. Their sum may cover the loss of a host, although no gap
 * holds its largest VMs. Moving a few small VMs then turns the small gaps into large ones. */
#ifndef SKEIN_PLANNER_CORE_GAPS_H
#define SKEIN_PLANNER_CORE_GAPS_H

#include "planner/core/constraints/survive.h"
#include "planner/core/solve.h"

/* Moves VMs between the hosts in use until survive_step() holds. Each trial subtracts the number of
 * VMs from *budget. If it returns false, nothing has moved. */
bool gaps_gather(struct solve *x, struct survive *survive, int64_t *budget);

#endif
