#include "agent/core/state/cluster.h"

#include "agent/core/ha/records_0_7.h"
#include "agent/core/ha/whole.h"
#include "agent/core/orders/cluster_command.h"
#include "agent/core/orders/freeze.h"
#include "agent/core/state/state_priv.h"

/* Creates the record on first use, so that a cluster that never needs it stores nothing. */
Skein__ClusterRecord *state_ensure_cluster_record(struct state *st)
{
    if (st->cluster == NULL)
        st->cluster = codec_new_message(&skein__cluster_record__descriptor);
    return st->cluster;
}

msec state_get_state_loss_time(const struct state *st)
{
    return st->cluster != NULL ? (msec)st->cluster->lost_at_ms : 0;
}

void state_set_state_loss_time(struct state *st, msec at)
{
    Skein__ClusterRecord *record = state_ensure_cluster_record(st);
    record->lost_at_ms = (uint64_t)at;
    record->has_lost_at_ms = at != 0;
}

const Skein__ClusterPower *state_get_cluster_shutdown_or_start(const struct state *st)
{
    return st->cluster != NULL ? st->cluster->power : NULL;
}

bool state_cluster_is_shut_down(const struct state *st)
{
    const Skein__ClusterPower *power = state_get_cluster_shutdown_or_start(st);
    return power != NULL && power->stage != POWER_STAGE(STARTING);
}

bool state_vm_starts_with_cluster(const struct state *st _unused_, const Skein__VmRecord *vm)
{
    return desired_get_turn(vm) != CLUSTER_TURN(NONE);
}

/* ---- signed commands ---- */

static void set_power(struct state *st, const Skein__ClusterPower *power)
{
    Skein__ClusterRecord *record = state_ensure_cluster_record(st);
    skein__cluster_power__free_unpacked(TAKE_PTR(record->power), NULL);
    if (power != NULL)
        record->power = (Skein__ClusterPower *)codec_copy(&power->base);
    ha_force_host_resync(st->ha, state_ha_time(st));
}

/* A start keeps the timeout of such a shutdown, and waits that long for the guests. */
static bool may_guests_still_stop(const struct state *st)
{
    /* A forced shutdown can end while some guests are still being asked. */
    if (state_cluster_version(st) >= CLUSTER_VERSION_0_8)
        return true;
    return state_get_cluster_shutdown_or_start(st)->stage == POWER_STAGE(STOPPING);
}

/* Applies a shutdown or start. A shutdown may be repeated, as each host's UPS may request one. */
static int apply_power(struct state *st, const struct trust_command *t,
                       const struct cluster_command *c, const ProtobufCBinaryData *envelope,
                       struct err *err)
{
    bool starts = c->verb == CLUSTER_START;
    if (starts && !state_cluster_is_shut_down(st))
        return err_set(err, ERR_CONFLICT, "the cluster is not shut down");
    if (!starts && state_get_state_loss_time(st) != 0 && ha_consent(st->ha) == NULL)
        return err_set(err, ERR_CONFLICT,
                       "the cluster has lost its state and does not know its VMs; see: skein "
                       "cluster restore --help");
    const struct command_by by = {t->person, t->key, c->reason, t->roles, t->expires_at};
    Skein__Vote vote = command_vote(command_type(t), &by, envelope, st->last.at);
    Skein__ClusterPower power = SKEIN__CLUSTER_POWER__INIT;
    power.vote = &vote;
    CODEC_SET(&power, stage, starts ? POWER_STAGE(STARTING) : POWER_STAGE(STOPPING));
    CODEC_SET(&power, index, st->index);
    CODEC_SET(&power, timeout_ms, (uint64_t)c->timeout);
    if (starts && may_guests_still_stop(st))
        power.timeout_ms = state_get_cluster_shutdown_or_start(st)->timeout_ms;
    CODEC_SET(&power, force, c->force);
    set_power(st, &power);
    admin_set_cluster_shutdown_freeze(st->admin, starts ? NULL : &vote);
    if (!starts)
        ha_stop_vms_with_cluster(st->ha, t->person, state_ha_time(st));
    return 0;
}

static int apply_verb(struct state *st, const struct trust_command *t,
                      const struct cluster_command *c, const ProtobufCBinaryData *envelope,
                      struct err *err)
{
    switch (c->verb) {
    case CLUSTER_BACKUP: /* the leader answers with the backup once the command is recorded */
        break;
    case CLUSTER_RESTORE:
        return state_apply_backup_restore_chunk(st, c, t->issued_at, err);
    case CLUSTER_ACCEPT_LOSS:
        if (state_get_state_loss_time(st) == 0)
            return err_set(err, ERR_CONFLICT, "the cluster has not lost its state");
        state_clear_state_loss(st, t->issued_at);
        break;
    case CLUSTER_SHUTDOWN:
    case CLUSTER_START:
        return apply_power(st, t, c, envelope, err);
    }
    return 0;
}

int state_apply_cluster_command(struct state *st, const struct trust_command *t,
                                const Skein__EnvelopePut *put, struct err *err)
{
    static const char *const events[] = {[CLUSTER_BACKUP] = "cluster.backup",
                                         [CLUSTER_RESTORE] = "cluster.restored",
                                         [CLUSTER_ACCEPT_LOSS] = "cluster.loss_accepted",
                                         [CLUSTER_SHUTDOWN] = "cluster.shutdown",
                                         [CLUSTER_START] = "cluster.start"};
    struct cluster_command c;
    if (cluster_command_parse(t, &c, err) < 0 || apply_verb(st, t, &c, &put->envelope, err) < 0)
        return -(int)err->code;
    st->last.kind = STATE_CLUSTER;
    st->last.stage = cluster_command_is_last_restore_chunk(&c) ? events[c.verb] : NULL;
    set_text(st->last.reason, sizeof st->last.reason, c.reason);
    return 0;
}

/* ---- progress entries that the leader proposes ---- */

int state_apply_shutdown_or_start_progress(struct state *st, const Skein__ClusterStep *step,
                                           struct err *err)
{
    const Skein__ClusterPower *current = state_get_cluster_shutdown_or_start(st);
    if (current == NULL || current->index != step->index || current->stage == POWER_STAGE(DOWN))
        return err_set(err, ERR_STALE, "the step belongs to an earlier shutdown or start");
    bool starts = current->stage == POWER_STAGE(STARTING);
    Skein__ClusterPower *power = st->cluster->power;
    struct ha_time now = state_ha_time(st);
    if (power->n_agents == 0 && step->n_agents > 0) {
        power->agents = xmemdup(step->agents, step->n_agents * sizeof *step->agents);
        power->n_agents = step->n_agents;
        ha_force_host_resync(st->ha, now);
    }
    for (size_t i = 0; i < step->n_due; i++)
        ha_give_cluster_turn(st->ha, step->due[i],
                             starts ? CLUSTER_TURN(START) : CLUSTER_TURN(STOP), power->vote->person,
                             now);
    for (size_t i = 0; i < step->n_done; i++) {
        if (!now.keeps_desired &&
            st->last.with_claims) /* the voters of 0.5.0 only clear the mark */
            records_0_7_note_failed_start(st->ha, step->done[i], now);
        ha_end_cluster_stop(st->ha, step->done[i], now);
    }
    st->last.kind = STATE_CLUSTER;
    if (!step->ends)
        return 0;
    set_text(st->last.who, sizeof st->last.who, power->vote->person);
    st->last.stage = starts ? "cluster.started" : "cluster.down";
    if (starts) {
        set_power(st, NULL);
    } else {
        power->stage = POWER_STAGE(DOWN);
        ha_force_host_resync(st->ha, now);
    }
    return 0;
}

int state_load_cluster_record(struct state *st, const Skein__ClusterRecord *record, struct err *err)
{
    if (record == NULL)
        return 0;
    const Skein__Vote *vote = record->power != NULL ? record->power->vote : NULL;
    if (record->power != NULL && (vote == NULL || vote->person == NULL || vote->reason == NULL))
        return err_set(err, ERR_INVALID, "the record of the cluster's shutdown is incomplete");
    st->cluster = (Skein__ClusterRecord *)codec_copy(&record->base);
    return 0;
}
