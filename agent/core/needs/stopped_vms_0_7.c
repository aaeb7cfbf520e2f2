#include "agent/core/needs/stopped_vms_0_7.h"

#include "agent/core/fleet/reports.h"
#include "agent/core/needs/stopped_vms.h"
#include "agent/core/state/hosts.h"
#include "agent/core/state/records_0_7.h"

#define FORGET_KEY "stopped VMs"
#define FORGET_MAX 500 /* records in one log entry */

static bool is_obsolete(const struct needs_pass *pass, const Skein__StoppedVm *record)
{
    const struct view_host *host = NULL;
    if (term_is_recent(pass->s, (msec)record->changed_ms, record->confirmed ? 0 : LATE_SHUTDOWN_MS))
        return false;
    const Skein__VmDetail *vm = view_vm(pass->view, record->uuid, &host);
    if (vm != NULL)
        return vm->state == SKEIN__VM_STATE__VM_RUNNING && reports_are_current(host, pass->s);
    if (state_host_is_removed(pass->state, record->host))
        return true;
    /* The inventory also knows the VMs of hosts that are off, and of migrations under way. */
    return ha_vm(state_ha(pass->state), record->uuid) == NULL &&
           reports_are_current(view_find(pass->view, record->host), pass->s);
}

void needs_0_7_forget_stopped_vms(struct needs_pass *pass)
{
    Skein__StoppedVm *const *records, *obsolete[FORGET_MAX];
    Skein__StoppedVms list = SKEIN__STOPPED_VMS__INIT;
    struct term *term = pass->needs->term;
    if (term_is_busy(term, FORGET_KEY))
        return;
    size_t n = state_0_7_list_stopped_vms(pass->state, &records);
    for (size_t i = 0; i < n && list.n_vms < FORGET_MAX; i++)
        if (is_obsolete(pass, records[i]))
            obsolete[list.n_vms++] = records[i];
    list.vms = obsolete;
    if (list.n_vms > 0)
        term_propose(term, pass->s, FORGET_KEY,
                     LEADER_ENTRY(FORGET_STOPPED_VMS, forget_stopped_vms, &list));
}
