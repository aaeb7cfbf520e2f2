/* repair_room.h - repairs a must rule or places a VM by a chain of moves, if no single move does.
 * Pure; internal to the core.
 *
 * The VMs that are in the way leave first, whether they take the capacity or a rule keeps them
 * apart from the arriving VM. Each of them may need room in turn. room.h cannot do this, because it
 * empties a host, and knows only capacity. Every move of a chain is valid when it is made. */
#ifndef SKEIN_PLANNER_CORE_REPAIR_ROOM_H
#define SKEIN_PLANNER_CORE_REPAIR_ROOM_H

#include "planner/core/solve.h"

/* Makes the shortest chain that it finds. concerned ([n_vms]) marks the VMs whose move could repair
 * a rule. The hosts that the search examines are subtracted from *budget. If it returns false,
 * nothing has moved. */
bool repair_room_make(struct solve *x, const bool *concerned, int64_t *budget);

/* Moves the VM to a host from which a rule keeps it, after all VMs that are in its way. Those must
 * be free of holds and cooldowns. The budget and the result are as above. */
bool repair_room_admit(struct solve *x, int vm, int64_t *budget);

#endif
