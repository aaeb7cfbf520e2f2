#include "agent/core/state/stopped_vms.h"

#include "agent/core/state/state_priv.h"
#include "proto/base/sorted.h"
#include "proto/base/tidy.h"

#define FAILURE_MAX 240 /* bytes; within CODEC_NAME_MAX */
/* The pause after a failed start doubles from the first value to the second. */
#define RETRY_FIRST_MS ((msec)60000)
#define RETRY_LONGEST_MS (60 * RETRY_FIRST_MS)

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

size_t stopped_vms_list(const struct state *st, Skein__StoppedVm *const **ret)
{
    *ret = st != NULL ? st->stopped_vms : NULL;
    return st != NULL ? st->n_stopped_vms : 0;
}

const Skein__StoppedVm *stopped_vms_find(const struct state *st, const char *uuid)
{
    return st != NULL && uuid != NULL ? find(st, uuid) : NULL;
}

const char *stopped_vm_get_policy(const Skein__StoppedVm *record)
{
    if (record == NULL || record->cause != SKEIN__STOP_CAUSE__STOP_POLICY)
        return NULL;
    return record->by;
}

bool stopped_vm_is_due(const struct state *st, const Skein__StoppedVm *record)
{
    if (record->inherited)
        return false;
    if (record->cause == SKEIN__STOP_CAUSE__STOP_POLICY) {
        const Skein__PolicyRecord *policy = library_find(st->library, record->by);
        return policy == NULL || policy->active == NULL || policy->switched_to != NULL;
    }
    return !admin_drains(st->admin, record->by) &&
           admin_host_state(st->admin, record->by) != SKEIN__HOST_STATE__HOST_MAINTENANCE;
}

msec stopped_vm_get_retry_time(const struct state *st, const Skein__StoppedVm *record)
{
    if (record->failed_starts == 0)
        return 0;
    msec pause = RETRY_FIRST_MS;
    for (uint32_t i = 1; i < record->failed_starts && pause < RETRY_LONGEST_MS; i++)
        pause *= 2;
    return sat_add((msec)record->changed_ms, state_timer(st, MIN(pause, RETRY_LONGEST_MS)));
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
    if (plan_move_is_policy_power(body, move)) {
        CODEC_SET(ret, cause, SKEIN__STOP_CAUSE__STOP_POLICY);
        ret->by = body->policy;
        return true;
    }
    const Skein__HostAdmin *drain = admin_host(st->admin, move->from);
    if (drain == NULL)
        return false;
    const char *own = admin_fallback_of(drain, move->uuid);
    CODEC_SET(ret, cause, SKEIN__STOP_CAUSE__STOP_DRAIN);
    ret->by = move->from;
    return text_is(own != NULL ? own : drain->fallback, STOPPED_VMS_FALLBACK);
}

/* The permit counts, because the host can fail before it reports the shutdown. */
void state_stopped_vms_permitted(struct state *st, const struct plan_body *body,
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

void state_stopped_vms_reported(struct state *st, const struct plan_item *item, msec at)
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

void state_stopped_vms_inherit(struct state *st)
{
    while (st->n_stopped_vms > 0)
        messages_remove(st->stopped_vms, &st->n_stopped_vms, st->n_stopped_vms - 1);
    FOR_EACH_PLAN (p, st)
        for (const struct plan_item *i = p->items; i < p->items + p->body->n_moves; i++) {
            if (i->permit != NULL)
                state_stopped_vms_permitted(st, p->body, i);
            if (i->report != NULL)
                state_stopped_vms_reported(st, i, (msec)i->report->ended_at_ms);
        }
}

/* ---- log entries and images ---- */

int state_apply_forget_stopped_vms(struct state *st, const Skein__StoppedVms *m,
                                   struct err *err _unused_)
{
    for (size_t i = 0; i < m->n_vms; i++) {
        const Skein__StoppedVm *record = stopped_vms_find(st, m->vms[i]->uuid);
        /* A record that has changed in the meantime may belong to a new shutdown. */
        if (record != NULL && record->changed_ms == m->vms[i]->changed_ms)
            remove_record(st, m->vms[i]->uuid);
    }
    st->last.kind = STATE_STOPPED_VMS;
    return 0;
}

int state_check_start_plan(const struct state *st, const struct plan_body *body, struct err *err)
{
    for (const struct plan_move *m = body->moves; m < body->moves + body->n_moves; m++) {
        if (m->type == PLAN_WAKE)
            continue;
        const Skein__StoppedVm *record = find(st, m->uuid);
        if (record == NULL || !stopped_vm_is_due(st, record))
            return err_set(err, ERR_DENIED,
                           "plan %s: Skein has not stopped VM %s, or the cause has not ended",
                           body->id, m->vm);
    }
    return 0;
}

int state_stopped_vms_restore(struct state *st, const Skein__StoppedVms *m, struct err *err)
{
    if (m == NULL) {
        state_stopped_vms_inherit(st);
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
