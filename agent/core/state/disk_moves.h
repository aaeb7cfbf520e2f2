/* disk_moves.h - compares a VM's stored definition with the moves of its disks to other pools.
 *
 * A host switches a VM to the copy of a disk without asking the voters, and records the new
 * definition later. If the host fails in between, the stored definition names an outdated image,
 * which Skein keeps on shared storage. Pure. */
#ifndef SKEIN_AGENT_CORE_STATE_DISK_MOVES_H
#define SKEIN_AGENT_CORE_STATE_DISK_MOVES_H

#include "agent/core/state/state.h"

#define DISK_MOVE_NAME_DIGITS 12 /* of the permit's random ID, which end the copy's name */

/* Returns true if the VM's stored definition names the copy that this disk move has made. */
bool disk_move_is_recorded(const struct state *st, const struct plan_item *move);

/* Returns true if disk_move_check_restart() rests on this plan, which must therefore be kept. */
bool disk_move_is_needed(const struct state *st, const struct plan *p);

/* Fails with ERR_DENIED if the VM may have written to a copy that its stored definition does not
 * name, unless a user has requested the restart since. */
int disk_move_check_restart(const struct state *st, const Skein__VmRecord *vm, struct err *err);

#endif
