/* state/power.c - which hosts sleep by an action of ours, and which were seen to wake. */
#include "agent/core/state/state_priv.h"

#include "proto/base/sorted.h"
#include "proto/base/tidy.h"

#define POWER_MAX 10000      /* hosts; as many as a cluster is meant to have */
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
    if (st->n_power >= POWER_MAX) {
        skein__host_power__free_unpacked(record, NULL);
        return NULL;
    }
    size_t at = place_of(st, record->host);
    return *ARRAY_INSERT(st->power, st->n_power, st->cap_power, at, record);
}

static Skein__HostPower *get(struct state *st, const char *host)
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
    p->has_proof_ms = 0;
    p->proof_ms = 0;
    CODEC_SET(p, wake_failed_ms, (uint64_t)at);
    free(p->wake_failure);
    p->wake_failure = text_label(or_empty(r->message), WAKE_FAILURE_MAX);
}

static void record_proof(Skein__HostPower *p, const Skein__ActionReport *r, msec at)
{
    CODEC_SET(p, proof_ms, (uint64_t)at);
    p->has_wake_failed_ms = 0;
    p->wake_failed_ms = 0;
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

void state_power_reported(struct state *st, const struct plan_move *m, const Skein__ActionReport *r)
{
    bool well = r->state == SKEIN__ACTION_STATE__ACTION_SUCCEEDED;
    bool told = m->type == PLAN_STANDBY && r->host != NULL && detail_is_sound(r->host, m->to);
    bool failed =
        m->type == PLAN_WAKE && r->has_wake && r->wake == SKEIN__WAKE_OUTCOME__WAKE_FAILED;
    Skein__HostPower *p = plan_move_is_power(m) && (well || told || failed) ? get(st, m->to) : NULL;
    if (p == NULL)
        return;
    if (told) {
        skein__host_detail__free_unpacked(p->detail, NULL);
        p->detail = CODEC_COPY(r->host);
    }
    if (failed)
        withdraw_proof(p, r, st->last.at);
    if (!well)
        return;
    set_asleep(p, m->type == PLAN_STANDBY, st->last.at);
    /* Entries of version 0.4.0 and earlier have no outcome. */
    if (m->type == PLAN_WAKE && (!r->has_wake || r->wake == SKEIN__WAKE_OUTCOME__WAKE_PROVEN))
        record_proof(p, r, st->last.at);
}

int state_power_restore(struct state *st, const Skein__StateImage *m, struct err *err)
{
    for (size_t i = 0; i < m->n_power; i++) {
        const Skein__HostPower *p = m->power[i];
        bool whole = p->host != NULL && (p->detail == NULL || detail_is_sound(p->detail, p->host));
        if (!whole || find(st, p->host) != NULL || add(st, CODEC_COPY(p)) == NULL)
            return err_set(err, ERR_INVALID, "power[%zu]", i);
    }
    return 0;
}
