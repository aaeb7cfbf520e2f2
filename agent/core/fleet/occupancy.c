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

/* For a host that may be on, and has no current count of its VMs. */
static size_t estimate_vms(const struct state *state, const char *name, size_t reported)
{
    size_t known = MAX(remembered_count_running(state_ha(state), name), reported);
    /* Users stop the daemons during maintenance, and the host was checked when that began. */
    if (admin_host_state(state_admin(state), name) == SKEIN__HOST_STATE__HOST_MAINTENANCE)
        return known;
    return MAX(known, (size_t)1);
}

size_t occupancy_count_vms(const struct view *view, const struct state *state,
                           const struct node_conf *conf, const char *name)
{
    const struct view_host *host = view_find(view, name);
    Skein__HostPhase phase = host_record_phase(state_power(state, name));
    if (host == NULL && phase == HOST_PHASE(ON)) /* it has not reported to a new leader yet */
        return estimate_vms(state, name, 0);
    if (host == NULL)
        return phase == HOST_PHASE(REMOVED) ? 0 : remembered_count_running(state_ha(state), name);
    int64_t recorded = remembered_count(state_ha(state), host, conf);
    if (recorded >= 0)
        return (size_t)recorded;
    if (host->summary == NULL) {
        bool is_off = phase == HOST_PHASE(OFF) || host_phase_explains_silence(phase);
        return is_off ? 0 : estimate_vms(state, name, 0);
    }
    if (lacks_hypervisor(host->summary))
        return estimate_vms(state, name, count_reported_vms(host));
    return count_reported_vms(host);
}

bool occupancy_is_unlisted(const struct view *view, const struct state *state,
                           const struct node_conf *conf, const char *name)
{
    const struct view_host *host = view_find(view, name);
    bool looks_empty = host == NULL || (!remembered_is_away(host) && view_active_vm(host) == NULL);
    return looks_empty && occupancy_count_vms(view, state, conf, name) > 0;
}
