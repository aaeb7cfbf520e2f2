/* why_desired.h - the lines of skein why about whether a VM should run. */
#ifndef SKEIN_AGENT_CTL_INSPECT_WHY_DESIRED_H
#define SKEIN_AGENT_CTL_INSPECT_WHY_DESIRED_H

#include "agent/ctl/inspect/why.h"

/* Says who has stopped or started the VM, and when that changes. `vm` is an item of /v1/vms. */
void why_add_desired_state(struct why *w, const json_t *vm);

#endif
