/* ha_restore.c - all voters lose their state, and the operator restores a backup or recovers an
 * outdated log. */
#include "agent/core/state/backup.h"
#include "agent/core/state/cluster.h"
#include "agent/core/state/recovery.h"
#include "proto/canon.h"
#include "tests/sim/ha.h"

/* ---- the roster ---- */

/* The first agreed roster of a log says whether an earlier state was lost. It never changes. */
static const struct trust_roots *list_roots(const struct trust *trust _unused_)
{
    static const struct trust_roots roots = {.machines = "machines",
                                             .people = "users",
                                             .crl = "crl",
                                             .roster = "roster",
                                             .revocations = 1,
                                             .roster_version = 1};
    return &roots;
}

static int follow_roots(void *arg, const struct trust_roots *roots _unused_,
                        const struct trust *previous _unused_, msec at _unused_, struct trust **ret,
                        struct err *err _unused_)
{
    *ret = &((struct sim *)arg)->trust;
    return 0;
}

static void drop_roots(struct trust *trust _unused_)
{
}

void ha_restore_make(struct sim *s)
{
    s->trust.roots = list_roots;
    s->trust.follow = follow_roots;
    s->trust.drop = drop_roots;
}

/* ---- the backup ---- */

/* The host on which the voters know the VM to run, or -1. */
static int recorded_host(const struct sim *s, int vm)
{
    const Skein__VmRecord *record = ha_vm(state_ha(s->witness), s->uuids[vm]);
    if (record == NULL || !record->protect || record->state != HA_RECORD(RUNNING) ||
        record->n_holders != 1)
        return -1;
    return sim_host_index(s, record->host);
}

void ha_back_up(struct sim *s)
{
    _cleanup_json_ json_t *hosts = json_array(), *file = NULL;
    struct err err;
    for (int i = 0; i < s->n_hosts; i++)
        json_array_append_new(hosts, json_string(s->hosts[i].name));
    if (backup_create_from_cluster_state(s->witness, hosts, SIM_WALL + s->now, &file, &err) < 0) {
        sim_fail(s, "no backup is made: %s", err.msg);
        return;
    }
    SIM_TRACE(s, "a backup is made");
    free(s->ha->backup);
    s->ha->backup = json_dumps(file, JSON_COMPACT | JSON_ENSURE_ASCII);
    for (int vm = 0; vm < s->n_vms; vm++)
        s->ha->vms[vm].host_in_backup = recorded_host(s, vm);
}

/* ---- the loss ---- */

static void forget_vm(struct sim *s, int vm)
{
    struct ha_sim_vm *v = &s->ha->vms[vm];
    const Skein__VmRecord *record = ha_vm(state_ha(s->witness), s->uuids[vm]);
    v->is_outdated = v->host_in_backup < 0 || v->host_in_backup != recorded_host(s, vm) ||
                     s->migrations[vm].active;
    v->shutdown_noticed = v->down_by_crash = v->must_wait = false;
    v->crash_restarts = 0;
    for (int i = 0; record != NULL && i < s->n_hosts; i++)
        v->held_at_loss[i] = ha_holder(record, s->hosts[i].name) != NULL;
}

void ha_lose_state(struct sim *s)
{
    SIM_TRACE(s, "all voters lose their state");
    s->counts->state_losses++;
    for (int i = 0; i < s->n_voters; i++)
        agent_crash(s, &s->hosts[i], sim_between(s, 1000, 10000));
    for (int vm = 0; vm < s->n_vms; vm++)
        forget_vm(s, vm);
    for (int i = 0; i < s->n_hosts; i++) {
        s->ha->hosts[i].fenced = false; /* the hourly limit begins again */
        s->hosts[i].own_capability.has_was_member = s->hosts[i].own_capability.was_member = 1;
        if (s->hosts[i].voter)
            agent_lose_disk(&s->hosts[i]);
    }
    agreement_done(s);
    s->agreement = (struct agreement){.leader = -1};
    s->n_cancelled = 0;
    state_free(s->witness);
    s->witness = state_new(&s->witness_conf);
    s->ha->state_lost_at = s->now;
}

/* ---- the restore ---- */

bool ha_is_state_lost(const struct sim *s)
{
    return s->ha->state_lost_at != 0 && ha_consent(state_ha(s->witness)) == NULL;
}

void ha_restore_backup(struct sim *s)
{
    if (!ha_is_state_lost(s))
        return;
    people_command(s, json_pack("{s:s, s:s, s:i, s:i, s:b}", "type", "cluster-restore", "source",
                                s->ha->backup, "offset", 0, "size", (int)strlen(s->ha->backup),
                                "replace", true));
}

/* ---- the recovery ---- */

static void replay_for_witness(struct sim *s)
{
    state_free(s->witness);
    s->witness = state_new(&s->witness_conf);
    for (size_t i = 0; i < s->agreement.n_log; i++) {
        const struct log_entry *e = &s->agreement.log[i];
        _cleanup_(skein_entry_freep) Skein__Entry *entry = NULL;
        struct err err;
        if (codec_entry(e->data, e->len, &entry, &err) == 0)
            state_apply(s->witness, entry, i + 1, e->term, &err);
    }
}

void ha_recover_log(struct sim *s, size_t n_entries)
{
    struct agreement *a = &s->agreement;
    SIM_TRACE(s, "the voters recover %zu of %zu entries", n_entries, a->n_log);
    REQUIRE(n_entries <= a->n_log);
    for (int i = 0; i < s->n_hosts; i++)
        agent_crash(s, &s->hosts[i], sim_between(s, 1000, 10000));
    while (a->n_pending > 0)
        free(a->pending[--a->n_pending].data);
    while (a->n_log > n_entries)
        free(a->log[--a->n_log].data);

    struct log_entry mark = {.term = ++a->term};
    mark.data = recovery_pack_entry((size_t)s->n_voters, SIM_WALL + s->now, &mark.len);
    ARRAY_RESERVE(a->log, a->cap_log, a->n_log + 1);
    a->log[a->n_log++] = mark;
    a->leader = -1;
    for (int i = 0; i < s->n_voters; i++) {
        struct sim_host *h = &s->hosts[i];
        free(TAKE_PTR(h->image));
        h->image_at = 0;
        h->on_disk = a->n_log;
        h->disk_term = a->term;
    }
    replay_for_witness(s);
}
