/* vm_reasons.h - why a VM is on its host, and why it does not move. Pure.
 * docs/reference/previews.md lists the codes. */
#ifndef SKEIN_AGENT_CORE_API_VM_REASONS_H
#define SKEIN_AGENT_CORE_API_VM_REASONS_H

#include "agent/core/api/api_priv.h"

struct vm_question {
    const json_t *vm;     /* an item of GET /v1/vms */
    const char *to;       /* the only destination of interest, or NULL */
    const json_t *status; /* the leader's */
};

/* Adds "reasons" and "command" (reasons.h) to an answer that has "destinations". */
void vm_reasons_add(const struct api_context *c, const struct vm_question *q, json_t *answer);

#endif
