#include "agent/core/fleet/occupancy.h"

#include "agent/core/fleet/remembered.h"
#include "agent/core/state/hosts.h"

static bool lacks_hypervisor(const Skein__HostSummary *summary)
{
    return summary->has_hypervisor_ok && !summary->hypervisor_ok && !summary->witness;
}

bool occupancy_is_unknown(const struct view_host *host)
{
    bool reports = host != NULL && host->summary != NULL && !remembered_is_away(host);
    return reports && lacks_hypervisor(host->summary);
}

/* The summary can be newer than the list. It includes crashed VMs, which a drain leaves alone. */
static size_t count_reported_vms(const struct view_host *host)
{
    size_t active = 0, crashed = 0;
    for (size_t i = 0; i < host->n_vms; i++) {
        Skein__VmState state = host->vms[i]->state;
        active += state == SKEIN__VM_STATE__VM_RUNNING || state == SKEIN__VM_STATE__VM_PAUSED;
        crashed += state == SKEIN__VM_STATE__VM_CRASHED;
    }
    return MAX(active + crashed, (size_t)host->summary->vms) - crashed;
}

static size_t count_without_hypervisor(const struct state *state, const struct view_host *host)
{
    size_t recorded = remembered_count_running(state_ha(state), host->name);
    size_t known = MAX(recorded, count_reported_vms(host));
    /* Users stop libvirtd during maintenance, and the host was checked when that began. */
    if (admin_host_state(state_admin(state), host->name) == SKEIN__HOST_STATE__HOST_MAINTENANCE)
        return known;
    return MAX(known, (size_t)1);
}

size_t occupancy_count_vms(const struct view *view, const struct state *state,
                           const struct node_conf *conf, const char *name)
{
    const struct view_host *host = view_find(view, name);
    Skein__HostPhase phase = host_record_phase(state_power(state, name));
    if (host == NULL && phase == HOST_PHASE(REMOVED))
        return 0;
    if (host == NULL) /* it has not reported to a new leader yet */
        return MAX(remembered_count_running(state_ha(state), name),
                   (size_t)(phase == HOST_PHASE(ON)));
    int64_t recorded = remembered_count(state_ha(state), host, conf);
    if (recorded >= 0)
        return (size_t)recorded;
    if (host->summary == NULL)
        return !host_phase_explains_silence(phase);
    if (lacks_hypervisor(host->summary))
        return count_without_hypervisor(state, host);
    return count_reported_vms(host);
}

bool occupancy_is_unlisted(const struct view *view, const struct state *state,
                           const struct node_conf *conf, const char *name)
{
    const struct view_host *host = view_find(view, name);
    bool looks_empty = host != NULL && !remembered_is_away(host) && view_active_vm(host) == NULL;
    return looks_empty && occupancy_count_vms(view, state, conf, name) > 0;
}
