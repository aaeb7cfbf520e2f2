/* state/inventory.c - the log entries of the VM inventory and of high availability. */
#include "agent/core/ha/failures.h"
#include "agent/core/ha/whole.h"
#include "agent/core/state/cluster.h"
#include "agent/core/state/hosts.h"
#include "agent/core/state/records_0_7.h"
#include "agent/core/state/state_priv.h"
#include "agent/core/state/timeline.h"

const struct ha *state_ha(const struct state *st)
{
    return st->ha;
}

void state_tidy(struct state *st)
{
    ha_tidy(st->ha);
}

struct ha_time state_ha_time(const struct state *st)
{
    return (struct ha_time){.index = st->index,
                            .at = st->last.at,
                            .has_large_tables = st->has_large_tables,
                            .records_lost_protection = state_follows_0_7_rules(st),
                            .keeps_desired = st->version >= CLUSTER_VERSION_0_8,
                            .awaits_cluster_start = state_get_cluster_shutdown_or_start(st) != NULL,
                            .library = st->library};
}

/* Returns the entry's time and HA rules. The result points to *rules, which must outlive it. */
static struct ha_time time_with_rules(const struct state *st, const Skein__Entry *entry,
                                      struct ha_rules *rules)
{
    struct ha_time now = state_ha_time(st);
    *rules = ha_read_vm_failure_settings(st->settings);
    rules->after_outage = entry->after_outage;
    now.rules = st->last.with_ha_rules ? rules : NULL;
    now.with_disks = st->last.with_disks;
    now.settings = st->settings;
    return now;
}

static void note_host(struct state *st, const char *event, const char *host, const char *reason)
{
    timeline_add_event(st->timeline,
                       &(struct timeline_event){.event = event, .host = host, .reason = reason},
                       st->last.at);
}

/* Records a crash, panic or I/O error in the timeline. Call this before the report is applied. */
static void note_vm_failure(struct state *st, const char *host, uint64_t boot,
                            const Skein__VmReport *r)
{
    struct timeline_event e = {.host = host, .vm = ha_vm(st->ha, r->uuid)};
    const Skein__VmHolder *holder = e.vm != NULL ? ha_holder(e.vm, host) : NULL;
    if (holder == NULL || holder->boot != boot)
        return;
    if (r->presence == HA_PRESENCE(CRASHED) && e.vm->state == HA_RECORD(RUNNING)) {
        e.event = "vm-crashed";
        e.reason = "the VM's process ended without a shutdown";
    } else if (r->fault != holder->fault && r->fault == HA_FAULT(PANIC)) {
        e.event = "vm-panicked";
        e.reason = "the guest reported a kernel panic";
    } else if (r->fault != holder->fault && r->fault == HA_FAULT(IO_ERROR)) {
        e.event = "vm-io-error";
        e.reason = "QEMU paused the VM after an I/O error";
    }
    if (e.event != NULL)
        timeline_add_event(st->timeline, &e, st->last.at);
}

/* Call this before the statement ends the wait for its host. */
static void expect_known_hosts(struct state *st, const char *host, const Skein__HostStatement *m)
{
    const Skein__HostRecord *sender = ha_host(st->ha, host);
    if (st->version < CLUSTER_VERSION_0_8 || sender == NULL || !sender->unheard)
        return;
    for (size_t i = 0; i < m->n_known_hosts; i++)
        if (!state_host_is_removed(st, m->known_hosts[i]))
            ha_expect_unknown_host(st->ha, m->known_hosts[i], state_ha_time(st));
}

int state_apply_statement(struct state *st, const Skein__Entry *entry, struct err *err)
{
    const Skein__HostSigned *m = entry->statement;
    const struct trust *trust;
    struct ha_rules rules;
    _cleanup_(decoded_freep) ProtobufCMessage *statement = NULL;
    if (state_trust(st, &trust, err) < 0 ||
        host_signed_open(trust, m, &skein__host_statement__descriptor, st->last.at, &statement,
                         err) < 0)
        return -(int)err->code;
    st->last.repeated = !ha_is_lost(ha_host(st->ha, m->host));
    bool was_packed = ha_is_packed(st->ha);
    const Skein__HostStatement *said = (const Skein__HostStatement *)statement;
    if (ha_check_statement(st->ha, m->host, said, err) < 0)
        return -(int)err->code;
    for (size_t i = 0; st->last.with_ha_rules && i < said->n_vms; i++)
        note_vm_failure(st, m->host, said->boot, said->vms[i]);
    for (size_t i = 0; st->version < CLUSTER_VERSION_0_8 && i < said->n_vms; i++)
        state_0_7_follow_migration(st, m->host, said->vms[i]);
    expect_known_hosts(st, m->host, said);
    if (ha_apply_statement(st->ha, m->host, said, time_with_rules(st, entry, &rules), err) < 0)
        return -(int)err->code;
    if (!st->last.repeated)
        note_host(st, "host-returned", m->host, "the agent is reporting again");
    else if (ha_host(st->ha, m->host)->failure == st->index)
        note_host(st, "host-rebooted", m->host, "the host has rebooted while it was running VMs");
    if (was_packed)
        ha_pack_again(st->ha);
    st->last.kind = STATE_INVENTORY;
    set_text(st->last.about, sizeof st->last.about, m->host);
    return 0;
}

static void add_about(struct state *st, const char *name)
{
    size_t len = strlen(st->last.about);
    snprintf(st->last.about + len, sizeof st->last.about - len, "%s%s", len > 0 ? ", " : "", name);
}

static void note_loss(struct state *st, const Skein__HostsLost *m, const char *host)
{
    if (texts_contain_n(m->stopped, m->n_stopped, host))
        note_host(st, "agent-stopped", host,
                  "the agent was stopped while the host was running VMs");
    else
        note_host(st, "host-lost", host, "the host became unreachable while it was running VMs");
}

int state_apply_lost(struct state *st, const Skein__Entry *entry, struct err *err)
{
    const Skein__HostsLost *m = entry->lost;
    struct ha_rules rules;
    struct ha_time now = time_with_rules(st, entry, &rules);
    for (size_t i = 0; i < m->n_hosts; i++) {
        if (!ha_open_loss(st->ha, m->hosts[i], now))
            continue;
        add_about(st, m->hosts[i]);
        note_loss(st, m, m->hosts[i]);
    }
    if (st->last.about[0] == '\0')
        return err_set(err, ERR_STALE, "the entry opens no new loss");
    st->last.kind = STATE_LOST;
    return 0;
}

int state_apply_ha(struct state *st, const struct trust_command *t, const Skein__EnvelopePut *put,
                   struct err *err)
{
    _cleanup_(ha_command_done) struct ha_command c = {0};
    if (ha_command_read(t, &c, err) < 0 ||
        (c.verb == HA_DRILL
             ? state_begin_fence_drill(st, &c, &put->envelope, err)
             : ha_apply_command(st->ha, &c, &put->envelope, state_ha_time(st), err)) < 0)
        return -(int)err->code;
    note_applied(st, STATE_HA, c.host, c.reason);
    st->last.ha = c.verb;
    st->last.is_forced = json_is_true(json_object_get(t->command, "force"));
    for (size_t i = 0; i < c.n_uuids; i++)
        add_about(st, c.uuids[i]);
    for (size_t i = 0; i < c.consent.n_tags; i++)
        add_about(st, c.consent.tags[i]);
    return 0;
}
