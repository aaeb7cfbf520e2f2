#include "agent/core/fleet/occupancy.h"

#include "agent/core/fleet/remembered.h"
#include "agent/core/fleet/reports.h"
#include "agent/core/state/hosts.h"

static bool lacks_hypervisor(const Skein__HostSummary *summary)
{
    return reports_get_hypervisor_state(summary) == TRI_NO && !summary->witness;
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

/* A VM counts as down once one host of its migration has failed, but may still run on the other. */
static size_t count_vms_in_doubt(const struct state *state, const char *name)
{
    size_t count = 0;
    Skein__VmRecord *const *vms;
    for (size_t i = 0, n = ha_vms_of(state_ha(state), name, &vms); i < n; i++)
        count += vms[i]->state == HA_RECORD(INTERRUPTED) && ha_holder(vms[i], name) != NULL;
    return count;
}

static size_t count_possible_vms(const struct state *state, const char *name)
{
    return remembered_count_running(state_ha(state), name) + count_vms_in_doubt(state, name);
}

/* For a host that may be on, and has no current count of its VMs. */
static size_t estimate_vms(const struct state *state, const char *name, size_t reported)
{
    size_t known = MAX(count_possible_vms(state, name), reported);
    /* Users stop the daemons during maintenance, and the host was checked when that began. */
    if (admin_host_state(state_admin(state), name) == SKEIN__HOST_STATE__HOST_MAINTENANCE)
        return known;
    return MAX(known, (size_t)1);
}

static bool is_off(const struct state *state, const char *name)
{
    Skein__HostPhase phase = host_record_phase(state_power(state, name));
    return phase == HOST_PHASE(OFF) || host_phase_explains_silence(phase);
}

static size_t count_known_vms(const struct state *state, const struct view_host *host,
                              const struct node_conf *conf)
{
    int64_t recorded = remembered_count(state_ha(state), host, conf);
    if (recorded >= 0)
        return (size_t)recorded + count_vms_in_doubt(state, host->name);
    if (host->summary == NULL)
        return is_off(state, host->name) ? 0 : estimate_vms(state, host->name, 0);
    if (lacks_hypervisor(host->summary))
        return estimate_vms(state, host->name, count_reported_vms(host));
    return count_reported_vms(host);
}

/* Right after the leader's start, a silent host is known only from its record. */
static size_t count_recorded_vms(const struct state *state, const char *name)
{
    if (host_record_phase(state_power(state, name)) == HOST_PHASE(ON))
        return estimate_vms(state, name, 0);
    return count_possible_vms(state, name);
}

bool occupancy_has_report_since(const struct view_host *host, const struct step *s, msec wall)
{
    if (host != NULL && host->summary != NULL)
        return reports_has_counted_vms(host, reports_since_wall(s, wall));
    /* This agent has started since the host became silent, and knows only when that was. */
    msec silence = view_silence(host, s->now);
    return silence >= 0 && s->now.wall - silence >= wall;
}

size_t occupancy_count_vms_since(const struct view *view, const struct state *state,
                                 const struct step *s, const char *name, msec wall)
{
    const struct view_host *host = view_find(view, name);
    if (host == NULL && state_host_is_removed(state, name))
        return 0;
    size_t count =
        host != NULL ? count_known_vms(state, host, s->conf) : count_recorded_vms(state, name);
    if (count > 0 || wall == 0 || is_off(state, name))
        return count;
    /* A user can start a VM while the agent or the hypervisor is down, and it takes Skein some
     * seconds to notice that either is. */
    return occupancy_has_report_since(host, s, wall) ? 0 : 1;
}

size_t occupancy_count_vms(const struct view *view, const struct state *state, const struct step *s,
                           const char *name)
{
    const Skein__HostAdmin *order = admin_host(state_admin(state), name);
    bool drains = order != NULL && order->state == SKEIN__HOST_STATE__HOST_DRAINING;
    return occupancy_count_vms_since(view, state, s, name,
                                     drains ? sat_signed(order->since_ms) : 0);
}

bool occupancy_is_unlisted(const struct view *view, const struct state *state, const struct step *s,
                           const char *name)
{
    const struct view_host *host = view_find(view, name);
    bool looks_empty = host == NULL || (!remembered_is_away(host) && view_active_vm(host) == NULL);
    return looks_empty && occupancy_count_vms(view, state, s, name) > 0;
}
