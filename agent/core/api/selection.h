/* selection.h - GET /v1/selection: reads tags as a user has typed them, and lists the VMs that have
 * them all. Pure. */
#ifndef SKEIN_AGENT_CORE_API_SELECTION_H
#define SKEIN_AGENT_CORE_API_SELECTION_H

#include "agent/core/api/api_priv.h"

api_show api_show_selection;

/* Returns a new list of the VMs, each with "name", "uuid" and "host", that match all selectors. A
 * selector is KEY or KEY=VALUE. The list ends after `limit` VMs. */
json_t *selection_list_vms(const struct api_context *c, const json_t *selectors, size_t limit);

#endif
