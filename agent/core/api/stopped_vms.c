#include "agent/core/api/stopped_vms.h"

#include "agent/core/needs/needs.h"
#include "agent/core/state/stopped_vms.h"

#define FINDINGS_MAX 20 /* one failed storage server can keep hundreds of VMs from starting */

void api_add_stopped_vm_findings(const struct api_context *c, json_t *health)
{
    Skein__StoppedVm *const *records;
    size_t n = stopped_vms_list(c->state, &records), n_findings = 0;
    for (size_t i = 0; i < n && n_findings < FINDINGS_MAX; i++) {
        const Skein__StoppedVm *r = records[i];
        if (r->failed_starts == 0)
            continue;
        _cleanup_(freep) char *text =
            xasprintf("%s %s shut down VM %s, and its start has failed: %s",
                      stopped_vm_get_policy(r) != NULL ? "policy" : "the drain of", r->by, r->vm,
                      or_empty(r->failure));
        api_add_finding(health, CHECK_VM_NOT_STARTED, r->vm, api_text(text));
        n_findings++;
    }
    const char *obstacle = c->duty != NULL ? leader_get_needs(c->duty)->start_obstacle : NULL;
    if (obstacle != NULL)
        api_add_finding(health, CHECK_VM_NOT_STARTED, "", api_text(obstacle));
}
