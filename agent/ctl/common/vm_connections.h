/* vm_connections.h - chooses safe connections for migration settings that a user is about to sign.
 */
#ifndef SKEIN_AGENT_CTL_COMMON_VM_CONNECTIONS_H
#define SKEIN_AGENT_CTL_COMMON_VM_CONNECTIONS_H

#include "planner/core/model/rekey.h"

/* Applies rekey_avoid() for a VM from GET /v1/vms. Returns true if *how has changed. */
bool vm_choose_connections(const json_t *vm, struct migration_choice *how);

#endif
