#include "agent/core/state/records_0_7.h"

#include "agent/core/ha/actions.h"
#include "agent/core/ha/records_0_7.h"
#include "agent/core/state/cluster.h"
#include "agent/core/state/desired.h"
#include "agent/core/state/state_priv.h"
#include "proto/base/sorted.h"
#include "proto/base/tidy.h"

#define FAILURE_MAX 240 /* bytes; within CODEC_NAME_MAX */

/* ---- reading ---- */

static size_t index_of(const struct state *st, const char *uuid)
{
    return LOWER_BOUND(i, st->n_stopped_vms, strcmp(st->stopped_vms[i]->uuid, uuid) < 0);
}

static Skein__StoppedVm *find(const struct state *st, const char *uuid)
{
    size_t at = index_of(st, uuid);
    if (at == st->n_stopped_vms || strcmp(st->stopped_vms[at]->uuid, uuid) != 0)
        return NULL;
    return st->stopped_vms[at];
}

bool state_follows_0_7_rules(const struct state *st)
{
    /* Both marks prove the version. The second one lasts, whereas a leader that has just started
     * leaves its entries unmarked until it knows the version of every voter. */
    return st->last.with_reserves || st->records_stopped_vms;
}

size_t state_0_7_list_stopped_vms(const struct state *st, Skein__StoppedVm *const **ret)
{
    *ret = st->stopped_vms;
    return st->n_stopped_vms;
}

static Skein__DesiredState describe(const Skein__StoppedVm *record)
{
    bool is_by_policy = record->cause == SKEIN__STOP_CAUSE__STOP_POLICY;
    Skein__DesiredState desired = desired_make(
        DESIRED(OFF_UNTIL), is_by_policy ? DECIDED_BY(POLICY) : DECIDED_BY(DRAIN), record->by);
    CODEC_SET(&desired, changed_ms, record->changed_ms);
    CODEC_SET(&desired, confirmed, record->confirmed);
    CODEC_SET(&desired, keeps_cause, record->repeated);
    CODEC_SET(&desired, inherited, record->inherited);
    CODEC_SET(&desired, failed_starts, record->failed_starts);
    desired.failure = record->failure;
    return desired;
}

/* A row outlasts a start until the leader removes it, so the VM's own record can be newer. */
static bool is_outdated_by(const Skein__VmRecord *vm)
{
    return vm->parking != CLUSTER_TURN(NONE) || ha_vm_is_down(vm);
}

Skein__DesiredState state_0_7_derive_desired(const struct state *st, const Skein__VmRecord *vm)
{
    const Skein__StoppedVm *record = find(st, vm->uuid);
    if (record == NULL || is_outdated_by(vm))
        return records_0_7_derive_desired(vm);
    Skein__DesiredState desired = describe(record);
    if (vm->state == HA_RECORD(STOPPED)) /* the guest has finished after the timeout */
        desired.confirmed = 1;
    return desired;
}

bool state_0_7_next_stopped_vm(const struct state *st, struct governed_cursor *at)
{
    while (at->next < st->n_stopped_vms) {
        const Skein__StoppedVm *record = st->stopped_vms[at->next++];
        at->vm = ha_vm(st->ha, record->uuid);
        at->desired = describe(record);
        if (at->vm != NULL)
            return true;
    }
    return false;
}

bool state_0_7_stop_has_ended(const struct state *st, const char *uuid)
{
    const Skein__StoppedVm *record = find(st, uuid);
    if (record == NULL)
        return false;
    const Skein__DesiredState desired = describe(record);
    return state_stop_has_ended(st, &desired);
}

/* ---- following the actions ---- */

static void remove_record(struct state *st, const char *uuid)
{
    messages_remove(st->stopped_vms, &st->n_stopped_vms, index_of(st, uuid));
}

/* Sets the cause of the record. Returns false if the VM is not to start again. */
static bool find_cause(const struct state *st, const struct plan_body *body,
                       const struct plan_move *move, Skein__StoppedVm *ret)
{
    const Skein__DesiredState stop = state_describe_stop(st, body, move);
    bool is_by_policy = stop.source == DECIDED_BY(POLICY);
    CODEC_SET(ret, cause,
              is_by_policy ? SKEIN__STOP_CAUSE__STOP_POLICY : SKEIN__STOP_CAUSE__STOP_DRAIN);
    ret->by = stop.by;
    return stop.target == DESIRED(OFF_UNTIL);
}

/* The permit counts, because the host can fail before it reports the shutdown. */
void state_0_7_note_permit(struct state *st, const struct plan_body *body,
                           const struct plan_item *item)
{
    const struct plan_move *move = item->move;
    if (move->type != PLAN_SHUTDOWN)
        return;
    Skein__StoppedVm record = SKEIN__STOPPED_VM__INIT;
    const Skein__StoppedVm *earlier = find(st, move->uuid);
    CODEC_SET(&record, repeated, earlier != NULL);
    if (earlier != NULL)
        remove_record(st, move->uuid);
    if (!find_cause(st, body, move, &record))
        return;
    record.uuid = move->uuid;
    record.vm = move->vm;
    record.host = move->from;
    CODEC_SET(&record, changed_ms, item->permit->issued_at_ms);
    CODEC_SET(&record, inherited, !st->records_stopped_vms);
    size_t at = index_of(st, move->uuid);
    ARRAY_INSERT(st->stopped_vms, st->n_stopped_vms, st->cap_stopped_vms, at, CODEC_COPY(&record));
}

static void follow_shutdown(struct state *st, Skein__StoppedVm *record,
                            const struct plan_item *item, msec at)
{
    Skein__ActionState result = plan_item_state(item);
    if (item->permit == NULL)
        return;
    /* The VM was already off, and no earlier request of Skein explains that. */
    if (result == SKEIN__ACTION_STATE__ACTION_SKIPPED && !record->repeated) {
        remove_record(st, item->move->uuid);
        return;
    }
    /* The record survives a failure, because a guest can finish after the timeout. */
    CODEC_SET(record, confirmed, result == SKEIN__ACTION_STATE__ACTION_SUCCEEDED);
    CODEC_SET(record, changed_ms, (uint64_t)at);
}

void state_0_7_note_report(struct state *st, const struct plan_item *item, msec at)
{
    const struct plan_move *move = item->move;
    Skein__ActionState result = plan_item_state(item);
    Skein__StoppedVm *record = find(st, move->uuid);
    if (record == NULL || !plan_action_ended(result))
        return;
    if (move->type == PLAN_SHUTDOWN) {
        follow_shutdown(st, record, item, at);
        return;
    }
    bool is_relocation = move->type == PLAN_MIGRATE && move->how.mode == MIGRATE_OFFLINE;
    if (move->type != PLAN_START && !is_relocation)
        return;
    if (result == SKEIN__ACTION_STATE__ACTION_FAILED) {
        CODEC_SET(record, failed_starts, record->failed_starts + 1);
        CODEC_SET(record, changed_ms, (uint64_t)at);
        free(record->failure);
        record->failure = text_label(or_empty(item->report->message), FAILURE_MAX);
    } else if (result == SKEIN__ACTION_STATE__ACTION_SUCCEEDED && is_relocation) {
        replace_copy(&record->host, move->to);
    } else if (result == SKEIN__ACTION_STATE__ACTION_SUCCEEDED) {
        remove_record(st, move->uuid);
    }
}

void state_0_7_inherit_stopped_vms(struct state *st)
{
    while (st->n_stopped_vms > 0)
        messages_remove(st->stopped_vms, &st->n_stopped_vms, st->n_stopped_vms - 1);
    FOR_EACH_PLAN (p, st)
        for (const struct plan_item *i = p->items; i < p->items + p->body->n_moves; i++) {
            if (i->permit != NULL)
                state_0_7_note_permit(st, p->body, i);
            if (i->report != NULL)
                state_0_7_note_report(st, i, (msec)i->report->ended_at_ms);
        }
}

/* ---- following migrations ----
 *
 * The voters of 0.7.0 search the plans in exactly this way. Without it, a stored log would give
 * other records, and the voters of a mixed cluster would disagree. From version 0.8 on, the permit
 * writes the destination into the record instead. */

/* A start can get its permit before the source of the preceding migration has reported. */
static bool is_unfinished_start(const struct plan_item *i)
{
    return i->move->type == PLAN_START &&
           plan_item_state(i) != SKEIN__ACTION_STATE__ACTION_SUCCEEDED;
}

/* A VM that has stopped with the cluster is recorded as down only once its last holder has
 * reported, which can be long after an offline migration. */
static uint64_t get_earliest_departure(const struct state *st, const Skein__VmRecord *vm,
                                       const struct plan_move *m)
{
    const Skein__ClusterPower *power = state_get_cluster_shutdown_or_start(st);
    if (m->how.mode != MIGRATE_OFFLINE || power == NULL || !state_vm_starts_with_cluster(st, vm))
        return vm->down_since_ms;
    return MIN(vm->down_since_ms, power->vote->at_ms);
}

/* Returns the VM's latest action if it is a migration from its recorded host that has not failed.
 * If the VM is down, the migration must have begun afterwards. Returns NULL otherwise. */
static const struct plan_move *find_migration(const struct state *st, const Skein__VmRecord *vm)
{
    const struct plan_item *latest = NULL;
    FOR_EACH_PLAN (p, st)
        for (const struct plan_item *i = p->items; i < p->items + p->body->n_moves; i++) {
            if (i->permit == NULL || !text_is(i->move->uuid, vm->uuid) || is_unfinished_start(i))
                continue;
            if (latest == NULL || i->permit->issued_at_ms >= latest->permit->issued_at_ms)
                latest = i;
        }
    if (latest == NULL)
        return NULL;
    const struct plan_move *m = latest->move;
    if (latest->permit->issued_at_ms < get_earliest_departure(st, vm, m))
        return NULL;
    if (m->type != PLAN_MIGRATE || !text_is(m->from, vm->host))
        return NULL;
    bool has_succeeded = plan_item_state(latest) == SKEIN__ACTION_STATE__ACTION_SUCCEEDED;
    return has_succeeded || plan_item_live(latest) ? m : NULL;
}

/* Unless the destination is a holder, the report would end the record. */
void state_0_7_follow_migration(struct state *st, const char *host, const Skein__VmReport *r)
{
    if (!state_follows_0_7_rules(st)) /* older voters forget that the VM is down */
        return;
    if (r->presence != HA_PRESENCE(REMOVED) && r->presence != HA_PRESENCE(ABSENT))
        return;
    const Skein__VmRecord *vm = ha_vm(st->ha, r->uuid);
    if (vm == NULL || vm->n_holders > 1 || !text_is(vm->host, host))
        return;
    const struct plan_move *m = find_migration(st, vm);
    if (m == NULL)
        return;

    if (m->how.mode == MIGRATE_OFFLINE) {
        bool is_down = vm->state == HA_RECORD(INTERRUPTED) || vm->state == HA_RECORD(CRASHED);
        if (vm->n_holders == 0 && (is_down || state_vm_starts_with_cluster(st, vm)))
            records_0_7_relocate_vm(st->ha, r->uuid, m->to, state_ha_time(st));
        return;
    }
    /* The start gate records the destination of a protected VM in advance. A VM that is reported
     * as removed was shut off, so it has not left by a live migration. */
    if (vm->protect || vm->state != HA_RECORD(RUNNING) || r->presence == HA_PRESENCE(REMOVED))
        return;
    if (ha_holder(vm, host) != NULL)
        records_0_7_presume_arrival(st->ha, r->uuid, m->to, state_ha_time(st));
}

/* ---- log entries and images ---- */

int state_0_7_forget_stopped_vms(struct state *st, const Skein__StoppedVms *m,
                                 struct err *err _unused_)
{
    for (size_t i = 0; i < m->n_vms; i++) {
        const Skein__StoppedVm *record = m->vms[i]->uuid != NULL ? find(st, m->vms[i]->uuid) : NULL;
        /* A record that has changed in the meantime may belong to a new shutdown. */
        if (record != NULL && record->changed_ms == m->vms[i]->changed_ms)
            remove_record(st, m->vms[i]->uuid);
    }
    st->last.kind = STATE_STOPPED_VMS;
    return 0;
}

int state_0_7_restore_stopped_vms(struct state *st, const Skein__StoppedVms *m, struct err *err)
{
    if (m == NULL) {
        state_0_7_inherit_stopped_vms(st);
        return 0;
    }
    st->records_stopped_vms = true;
    for (size_t i = 0; i < m->n_vms; i++) {
        const Skein__StoppedVm *r = m->vms[i];
        if (r->uuid == NULL || r->vm == NULL || r->host == NULL || r->by == NULL)
            return err_set(err, ERR_INVALID, "stopped_vms[%zu] is incomplete", i);
        if (i > 0 && strcmp(m->vms[i - 1]->uuid, r->uuid) >= 0)
            return err_set(err, ERR_INVALID, "stopped_vms[%zu] is out of order", i);
        ARRAY_APPEND(st->stopped_vms, st->n_stopped_vms, st->cap_stopped_vms, CODEC_COPY(r));
    }
    return 0;
}

/* ---- the upgrade ---- */

static void convert_running_migrations(struct state *st, struct ha_time now)
{
    for (struct running_cursor at = {0}; state_next_running_item(st, &at);) {
        const struct plan_move *move = at.item->move;
        const Skein__VmRecord *vm = move->type == PLAN_MIGRATE ? ha_vm(st->ha, move->uuid) : NULL;
        if (vm != NULL && at.item->permit != NULL && find_migration(st, vm) == move)
            ha_set_destination(st->ha, move->uuid, move->to, now);
    }
}

void state_0_7_convert(struct state *st)
{
    Skein__VmRecord *const *vms = NULL;
    struct ha_time now = state_ha_time(st);
    for (size_t i = 0, n = ha_vms(st->ha, &vms); i < n; i++)
        records_0_7_convert(st->ha, vms[i]->uuid, NULL, NULL, state_0_7_derive_desired(st, vms[i]),
                            now);
    convert_running_migrations(st, now);
    /* The source of an offline migration has ended the record of these VMs. */
    for (size_t i = 0; i < st->n_stopped_vms; i++) {
        const Skein__StoppedVm *row = st->stopped_vms[i];
        if (ha_vm(st->ha, row->uuid) == NULL)
            records_0_7_convert(st->ha, row->uuid, row->vm, row->host, describe(row), now);
    }
    while (st->n_stopped_vms > 0)
        messages_remove(st->stopped_vms, &st->n_stopped_vms, st->n_stopped_vms - 1);
    st->records_stopped_vms = true;
}
