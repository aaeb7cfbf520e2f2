/* vm_history.h - GET /v1/vms/UUID/why: how a VM came to its host and into its state. Pure. */
#ifndef SKEIN_AGENT_CORE_API_VM_HISTORY_H
#define SKEIN_AGENT_CORE_API_VM_HISTORY_H

#include "agent/core/api/api_priv.h"

api_show api_show_vm_history;

#endif
