/* vm_run_reasons.h - why a VM runs or does not run, and when that changes. Pure. */
#ifndef SKEIN_AGENT_CORE_API_VM_RUN_REASONS_H
#define SKEIN_AGENT_CORE_API_VM_RUN_REASONS_H

#include "agent/core/api/vm_reasons.h"

/* Says who has stopped or started the VM. `vm` is an item of GET /v1/vms. */
void vm_reasons_add_desired_state(const json_t *vm, json_t *answer);

/* Says what high availability does about a VM that is down, or whose host is lost. */
void vm_reasons_add_outage(const struct api_context *c, const struct vm_question *q,
                           json_t *answer);

#endif
