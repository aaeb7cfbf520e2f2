/* leader/inventory.c - the leader's part in the VM inventory: it commits the statements of hosts,
 * and opens a loss for each dead host that holds VMs. */
#include <stdio.h>

#include "agent/core/fleet/agent_versions.h"
#include "agent/core/fleet/reports.h"
#include "agent/core/ha/failures.h"
#include "agent/core/ha/single_copy.h"
#include "agent/core/ha/writers.h"
#include "agent/core/leader/leader_priv.h"
#include "agent/core/state/capacity.h"
#include "agent/core/state/cluster.h"

#define LOSSES_PER_ENTRY 256
/* A new leader waits this long for a host that it has never heard of. */
#define UNHEARD_HOST_MS 10000
/* If a host closes its loss while gossip still reports the host as unreachable, the leader waits
 * this long before it opens another loss. The host would otherwise close each new one at once. */
#define RETURNED_HOST_MS 10000
/* A period without a leader counts as an outage if it lasts this long. Elections take less time. */
#define OUTAGE_MS 10000
/* Time after an outage for the hosts to report reboots and for the leader to record host losses. */
#define AFTER_OUTAGE_MS (2 * (msec)UNHEARD_HOST_MS)

void leader_track_quorum_loss(struct leader *d, const struct step *s, const char *leader)
{
    if (d->term->leader[0] != '\0')
        d->leader_lost = s->now.mono;
    else if (leader[0] != '\0' &&
             (d->leader_lost == 0 || s->now.mono - d->leader_lost >= OUTAGE_MS))
        d->outage_ended = s->now.mono;
}

static Skein__Entry new_entry(const struct leader *d, const struct step *s)
{
    Skein__Entry entry = SKEIN__ENTRY__INIT;
    entry.has_after_outage = entry.after_outage = s->now.mono - d->outage_ended < AFTER_OUTAGE_MS;
    return entry;
}

static void reply_synced(struct step *s, const struct state *state, const char *host, uint64_t id,
                         const Skein__InventorySync *sync)
{
    Skein__Reply reply = SKEIN__REPLY__INIT;
    reply.kind_case = SKEIN__REPLY__KIND_INVENTORY;
    reply.inventory = ha_synced(state_ha(state), host, sync);
    reply.inventory->has_with_disks = reply.inventory->with_disks = 1; /* hosts of 0.7.0 read it */
    reply.inventory->power = (Skein__ClusterPower *)state_get_cluster_shutdown_or_start(state);
    effect_reply(s, host, id, &reply, NULL);
    reply.inventory->power = NULL;
    skein__inventory_synced__free_unpacked(reply.inventory, NULL);
}

static int check_can_sync(const struct leader *d, const struct state *state, struct err *err)
{
    if (!d->term->leads)
        return err_set(err, ERR_NOT_LEADER, "%s is not the leader", d->conf->host);
    if (d->conf->trust->follow != NULL && state_roots(state) == NULL)
        return err_set(err, ERR_UNAVAILABLE, "the voters have not agreed on a roster yet");
    /* With an empty inventory, the start gates would let any host start any VM. */
    if (state_get_state_loss_time(state) != 0 && ha_consent(state_ha(state)) == NULL)
        return err_set(err, ERR_UNAVAILABLE, "the cluster has lost its state");
    return 0;
}

/* The inventory lacks a VM that a user has started on another host while there was no quorum. */
static int check_boot_start(const struct leader *d, const struct step *s, const struct view *view,
                            const char *host, const char *uuid, struct err *err)
{
    if (!term_knows_fleet(d->term, s, view))
        return err_set(err, ERR_UNAVAILABLE, "the leader is waiting for the hosts' first reports");
    FOR_EACH_VIEW_HOST (other, view)
        if (strcmp(other->name, host) != 0 &&
            reports_has_active_vm(other, s, uuid, REPORTS_ANY_TIME) == TRI_YES)
            return err_set(err, ERR_CONFLICT, "the VM is running on %s", other->name);
    return 0;
}

/* Keeps refused claims out of the log. The voters repeat ha_check_statement(). */
static int check_statement(const struct leader *d, const struct step *s, const struct view *view,
                           const struct state *state, const char *host, const Skein__HostSigned *m,
                           struct err *err)
{
    _cleanup_(decoded_freep) ProtobufCMessage *statement = NULL;
    if (m->host == NULL || strcmp(m->host, host) != 0)
        return err_set(err, ERR_DENIED, "%s sent a statement of another host", host);
    if (!term_has_room_for_routine_entry(d->term))
        return err_set(err, ERR_UNAVAILABLE, "the leader is busy");
    if (host_signed_peek(m, &skein__host_statement__descriptor, &statement, err) < 0)
        return -(int)err->code;
    const Skein__HostStatement *decoded = (const Skein__HostStatement *)statement;
    if (ha_check_statement(state_ha(state), host, decoded, err) < 0)
        return -(int)err->code;
    if (single_copy_check_claims(state_ha(state), host, decoded, err) < 0)
        return -(int)err->code;
    for (size_t i = 0; i < decoded->n_claims; i++)
        if (decoded->claims[i]->at_boot &&
            check_boot_start(d, s, view, host, decoded->claims[i]->uuid, err) < 0)
            return -(int)err->code;
    return 0;
}

void leader_inventory_sync(struct leader *d, struct step *s, const struct view *view,
                           const struct state *state, const char *host, uint64_t id,
                           const Skein__InventorySync *sync)
{
    struct err err;
    if (check_can_sync(d, state, &err) < 0 ||
        (sync->statement != NULL &&
         check_statement(d, s, view, state, host, sync->statement, &err) < 0)) {
        effect_reply(s, host, id, NULL, &err);
        return;
    }
    if (sync->statement == NULL) {
        reply_synced(s, state, host, id, sync);
        return;
    }
    const struct view_host *seen = view_find(view, host);
    if (ha_is_lost(ha_host(state_ha(state), host)) && (seen == NULL || !view_reachable(seen)))
        json_object_set_new(d->next_losses, host, json_integer(s->now.mono + RETURNED_HOST_MS));
    Skein__Entry entry = new_entry(d, s);
    entry.kind_case = SKEIN__ENTRY__KIND_STATEMENT;
    entry.statement = sync->statement;
    struct proposal *p = term_propose(d->term, s, "statement", &entry);
    snprintf(p->reply_host, sizeof p->reply_host, "%s", host);
    p->reply_id = id;
    p->statement = true;
}

void leader_inventory_committed(struct step *s, const struct state *state, const struct proposal *p,
                                const struct err *err)
{
    if (err->code == ERR_OK)
        reply_synced(s, state, p->reply_host, p->reply_id,
                     &(Skein__InventorySync)SKEIN__INVENTORY_SYNC__INIT);
    else
        effect_reply(s, p->reply_host, p->reply_id, NULL, err);
}

static bool holds_vms(const struct ha *ha, const char *host)
{
    Skein__VmRecord *const *vms = NULL;
    size_t n_vms = ha_vms_of(ha, host, &vms);
    for (size_t i = 0; i < n_vms; i++)
        if (ha_holder(vms[i], host) != NULL)
            return true;
    return false;
}

static bool is_dead(const struct leader *d, const struct step *s, const struct view *view,
                    const char *host)
{
    const struct view_host *h = view_find(view, host);
    if (strcmp(host, d->conf->host) == 0 || (h != NULL && view_reachable(h)))
        return false;
    if (agent_versions_is_refused(view, host, s->now.mono))
        return false;
    if (s->now.mono < json_integer_value(json_object_get(d->next_losses, host)))
        return false;
    return view_contact(h) == CONTACT_LOST || s->now.mono - d->term->began >= UNHEARD_HOST_MS;
}

void leader_open_losses(struct leader *d, struct step *s, const struct view *view,
                        const struct state *state)
{
    const struct ha *ha = state_ha(state);
    /* While a shutdown waits for a dead host, the loss lets an operator confirm that it is off. */
    const Skein__ClusterPower *power = state_get_cluster_shutdown_or_start(state);
    bool is_down = power != NULL && power->stage == POWER_STAGE(DOWN);
    if (ha_consent(ha) == NULL || is_down || term_is_busy(d->term, "losses"))
        return;
    char *names[LOSSES_PER_ENTRY], *stopped[LOSSES_PER_ENTRY];
    Skein__HostsLost lost = SKEIN__HOSTS_LOST__INIT;
    Skein__HostRecord *const *hosts;
    size_t n = ha_hosts(ha, &hosts);
    for (size_t i = 0; i < n && lost.n_hosts < ARRAY_SIZE(names); i++)
        if (!ha_is_lost(hosts[i]) && is_dead(d, s, view, hosts[i]->host) &&
            (hosts[i]->unheard || holds_vms(ha, hosts[i]->host)))
            names[lost.n_hosts++] = hosts[i]->host;
    if (lost.n_hosts == 0)
        return;
    for (size_t i = 0; i < lost.n_hosts; i++) {
        const struct view_host *h = view_find(view, names[i]);
        if (view_agent_was_stopped(h))
            stopped[lost.n_stopped++] = names[i];
    }
    Skein__Entry entry = new_entry(d, s);
    lost.hosts = names;
    lost.stopped = stopped;
    entry.kind_case = SKEIN__ENTRY__KIND_LOST;
    entry.lost = &lost;
    term_propose(d->term, s, "losses", &entry);
}

/* Returns the ID of the host loss that the latest log entry recorded, or 0. */
static uint64_t newest_loss(const struct state *state)
{
    Skein__HostRecord *const *hosts = NULL;
    size_t n_hosts = ha_hosts(state_ha(state), &hosts);
    for (size_t i = 0; i < n_hosts; i++)
        if (hosts[i]->revision == state_index(state))
            return hosts[i]->loss;
    return 0;
}

void leader_inventory_audit(struct step *s, const struct state *state,
                            const struct state_change *change)
{
    static const char *const events[] = {
        [HA_ENABLE] = "ha.enabled",           [HA_DISABLE] = "ha.disabled",
        [HA_CONFIRM] = "ha.loss_confirmed",   [HA_RESTART] = "ha.restart_requested",
        [HA_ACKNOWLEDGE] = "ha.acknowledged", [HA_DRILL] = "fence.drill_requested",
    };

    if (change->kind == STATE_HA)
        effect_audit(s, events[change->ha], "{s:s, s:s, s:s, s:o*}", "who", change->who, "about",
                     change->about, "reason", change->reason, "forced",
                     change->is_forced ? json_true() : NULL);
    else if (change->kind == STATE_LOST)
        effect_audit(s, "ha.host_lost", "{s:s, s:I}", "about", change->about, "loss",
                     (json_int_t)newest_loss(state));
    else if (!change->repeated)
        effect_audit(s, "ha.host_returned", "{s:s}", "about", change->about);
}
