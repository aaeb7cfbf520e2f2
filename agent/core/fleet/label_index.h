/* label_index.h - maps a Prometheus or Alertmanager label to a host or VM. Pure. */
#ifndef SKEIN_AGENT_CORE_FLEET_LABEL_INDEX_H
#define SKEIN_AGENT_CORE_FLEET_LABEL_INDEX_H

#include <jansson.h>

#include "agent/core/fleet/view.h"

/* Both return a new reference. */
json_t *label_index_of_hosts(const struct view *view);
json_t *label_index_of_vms(const struct view *view);

/* Returns a host's name, borrowed from the index, or NULL if no host or several hosts match. The
 * label can differ in case, add or omit the DNS domain, be the mesh address, have a port or be a
 * URL. */
const char *label_find_host(const json_t *index, const char *label);

/* Returns a VM's UUID in the same way. The label is a name or a UUID, and can differ in case. */
const char *label_find_vm(const json_t *index, const char *label);

#endif
