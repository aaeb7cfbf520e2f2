/* label_index.h - maps a Prometheus or Alertmanager label to a host or VM. Pure. */
#ifndef SKEIN_AGENT_CORE_FLEET_LABEL_INDEX_H
#define SKEIN_AGENT_CORE_FLEET_LABEL_INDEX_H

#include <jansson.h>

#include "agent/core/fleet/view.h"

/* Each function builds an index for the lookups below, and returns a new reference. */
json_t *label_build_host_index(const struct view *view);
json_t *label_build_vm_index(const struct view *view);

/* Returns the name of the host that the label denotes, or NULL if no host or several hosts match.
 * The name is borrowed from the index. The label may be a host name (in any case, with or without
 * its DNS domain), a mesh address or a URL, and may include a port. */
const char *label_find_host(const json_t *index, const char *label);

/* Returns the UUID of the VM that the label denotes by name or UUID, ignoring case, or NULL. */
const char *label_find_vm(const json_t *index, const char *label);

#endif
