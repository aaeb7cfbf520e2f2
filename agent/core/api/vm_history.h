/* vm_history.h - how a VM came to its host and into its state. Pure. */
#ifndef SKEIN_AGENT_CORE_API_VM_HISTORY_H
#define SKEIN_AGENT_CORE_API_VM_HISTORY_H

#include "agent/core/api/api_priv.h"

/* Adds the last start, migration and shutdown to an explanation (reasons.h). */
void vm_history_add_reasons(const struct api_context *c, const char *uuid, json_t *answer);

#endif
