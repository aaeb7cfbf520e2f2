/* why_vm.h - GET /v1/vms/UUID/why: why a VM is on its host, and where it can go. Pure.
 *
 * The ranking of the hosts needs the policies, so the request first passes through the queue of
 * placements. A task then writes the answer from vm_destinations.h and vm_reasons.h. */
#ifndef SKEIN_AGENT_CORE_API_WHY_VM_H
#define SKEIN_AGENT_CORE_API_WHY_VM_H

#include "agent/core/api/api_priv.h"

api_post api_explain_vm;

#endif
