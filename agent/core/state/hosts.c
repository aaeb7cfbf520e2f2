#include "agent/core/state/hosts.h"

#include "agent/core/orders/tags.h"
#include "agent/core/state/state_priv.h"
#include "proto/base/cause.h"

#define TO(phase) (1u << HOST_PHASE(phase))
#define OBSERVED (TO(ON) | TO(UNKNOWN) | TO(OFF) | TO(REMOVED))
#define ORDERED (TO(ENTERING_STANDBY) | TO(STANDBY) | TO(ON) | TO(REMOVED))

/* A host in standby may be woken without a further approval. The leader therefore cannot record a
 * standby that the host has not announced under an approved plan. */
static const struct phase_row {
    const char *name;
    unsigned by_leader; /* the phases that a correction can lead to */
    unsigned by_order;  /* the same for a power action or a signed command */
} phases[] = {
    [HOST_PHASE(UNKNOWN)] = {"unknown", OBSERVED, ORDERED},
    [HOST_PHASE(ON)] = {"on", OBSERVED, ORDERED},
    [HOST_PHASE(ENTERING_STANDBY)] = {"entering-standby", OBSERVED | TO(STANDBY), ORDERED},
    [HOST_PHASE(STANDBY)] = {"standby", OBSERVED | TO(BOOTING), ORDERED},
    [HOST_PHASE(BOOTING)] = {"booting", OBSERVED | TO(STANDBY), ORDERED},
    [HOST_PHASE(OFF)] = {"off", OBSERVED, TO(ENTERING_STANDBY) | TO(ON) | TO(REMOVED)},
    [HOST_PHASE(REMOVED)] = {"removed", TO(ON), 0},
};

static bool is_phase(Skein__HostPhase phase)
{
    return (size_t)phase < ARRAY_SIZE(phases);
}

/* ---- queries ---- */

bool state_has_host_statuses(const struct state *st)
{
    for (size_t i = 0; i < st->n_power; i++)
        if (st->power[i]->status != NULL)
            return true;
    return false;
}

const Skein__HostStatus *state_host_status(const struct state *st, const char *host)
{
    const Skein__HostPower *record = st != NULL ? state_power(st, host) : NULL;
    if (record == NULL)
        return NULL;
    return state_has_whole_log(st) ? record->status : NULL;
}

bool state_host_is_removed(const struct state *st, const char *host)
{
    const Skein__HostStatus *status = state_host_status(st, host);
    return status != NULL && status->phase == HOST_PHASE(REMOVED);
}

Skein__HostPhase host_record_phase(const Skein__HostPower *record)
{
    if (record == NULL)
        return HOST_PHASE(UNKNOWN);
    if (record->status != NULL && is_phase(record->status->phase))
        return record->status->phase;
    return record->asleep ? HOST_PHASE(STANDBY) : HOST_PHASE(UNKNOWN);
}

const char *host_phase_name(Skein__HostPhase phase)
{
    return phases[is_phase(phase) ? phase : HOST_PHASE(UNKNOWN)].name;
}

bool host_phase_explains_silence(Skein__HostPhase phase)
{
    return phase == HOST_PHASE(ENTERING_STANDBY) || phase == HOST_PHASE(STANDBY) ||
           phase == HOST_PHASE(BOOTING);
}

bool host_phase_may_be_corrected(Skein__HostPhase from, Skein__HostPhase to)
{
    if (!is_phase(from) || !is_phase(to))
        return false;
    return from == to || (phases[from].by_leader & (1u << to)) != 0;
}

bool host_status_predates(const Skein__HostStatus *status, const Skein__HostSummary *summary)
{
    if (summary == NULL)
        return false;
    if (status == NULL)
        return true;
    if (summary->incarnation != status->incarnation)
        return summary->incarnation > status->incarnation;
    return summary->sequence > status->sequence;
}

/* ---- powering on ---- */

bool state_host_is_confirmed_off(const struct state *st, const char *host)
{
    const Skein__HostRecord *inventory = ha_host(st->ha, host);
    if (!ha_is_proven_lost(inventory))
        return false;
    /* A restore asks about every silent host. For a host in standby, that confirms no failure. */
    return !inventory->unheard ||
           !host_phase_explains_silence(host_record_phase(state_power(st, host)));
}

/* Returns when a user asked for this power-on itself, or 0 if it only serves other work. */
static msec find_request_time(const struct plan *p)
{
    if (p == NULL || !plan_class_is_asked_for(p->body->class))
        return 0;
    for (size_t i = 0; i < p->body->n_moves; i++)
        if (!plan_move_is_power(&p->body->moves[i]))
            return 0;
    return p->made_at;
}

int state_check_power_on(const struct state *st, const char *host, const struct plan *p,
                         struct err *err)
{
    const Skein__HostAdmin *order = admin_host(st->admin, host);
    bool is_in_maintenance = order != NULL && order->state == SKEIN__HOST_STATE__HOST_MAINTENANCE;
    /* A request overrides only what the user could know when making it. */
    msec requested_at = find_request_time(p);
    if (state_host_is_removed(st, host))
        return err_set(err, ERR_CANCELLED, "%s stays off, because it has been removed", host);
    if (is_in_maintenance && (msec)order->since_ms > requested_at)
        return err_set(err, ERR_CANCELLED, "%s stays off, because it is in maintenance", host);
    if (state_host_is_confirmed_off(st, host) &&
        (msec)ha_host(st->ha, host)->proof->at_ms > requested_at)
        return err_set(err, ERR_CANCELLED, "%s stays off, because it has been confirmed as off",
                       host);
    return 0;
}

bool state_drain_keeps_maintenance(const struct state *st, const char *host)
{
    const Skein__HostStatus *status = state_host_status(st, host);
    return admin_host_state(st->admin, host) == SKEIN__HOST_STATE__HOST_MAINTENANCE &&
           status != NULL && status->phase != HOST_PHASE(ON);
}

int state_check_unasked_wake(const struct state *st, const char *host, struct err *err)
{
    if (state_check_power_on(st, host, NULL, err) < 0)
        return -(int)err->code;
    if (admin_host_state(st->admin, host) != SKEIN__HOST_STATE__HOST_UP)
        return err_set(err, ERR_CONFLICT, "%s is cordoned or drained", host);
    const Skein__HostPower *record = state_power(st, host);
    const Skein__HostCapability none = SKEIN__HOST_CAPABILITY__INIT, *c = &none;
    if (record != NULL && record->detail != NULL && record->detail->capability != NULL)
        c = record->detail->capability;
    const char *tag =
        tags_get_effective(state_settings(st), TAG_HOST, host, c->tags, c->n_tags, "standby");
    if (text_is(tag, "keep"))
        return err_set(err, ERR_CONFLICT, "%s has the tag standby=keep", host);
    return 0;
}

/* ---- failed power actions ---- */

bool host_power_action_has_failed(const struct plan_item *item)
{
    Skein__ActionState state = plan_item_state(item);
    if (state == SKEIN__ACTION_STATE__ACTION_CANCELLED) /* no running host could send the command */
        return item->move->type == PLAN_WAKE &&
               text_is(item->report->code, err_name(ERR_UNAVAILABLE));
    if (state != SKEIN__ACTION_STATE__ACTION_FAILED)
        return false;
    /* Neither the loss of the host that sent the command nor a user's order, such as maintenance,
     * says anything about the host in standby, unless two attempts have failed before. */
    bool was_interrupted = text_is(item->report->cause, CAUSE_HOST_AWAY) ||
                           text_is(item->report->code, err_name(ERR_CANCELLED));
    bool has_failed_twice = item->permit != NULL && item->permit->attempt > 2;
    return has_failed_twice || !was_interrupted;
}

static void forget_failures(Skein__HostPower *record)
{
    skein__power_failures__free_unpacked(TAKE_PTR(record->wake_failures), NULL);
    skein__power_failures__free_unpacked(TAKE_PTR(record->standby_failures), NULL);
}

static void count_failure(Skein__PowerFailures **failures, const Skein__ActionReport *report)
{
    Skein__PowerFailures next = SKEIN__POWER_FAILURES__INIT;
    CODEC_SET(&next, count, *failures != NULL ? (*failures)->count + 1 : 1);
    next.last = (Skein__ActionReport *)report;
    skein__power_failures__free_unpacked(*failures, NULL);
    *failures = CODEC_COPY(&next);
}

void state_record_power_result(struct state *st, const struct plan_item *item)
{
    if (!plan_move_is_power(item->move))
        return;
    Skein__HostPower *record = (Skein__HostPower *)state_power(st, item->move->to);
    if (record == NULL || record->status == NULL || record->status->phase == HOST_PHASE(REMOVED))
        return;
    bool is_wake = item->move->type == PLAN_WAKE;
    if (host_power_action_has_failed(item))
        count_failure(is_wake ? &record->wake_failures : &record->standby_failures, item->report);
    else if (plan_item_state(item) == SKEIN__ACTION_STATE__ACTION_SUCCEEDED)
        forget_failures(record);
}

/* ---- changes ---- */

/* Another machine may join under the same name, and it must pass its own wake test. */
static void forget_machine(Skein__HostPower *record)
{
    skein__host_detail__free_unpacked(TAKE_PTR(record->detail), NULL);
    skein__standby_origin__free_unpacked(TAKE_PTR(record->origin), NULL);
    free(TAKE_PTR(record->wake_failure));
    forget_failures(record);
    record->has_proof_ms = record->has_wake_ms = record->has_wake_failed_ms = 0;
    record->proof_ms = record->wake_failed_ms = record->wake_ms = 0;
    record->has_retest = 0;
    record->retest = SKEIN__WAKE_RETEST__RETEST_NONE;
}

static void enter_phase(Skein__HostPower *record, Skein__HostPhase phase, msec at)
{
    bool asleep = phase == HOST_PHASE(STANDBY) || phase == HOST_PHASE(BOOTING);
    CODEC_SET(record->status, phase, phase);
    if (asleep != (record->asleep != 0))
        CODEC_SET(record, since_ms, (uint64_t)at);
    CODEC_SET(record, asleep, asleep);
    if (phase == HOST_PHASE(REMOVED))
        forget_machine(record);
}

void state_set_host_phase(struct state *st, const char *host, Skein__HostPhase phase)
{
    Skein__HostPower *record = (Skein__HostPower *)state_power(st, host);
    if (record == NULL || record->status == NULL)
        return;
    Skein__HostPhase current = host_record_phase(record);
    bool is_allowed = (phases[current].by_order & (1u << phase)) != 0;
    enter_phase(record, is_allowed ? phase : current, st->last.at);
}

/* Versions before 0.6.0 kept the origin of a standby only in its plan. */
static void adopt_origin(const struct state *st, Skein__HostPower *record)
{
    const struct plan *p = state_find_last_standby_plan(st, record->host);
    if (p != NULL)
        state_set_standby_origin(record, p->body);
}

static void apply_change(struct state *st, const Skein__HostChange *change)
{
    /* An action's report may have overtaken the change. The leader then compares again. */
    if (host_record_phase(state_power(st, change->host)) != change->from)
        return;
    Skein__HostPower *record = state_find_or_add_host(st, change->host);
    if (record == NULL)
        return;
    if (record->status == NULL && record->detail != NULL)
        adopt_origin(st, record);
    skein__host_status__free_unpacked(record->status, NULL);
    record->status = CODEC_COPY(change->status);
    enter_phase(record, change->status->phase, st->last.at);
}

int state_apply_host_changes(struct state *st, const Skein__HostChanges *m, struct err *err)
{
    for (size_t i = 0; i < m->n_changes; i++) {
        const Skein__HostChange *change = m->changes[i];
        if (!is_nonempty(change->host) || change->status == NULL)
            return err_set(err, ERR_INVALID, "host change: a field is missing");
        if (!host_phase_may_be_corrected(change->from, change->status->phase))
            return err_set(err, ERR_DENIED, "the record of %s cannot change from %s to %s",
                           change->host, host_phase_name(change->from),
                           host_phase_name(change->status->phase));
    }
    for (size_t i = 0; i < m->n_changes; i++)
        apply_change(st, m->changes[i]);
    st->last.kind = STATE_HOSTS;
    return 0;
}
