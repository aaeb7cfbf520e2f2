/* traits.h - the properties of hosts and VMs that do not depend on load or placement. Pure.
 *
 * A set of traits is a JSON object whose keys are Lua field names, such as "site" or "tags.disk".
 * Hosts or VMs with equal values of these traits form a class. */
#ifndef SKEIN_PLANNER_CORE_MODEL_TRAITS_H
#define SKEIN_PLANNER_CORE_MODEL_TRAITS_H

#include <jansson.h>

#include "planner/core/model/model.h"

/* These functions return a hash of the class, or 0 if one of the fields is not a trait. */
uint64_t traits_host_class(const struct model_host *host, const json_t *fields);
uint64_t traits_vm_class(const struct model_vm *vm, const json_t *fields);

#endif
