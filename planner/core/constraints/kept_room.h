/* kept_room.h - the room of the VMs that a policy has stopped, and that can start only on their own
 * host. Pure.
 *
 * Optimising plans and new VMs leave that room free. Drains, restarts and the relief of an urgent
 * host may use it, and the policy's start then moves other VMs away (evaluate/vm_power.h). */
#ifndef SKEIN_PLANNER_CORE_CONSTRAINTS_KEPT_ROOM_H
#define SKEIN_PLANNER_CORE_CONSTRAINTS_KEPT_ROOM_H

#include "planner/core/constraints/problem.h"

/* Returns true if local disks or devices tie the VM to its host. */
bool kept_room_vm_is_tied(const struct model *m, int vm);

/* Returns true if the VM's host keeps room for it. */
bool kept_room_is_for(const struct model *m, int vm);

/* Returns true if the plan has to leave the room free. */
bool kept_room_binds(const struct planner_problem *p);

/* Adds the stopped VMs for which the host keeps room to a refusal for lack of memory or vCPUs. */
void kept_room_explain(const struct planner_problem *p, int host, struct fit_refusal *refusal);

#endif
