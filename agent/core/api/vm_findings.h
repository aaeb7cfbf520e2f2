/* vm_findings.h - the part of the leader's status that reads every VM.
 *
 * Clients, the metrics and the notifier read the status all the time. In a large fleet, a task
 * therefore computes this part every few seconds, and the status includes the last result. */
#ifndef SKEIN_AGENT_CORE_API_VM_FINDINGS_H
#define SKEIN_AGENT_CORE_API_VM_FINDINGS_H

#include "agent/core/api/api.h"

struct vm_findings {
    json_t *last; /* members of the status; owned; NULL: they are computed on demand */
    msec due;     /* mono */
    bool is_computing;
};

void vm_findings_tick(struct vm_findings *f, struct api_context *c);
/* Adds the findings to `health`, and the other members to `status`. */
void vm_findings_add(const struct api_context *c, json_t *status, json_t *health);

#endif
