#include "agent/core/leader/shutdown_proof.h"

#include "agent/core/fleet/reports.h"
#include "agent/core/leader/leader_priv.h"
#include "agent/core/model/snapshot.h"
#include "agent/core/state/hosts.h"

bool shutdown_proof_has_crashed(const Skein__VmRecord *vm, const char *host)
{
    const Skein__VmHolder *holder = ha_holder(vm, host);
    return holder != NULL && holder->fault == HA_FAULT(PANIC);
}

/* The summary can be newer than the list, and counts the crashed domains too. */
static bool has_reported_active_vm(const struct view_host *h)
{
    size_t n_crashed = 0;
    for (size_t i = 0; i < h->n_vms; i++)
        n_crashed += h->vms[i]->state == SKEIN__VM_STATE__VM_CRASHED;
    return view_active_vm(h) != NULL || (h->summary != NULL && h->summary->vms > n_crashed);
}

static bool has_reported_during_shutdown(const struct leader *d, const struct view_host *h)
{
    msec since = d->cluster_power.down_since;
    return since != 0 && reports_has_valid_list(h) && reports_has_counted_vms(h, since);
}

/* Returns why the host's reports leave open whether a VM runs there, or NULL. */
static const char *find_doubt(const struct leader *d, const struct step *s,
                              const struct state *state, const struct view_host *h)
{
    bool is_reachable = view_reachable(h);
    bool is_proven_off = !is_reachable && ha_is_proven_lost(ha_host(state_ha(state), h->name));
    const Skein__HostStatus *status = state_host_status(state, h->name);
    bool is_witness =
        (h->summary != NULL && h->summary->witness) || (status != NULL && status->witness);
    if (!is_reachable && state_host_is_removed(state, h->name))
        return NULL;
    if (is_proven_off || is_witness || reports_judge(h, state, s) == CONDITION_ASLEEP)
        return NULL;
    if (has_reported_active_vm(h))
        return is_reachable ? "VMs are running" : "unreachable";
    if (is_reachable && reports_hypervisor_is_down(h, s))
        return "its hypervisor is not responding";
    /* A confirmation outlasts the host's power-off, because a second UPS may repeat the command. */
    if (has_reported_during_shutdown(d, h))
        return NULL;
    return is_reachable ? "no report yet" : "unreachable";
}

json_t *shutdown_proof_list_unconfirmed_hosts(const struct leader *d, const struct step *s,
                                              const struct view *view, const struct state *state)
{
    json_t *hosts = json_object();
    /* The inventory also knows the VMs of hosts that have never reported to this leader. */
    Skein__VmRecord *const *vms;
    for (size_t i = 0, n = ha_vms(state_ha(state), &vms); i < n; i++)
        for (size_t k = 0; k < vms[i]->n_holders; k++) {
            const char *holder = vms[i]->holders[k]->host;
            if (!state_host_is_removed(state, holder) &&
                !shutdown_proof_has_crashed(vms[i], holder))
                json_object_set_new(hosts, holder, json_string("VMs are recorded as running"));
        }
    FOR_EACH_VIEW_HOST (h, view) {
        const char *doubt = find_doubt(d, s, state, h);
        if (doubt != NULL)
            json_object_set_new(hosts, h->name, json_string(doubt));
    }
    Skein__HostPower *const *records;
    for (size_t i = 0, n = state_powers(state, &records); i < n; i++)
        if (host_record_phase(records[i]) == HOST_PHASE(ON) &&
            view_find(view, records[i]->host) == NULL)
            json_object_set_new(hosts, records[i]->host, json_string("no report yet"));
    return hosts;
}
