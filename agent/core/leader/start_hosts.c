#include "agent/core/leader/start_hosts.h"

#include "agent/core/fleet/reports.h"
#include "agent/core/state/hosts.h"

enum start_host start_hosts_judge(const struct view *view, const struct state *state,
                                  const struct step *s, const char *host)
{
    const struct view_host *h = view_find(view, host);
    if (view_reachable(h) && reports_hypervisor_works(h, s))
        return START_HOST_READY;
    if (state_host_is_removed(state, host) ||
        admin_host_state(state_admin(state), host) == SKEIN__HOST_STATE__HOST_MAINTENANCE)
        return START_HOST_WRITTEN_OFF;
    return h != NULL ? START_HOST_AWAITED : START_HOST_UNLISTED;
}

const char *start_hosts_find_needed(const Skein__VmRecord *vm)
{
    bool is_held_elsewhere = vm->n_holders > 0 && ha_holder(vm, vm->host) == NULL;
    return is_held_elsewhere ? vm->holders[0]->host : vm->host;
}
