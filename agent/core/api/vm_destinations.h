/* vm_destinations.h - the hosts to which one VM can go, the best first. Pure. */
#ifndef SKEIN_AGENT_CORE_API_VM_DESTINATIONS_H
#define SKEIN_AGENT_CORE_API_VM_DESTINATIONS_H

#include <jansson.h>

#include "planner/core/model/model.h"

/* Adds "destinations", "parameters" and "warnings" to the answer. vm is an item of GET /v1/vms, and
 * placement is the response of POST /v1/placements for it, or {"error"}. Lifts the VM's holds in
 * the model. */
void vm_destinations_add(struct model *m, const json_t *vm, const json_t *placement,
                         json_t *answer);

#endif
