/* state/power.c - which hosts sleep by an action of ours, which were seen to wake, and what power
 * saving has written to them. */
#include "agent/core/state/state_priv.h"

#include "agent/core/state/hosts.h"
#include "planner/core/model/write_budget.h"
#include "proto/base/sorted.h"
#include "proto/base/tidy.h"

#define WAKE_FAILURE_MAX 240 /* bytes; within CODEC_NAME_MAX */

static size_t place_of(const struct state *st, const char *host)
{
    return LOWER_BOUND(i, st->n_power, strcmp(st->power[i]->host, host) < 0);
}

static Skein__HostPower *find(const struct state *st, const char *host)
{
    size_t at = place_of(st, host);
    return at < st->n_power && strcmp(st->power[at]->host, host) == 0 ? st->power[at] : NULL;
}

const Skein__HostPower *state_power(const struct state *st, const char *host)
{
    return find(st, host);
}

size_t state_powers(const struct state *st, Skein__HostPower *const **ret)
{
    *ret = st->power;
    return st->n_power;
}

const struct plan *state_find_wake_plan(const struct state *st, const char *host)
{
    const struct plan *found = NULL;
    FOR_EACH_PLAN_NEWEST_FIRST (p, st)
        for (size_t k = 0; !plan_state_ended(p->state) && k < p->body->n_moves; k++) {
            const struct plan_item *item = &p->items[k];
            if (item->move->type != PLAN_WAKE || plan_action_ended(plan_item_state(item)))
                continue;
            if (strcmp(item->move->to, host) == 0 &&
                (found == NULL || plan_state_running(p->state)))
                found = p;
        }
    return found;
}

/* Takes record; NULL where there are too many. */
static Skein__HostPower *add(struct state *st, Skein__HostPower *record)
{
    if (st->n_power >= HOST_RECORDS_MAX) {
        skein__host_power__free_unpacked(record, NULL);
        return NULL;
    }
    size_t at = place_of(st, record->host);
    return *ARRAY_INSERT(st->power, st->n_power, st->cap_power, at, record);
}

Skein__HostPower *state_find_or_add_host(struct state *st, const char *host)
{
    Skein__HostPower *known = find(st, host);
    if (known != NULL)
        return known;
    Skein__HostPower record = SKEIN__HOST_POWER__INIT;
    record.host = (char *)(uintptr_t)host;
    return add(st, CODEC_COPY(&record));
}

static void set_asleep(Skein__HostPower *p, bool asleep, msec at)
{
    CODEC_SET(p, asleep, asleep);
    CODEC_SET(p, since_ms, (uint64_t)at);
}

/* It speaks for itself, and has no VM then. */
static bool detail_is_sound(const Skein__HostDetail *d, const char *host)
{
    return d->n_vms == 0 && d->summary != NULL && text_is(d->summary->host, host);
}

static void withdraw_proof(Skein__HostPower *p, const Skein__ActionReport *r, msec at)
{
    if (r->allows_retest && p->proof_ms != 0)
        CODEC_SET(p, retest, SKEIN__WAKE_RETEST__RETEST_DUE);
    p->has_proof_ms = 0;
    p->proof_ms = 0;
    CODEC_SET(p, wake_failed_ms, (uint64_t)at);
    free(p->wake_failure);
    p->wake_failure = text_label(or_empty(r->message), WAKE_FAILURE_MAX);
}

static void record_proof(Skein__HostPower *p, const Skein__ActionReport *r, msec at)
{
    CODEC_SET(p, proof_ms, (uint64_t)at);
    p->has_wake_failed_ms = p->has_retest = 0;
    p->wake_failed_ms = 0;
    p->retest = SKEIN__WAKE_RETEST__RETEST_NONE;
    free(TAKE_PTR(p->wake_failure));
    /* The duration is reliable, because the host that sent the wake command took both times. */
    if (r->started_at_ms == 0 || r->ended_at_ms <= r->started_at_ms)
        return;
    uint32_t duration = (uint32_t)MIN(r->ended_at_ms - r->started_at_ms, (uint64_t)UINT32_MAX);
    /* A repeated action measures only a part of the boot, so the value falls slowly. */
    if (r->has_wake)
        duration = MAX(duration, p->wake_ms / 4 * 3);
    CODEC_SET(p, wake_ms, duration);
}

const struct plan *state_find_last_standby_plan(const struct state *st, const char *host)
{
    FOR_EACH_PLAN_NEWEST_FIRST (p, st)
        for (const struct plan_item *i = p->items; i < p->items + p->body->n_moves; i++)
            if (i->move->type == PLAN_STANDBY && i->permit != NULL && text_is(i->move->to, host))
                return p;
    return NULL;
}

const char *state_get_standby_policy(const struct state *st, const char *host)
{
    const Skein__HostPower *record = find(st, host);
    if (record != NULL && record->status != NULL)
        return record->origin != NULL ? or_empty(record->origin->policy) : NULL;
    /* A voter is older than 0.6.0. */
    const struct plan *p = state_find_last_standby_plan(st, host);
    return p != NULL ? p->body->policy : NULL;
}

void state_set_standby_origin(Skein__HostPower *record, const struct plan_body *body)
{
    Skein__StandbyOrigin origin = SKEIN__STANDBY_ORIGIN__INIT;
    origin.plan = (char *)body->id;
    origin.policy = (char *)null_if_empty(body->policy);
    skein__standby_origin__free_unpacked(record->origin, NULL);
    record->origin = CODEC_COPY(&origin);
}

static void record_announcement(struct state *st, Skein__HostPower *p, const struct plan_body *body,
                                const Skein__HostDetail *detail)
{
    skein__host_detail__free_unpacked(p->detail, NULL);
    p->detail = CODEC_COPY(detail);
    if (p->status == NULL)
        return;
    CODEC_SET(p->status, incarnation, detail->summary->incarnation);
    CODEC_SET(p->status, sequence, detail->summary->sequence);
    CODEC_SET(p->status, heard_ms, (uint64_t)st->last.at);
    state_set_standby_origin(p, body);
    state_set_host_phase(st, p->host, HOST_PHASE(ENTERING_STANDBY));
}

/* The charge is kept with the host, because a busy cluster drops its plans within hours. */
static void charge_writes(struct state *st, const char *host, const Skein__WriteCharge *added)
{
    Skein__HostPower *p = state_find_or_add_host(st, host);
    if (p == NULL)
        return;
    if (p->charge == NULL)
        p->charge = codec_new_message(&skein__write_charge__descriptor);
    struct write_charge charge = {sat_signed(p->charge->mib), sat_signed(p->charge->at_ms)};
    int64_t budget_gib = write_budget_parse_setting(settings_get(st->settings, WRITE_BUDGET_KEY));
    write_budget_charge(&charge, budget_gib, sat_signed(added->mib), sat_signed(added->at_ms));
    CODEC_SET(p->charge, mib, (uint64_t)charge.mib);
    CODEC_SET(p->charge, at_ms, (uint64_t)charge.at);
}

void state_power_reported(struct state *st, const struct plan_body *body, const struct plan_move *m,
                          const Skein__ActionReport *r)
{
    if (m->type == PLAN_MIGRATE && r->charge != NULL && st->version >= CLUSTER_VERSION_0_8)
        charge_writes(st, m->to, r->charge);
    bool well = r->state == SKEIN__ACTION_STATE__ACTION_SUCCEEDED;
    bool told = m->type == PLAN_STANDBY && r->host != NULL && detail_is_sound(r->host, m->to);
    bool failed =
        m->type == PLAN_WAKE && r->has_wake && r->wake == SKEIN__WAKE_OUTCOME__WAKE_FAILED;
    Skein__HostPower *p = plan_move_is_power(m) && (well || told || failed)
                              ? state_find_or_add_host(st, m->to)
                              : NULL;
    if (p == NULL || host_record_phase(p) == HOST_PHASE(REMOVED))
        return;
    if (told)
        record_announcement(st, p, body, r->host);
    if (failed)
        withdraw_proof(p, r, st->last.at);
    if (!well)
        return;
    set_asleep(p, m->type == PLAN_STANDBY, st->last.at);
    if (m->type == PLAN_STANDBY && p->retest == SKEIN__WAKE_RETEST__RETEST_DUE)
        p->retest = SKEIN__WAKE_RETEST__RETEST_BEGUN;
    state_set_host_phase(st, m->to, m->type == PLAN_STANDBY ? HOST_PHASE(STANDBY) : HOST_PHASE(ON));
    /* The leader then records the first summary after the wake-up. */
    if (m->type == PLAN_WAKE && p->status != NULL)
        CODEC_SET(p->status, heard_ms, 0);
    /* Entries of version 0.4.0 and earlier have no outcome. */
    if (m->type == PLAN_WAKE && (!r->has_wake || r->wake == SKEIN__WAKE_OUTCOME__WAKE_PROVEN))
        record_proof(p, r, st->last.at);
}

const Skein__NightRecord *state_night(const struct state *st)
{
    return st->night;
}

int state_apply_night(struct state *st, const Skein__NightRecord *night, struct err *err)
{
    if (state_require_cluster_version(st, CLUSTER_VERSION_0_8, "the record of a night", err) < 0)
        return -(int)err->code;
    if (night->cause.len > CODEC_TEXT_MAX)
        return err_set(err, ERR_LIMIT, "the cause of a missed night is too long");
    skein__night_record__free_unpacked(st->night, NULL);
    st->night = CODEC_COPY(night);
    st->last.kind = STATE_NIGHT;
    return 0;
}

int state_power_restore(struct state *st, const Skein__StateImage *m, struct err *err)
{
    if (m->night != NULL)
        st->night = CODEC_COPY(m->night);
    for (size_t i = 0; i < m->n_power; i++) {
        const Skein__HostPower *p = m->power[i];
        bool whole = p->host != NULL && (p->detail == NULL || detail_is_sound(p->detail, p->host));
        if (!whole || find(st, p->host) != NULL || add(st, CODEC_COPY(p)) == NULL)
            return err_set(err, ERR_INVALID, "power[%zu]", i);
    }
    return 0;
}
