/* prepare.h - the action that prepares kept copies of a VM's disks on another host.
 *
 * It is the early pass of a move by difference, and leaves the VM alone. Nothing relies on its
 * result, so it gives way to all other work, and never needs an operator. */
#ifndef SKEIN_AGENT_CORE_EXECUTION_PREPARE_H
#define SKEIN_AGENT_CORE_EXECUTION_PREPARE_H

#include "agent/core/execution/action.h"

extern const struct action_way prepare_way;

/* Returns true if it was the destination's answer to this action. May free a. */
bool prepare_reply(struct exec *e, struct action *a, struct step *s, const char *from,
                   const Skein__Reply *reply);

/* Cancels a preparation for the VM of action a. Returns true until that preparation has ended,
 * because skein-hostd authorizes one action for each VM. */
bool prepare_make_way(const struct exec *e, const struct action *a, struct step *s);

#endif
