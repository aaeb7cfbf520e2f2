/* leader/cluster_power.c - picks the next VMs of a cluster shutdown or start (state/cluster.h). */
#include "agent/core/leader/cluster_power.h"

#include "agent/core/ha/whole.h"
#include "agent/core/leader/leader_priv.h"
#include "agent/core/leader/needed.h"
#include "agent/core/leader/start_order.h"
#include "agent/core/state/cluster.h"
#include "agent/core/state/hosts.h"
#include "proto/json_read.h"

#define KEY "cluster power"
#define LOOK_EVERY_MS 300
#define LOOK_MS_PER_HOST 5
#define UUIDS_MAX 2000 /* maximum length of each VM list in one step */
/* After this time without progress, a cluster start leaves the remaining VMs to the operator. */
#define GIVE_UP_MS 600000

struct round {
    struct leader *d;
    struct step *s;
    const struct view *view;
    const struct state *state;
    const Skein__ClusterPower *power;
    Skein__ClusterStep step;
};

static void add_uuid(char **list, size_t *n, const Skein__VmRecord *vm)
{
    if (*n < UUIDS_MAX)
        list[(*n)++] = vm->uuid;
}

/* Returns true if the VM's host is reachable and reports the VM as active. */
static bool is_seen_running(const struct round *r, const Skein__VmRecord *vm)
{
    const struct view_host *h = view_find(r->view, vm->host);
    const Skein__VmDetail *seen = view_vm_on(r->view, vm->host, vm->uuid);
    return vm->n_holders > 0 && seen != NULL && seen->state != SKEIN__VM_STATE__VM_STOPPED &&
           (h->own || view_reachable(h));
}

/* ---- shutdown ---- */

/* Returns {name or UUID: true} for each VM that a running VM depends on (tag ha.after). */
static json_t *list_needed(const struct round *r, Skein__VmRecord *const *vms, size_t n)
{
    json_t *needed = json_object();
    for (size_t i = 0; i < n; i++) {
        if (vms[i]->parking == HA_PARKING(NONE) || !is_seen_running(r, vms[i]))
            continue;
        _cleanup_json_ json_t *order = start_order_describe(
            r->d->start_order, r->state, view_vm_on(r->view, vms[i]->host, vms[i]->uuid));
        JSON_EACH (name, json_at(order, "vms"))
            json_object_set_new(needed, json_string_value(name), json_true());
    }
    return needed;
}

static bool has_reported_active_vm(const struct view_host *h)
{
    for (size_t i = 0; i < h->n_vms; i++)
        if (h->vms[i]->state != SKEIN__VM_STATE__VM_STOPPED)
            return true;
    return h->summary != NULL && h->summary->vms > 0;
}

static bool has_reported_during_shutdown(const struct leader *d, const struct view_host *h)
{
    msec since = d->cluster_power.down_since;
    bool has_listed_vms = h->detail_mono != 0 && h->detail_mono >= d->trusted_since;
    return since != 0 && has_listed_vms && MAX(h->summary_mono, h->detail_mono) >= since;
}

/* Returns why the host's reports leave open whether a VM runs there, or NULL. */
static const char *find_doubt(const struct leader *d, const struct step *s, const struct view *view,
                              const struct state *state, const struct view_host *h)
{
    bool is_reachable = h->own || view_reachable(h);
    bool is_proven_off = !is_reachable && ha_is_proven_lost(ha_host(state_ha(state), h->name));
    const Skein__HostStatus *status = state_host_status(state, h->name);
    bool is_witness =
        (h->summary != NULL && h->summary->witness) || (status != NULL && status->witness);
    if (!is_reachable && state_host_is_removed(state, h->name))
        return NULL;
    if (is_proven_off || is_witness || leader_host_is_in_standby(s, view, state, h->name))
        return NULL;
    if (has_reported_active_vm(h))
        return is_reachable ? "VMs are running" : "unreachable";
    /* Maintenance mode is how an operator declares that an empty host is off on purpose. */
    if (!is_reachable &&
        admin_host_state(state_admin(state), h->name) == SKEIN__HOST_STATE__HOST_MAINTENANCE)
        return NULL;
    if (is_reachable && h->summary != NULL && !h->summary->hypervisor_ok)
        return "its hypervisor is not responding";
    /* A confirmation outlasts the host's power-off, because a second UPS may repeat the command. */
    if (has_reported_during_shutdown(d, h))
        return NULL;
    return is_reachable ? "no report yet" : "unreachable";
}

json_t *cluster_power_list_unconfirmed_hosts(const struct leader *d, const struct step *s,
                                             const struct view *view, const struct state *state)
{
    json_t *hosts = json_object();
    /* The inventory also knows the VMs of hosts that have never reported to this leader. */
    Skein__VmRecord *const *vms;
    for (size_t i = 0, n = ha_vms(state_ha(state), &vms); i < n; i++)
        for (size_t k = 0; k < vms[i]->n_holders; k++) {
            const char *holder = vms[i]->holders[k]->host;
            if (!state_host_is_removed(state, holder))
                json_object_set_new(hosts, holder, json_string("VMs are recorded as running"));
        }
    FOR_EACH_VIEW_HOST (h, view) {
        const char *doubt = find_doubt(d, s, view, state, h);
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

static void list_agents(struct round *r)
{
    r->step.agents = xcalloc(view_count(r->view) + 1, sizeof *r->step.agents);
    r->step.agents[r->step.n_agents++] = r->s->conf->incarnation;
    FOR_EACH_VIEW_HOST (h, r->view)
        if (!h->own && view_reachable(h) && h->summary != NULL)
            r->step.agents[r->step.n_agents++] = h->summary->incarnation;
}

static void plan_shutdown(struct round *r)
{
    Skein__VmRecord *const *vms;
    size_t n = ha_vms(state_ha(r->state), &vms);
    msec elapsed = r->s->now.wall - (msec)r->power->vote->at_ms;
    msec timeout = (msec)r->power->timeout_ms;
    _cleanup_json_ json_t *needed = elapsed < timeout / 2 ? list_needed(r, vms, n) : NULL;
    if (r->power->n_agents == 0)
        list_agents(r);
    for (size_t i = 0; i < n; i++) {
        if (vms[i]->parking == HA_PARKING(WAIT) && json_object_get(needed, vms[i]->name) == NULL &&
            json_object_get(needed, vms[i]->uuid) == NULL)
            add_uuid(r->step.due, &r->step.n_due, vms[i]);
    }
    _cleanup_json_ json_t *unconfirmed =
        cluster_power_list_unconfirmed_hosts(r->d, r->s, r->view, r->state);
    r->step.ends = json_object_size(unconfirmed) == 0 || (r->power->force && elapsed >= timeout);
}

/* ---- start ---- */

/* Returns true if the VM's start order allows it to start now. Always true for a protected VM,
 * because HA recovery applies the start order itself. */
static bool may_start(const struct round *r, const Skein__VmRecord *vm)
{
    const struct start_order_context c = {r->d->start_order, r->s, r->view, r->state,
                                          state_vm_starts_with_cluster};
    const Skein__VmDetail *detail = view_vm_on(r->view, vm->host, vm->uuid);
    struct err why;
    return vm->protect || detail == NULL ||
           start_order_check_dependencies_ready(&c, vm, detail, &why) == 0;
}

static void plan_start(struct round *r)
{
    msec idle = r->s->now.mono - r->d->cluster_power.progress_at;
    r->step.ends = true;
    Skein__VmRecord *const *vms = NULL;
    size_t n_vms = ha_vms(state_ha(r->state), &vms);
    for (size_t i = 0; i < n_vms; i++) {
        Skein__VmRecord *vm = vms[i];
        if (vm->parking == HA_PARKING(NONE))
            continue;
        r->step.ends = false;
        /* If the cluster start interrupted a cluster shutdown, the guest may still be stopping. */
        bool may_stop = vm->parking == HA_PARKING(STOP) && idle < (msec)r->power->timeout_ms;
        if (vm->n_holders == 0 && vm->parking != HA_PARKING(START)) {
            if (may_start(r, vm))
                add_uuid(r->step.due, &r->step.n_due, vm);
        } else if ((is_seen_running(r, vm) && !may_stop) || idle >= GIVE_UP_MS) {
            add_uuid(r->step.done, &r->step.n_done, vm);
        }
    }
}

void leader_advance_cluster_shutdown_or_start(struct leader *d, struct step *s,
                                              const struct view *view, const struct state *state)
{
    const Skein__ClusterPower *power = state_get_cluster_shutdown_or_start(state);
    if (!state_cluster_is_shut_down(state))
        d->cluster_power.down_since = 0;
    else if (d->cluster_power.down_since <= d->began)
        d->cluster_power.down_since = s->now.mono;
    if (power == NULL || power->stage == POWER_STAGE(DOWN) ||
        s->now.mono < d->cluster_power.look_at || leader_busy(d, KEY) ||
        !leader_knows_fleet(d, s, view))
        return;
    d->cluster_power.look_at =
        s->now.mono + LOOK_EVERY_MS + (msec)view_count(view) * LOOK_MS_PER_HOST;
    if (d->cluster_power.index != power->index)
        d->cluster_power.progress_at = s->now.mono;
    d->cluster_power.index = power->index;

    _cleanup_(freep) char **due = xcalloc(UUIDS_MAX, sizeof *due);
    _cleanup_(freep) char **done = xcalloc(UUIDS_MAX, sizeof *done);
    struct round r = {d, s, view, state, power, SKEIN__CLUSTER_STEP__INIT};
    r.step.has_index = r.step.has_ends = 1;
    r.step.index = power->index;
    r.step.due = due;
    r.step.done = done;
    if (power->stage == POWER_STAGE(STARTING))
        plan_start(&r);
    else
        plan_shutdown(&r);
    if (r.step.n_due > 0)
        d->cluster_power.progress_at = s->now.mono;
    if (r.step.n_agents + r.step.n_due + r.step.n_done > 0 || r.step.ends)
        leader_propose(d, s, KEY, LEADER_ENTRY(CLUSTER_STEP, cluster_step, &r.step));
    free(r.step.agents);
}
