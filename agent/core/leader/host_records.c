#include "agent/core/leader/host_records.h"

#include "agent/core/fleet/reports.h"
#include "agent/core/fleet/view_thermal.h"
#include "agent/core/fleet/woken_host.h"
#include "agent/core/leader/leader_priv.h"
#include "agent/core/model/snapshot.h"
#include "agent/core/state/cluster.h"
#include "agent/core/state/hosts.h"
#include "proto/codec.h"

#define PROPOSAL_KEY "host records"
#define LOOK_EVERY_MS 1000
#define CHANGES_PER_ENTRY 200
#define INTERRUPTION_MAX_MS 60000
#define BASELINE_DEADBAND_MILLICELSIUS 1000

struct round {
    const struct leader *d;
    const struct step *s;
    const struct view *view;
    const struct state *state;
    json_t *waking, *leaving; /* {HOST: true} for the wake and standby actions that are under way */
    Skein__HostChanges *batch;
};

static void list_power_actions(const struct round *r)
{
    for (struct running_cursor at = {0}; state_next_running_item(r->state, &at);) {
        const struct plan_move *m = at.item->move;
        if (plan_move_is_power(m) && plan_item_live(at.item))
            json_object_set_new(m->type == PLAN_WAKE ? r->waking : r->leaving, m->to, json_true());
    }
}

/* ---- the phase ---- */

static bool is_reporting(const struct round *r, const struct view_host *h)
{
    return view_reachable(h) && reports_are_recent(h, r->s);
}

static bool announces_standby(const struct view_host *h)
{
    return h->summary != NULL && h->summary->state == SKEIN__HOST_STATE__HOST_STANDBY;
}

static Skein__HostPhase judge_reporting_host(const struct round *r, const struct view_host *h,
                                             const Skein__HostPower *record)
{
    const Skein__HostStatus *status = record != NULL ? record->status : NULL;
    /* Gossip can be slower than the announcement of a standby. */
    bool is_outdated = status != NULL && status->incarnation == h->summary->incarnation &&
                       !host_status_predates(status, h->summary);
    /* The host still reports as usual until it learns that its announcement is recorded. */
    bool is_leaving = host_record_phase(record) == HOST_PHASE(ENTERING_STANDBY) &&
                      json_object_get(r->leaving, h->name) != NULL;
    if (is_outdated || is_leaving || announces_standby(h))
        return host_record_phase(record);
    /* The wake action ends this phase, when the hypervisor responds too. */
    if (record != NULL && record->asleep && json_object_get(r->waking, h->name) != NULL)
        return HOST_PHASE(BOOTING);
    return HOST_PHASE(ON);
}

static Skein__HostPhase judge_silent_host(const struct round *r, const struct view_host *h,
                                          const Skein__HostPower *record)
{
    Skein__HostPhase phase = host_record_phase(record);
    if (view_is_revoked(h) || phase == HOST_PHASE(REMOVED))
        return HOST_PHASE(REMOVED);
    if (state_host_is_confirmed_off(r->state, h->name))
        return HOST_PHASE(OFF);
    if (host_phase_explains_silence(phase) &&
        reports_judge(h, r->state, r->s) == CONDITION_ASLEEP) {
        if (phase == HOST_PHASE(ENTERING_STANDBY))
            return json_object_get(r->leaving, h->name) != NULL ? phase : HOST_PHASE(STANDBY);
        return json_object_get(r->waking, h->name) != NULL ? HOST_PHASE(BOOTING)
                                                           : HOST_PHASE(STANDBY);
    }
    /* A suspected host usually answers again, and a new leader may not have heard of a host yet. */
    bool is_dead = view_contact(h) == CONTACT_LOST;
    bool is_overdue =
        r->s->now.mono - r->d->term->began >= LEADER_UNSEEN_MS && !reports_are_recent(h, r->s);
    return is_dead || is_overdue ? HOST_PHASE(UNKNOWN) : phase;
}

/* ---- the other facts; the status borrows their strings ---- */

static void take_identity(const struct view_host *h, Skein__HostStatus *status)
{
    const Skein__HostCapability *c = h->capability;
    CODEC_SET(status, witness, h->summary->witness);
    if (c == NULL)
        return;
    CODEC_SET(status, boot, c->boot);
    CODEC_SET(status, speaks, c->speaks);
    status->certificate_serial = c->certificate_serial;
    status->failure_domain = c->failure_domain;
}

/* Air counts as hot by its rise above a baseline, which a restarted agent could not know. */
static void take_baseline(const struct view_host *h, Skein__HostStatus *status)
{
    const struct view_thermal *thermal = view_thermal_of(h, false);
    bool is_running = status->phase == HOST_PHASE(ON);
    milli baseline = QUANTITY_UNKNOWN;
    if (thermal != NULL && thermal->verdict.air == THERMAL_AIR_HOT)
        baseline = is_running ? thermal->kept_baseline : thermal->air.baseline;

    if (baseline == QUANTITY_UNKNOWN) {
        /* Only a reading shows that the air has cooled. */
        if (is_running && h->summary != NULL && h->summary->has_inlet_millicelsius)
            status->has_baseline_millicelsius = 0;
    } else if (!status->has_baseline_millicelsius ||
               llabs(baseline - status->baseline_millicelsius) >= BASELINE_DEADBAND_MILLICELSIUS) {
        CODEC_SET(status, baseline_millicelsius, (int32_t)baseline);
    }
}

static void note_last_report(const struct round *r, const struct view_host *h,
                             Skein__HostStatus *status)
{
    msec silence = view_silence(h, r->s->now);
    if (silence >= 0)
        CODEC_SET(status, heard_ms, (uint64_t)MAX(r->s->now.wall - silence, (msec)1));
    if (h->summary == NULL || announces_standby(h) || host_phase_explains_silence(status->phase))
        return;
    CODEC_SET(status, incarnation, h->summary->incarnation);
    CODEC_SET(status, sequence, h->summary->sequence);
}

/* A user may switch off a host that is drained or in maintenance, or whose cluster is shut down. */
static bool is_in_service(const struct round *r, const char *host)
{
    const struct admin *admin = state_admin(r->state);
    if (admin_drains(admin, host) ||
        admin_host_state(admin, host) == SKEIN__HOST_STATE__HOST_MAINTENANCE)
        return false;
    return state_get_cluster_shutdown_or_start(r->state) == NULL;
}

/* Returns true if the host is back after a moment and has not rebooted, as after an upgrade. */
static bool was_only_interrupted(const struct round *r, const struct view_host *h,
                                 const Skein__HostStatus *before, const Skein__HostStatus *status)
{
    msec absence = r->s->now.wall - (msec)status->failed_ms;
    if (absence >= INTERRUPTION_MAX_MS)
        return false;
    /* An older capability would not reveal a reboot. */
    if (view_time_since(h, VIEW_DESCRIBED, r->s->now) > absence)
        return false;
    return before->boot == status->boot;
}

/* `before` is NULL for a host without a recorded status. */
static void note_failure(const struct round *r, const struct view_host *h,
                         const Skein__HostStatus *before, Skein__HostStatus *status)
{
    if (before == NULL)
        return;
    bool is_lost = status->phase == HOST_PHASE(UNKNOWN) || status->phase == HOST_PHASE(OFF);
    if (before->phase == HOST_PHASE(ON) && is_lost && is_in_service(r, h->name))
        CODEC_SET(status, failed_ms, MAX((uint64_t)r->s->now.wall, status->recovered_ms + 1));
    if (status->phase != HOST_PHASE(ON) || status->failed_ms <= status->recovered_ms)
        return;
    if (was_only_interrupted(r, h, before, status)) {
        status->has_failed_ms = status->has_recovered_ms;
        status->failed_ms = status->recovered_ms;
    } else {
        CODEC_SET(status, recovered_ms, MAX((uint64_t)r->s->now.wall, status->failed_ms));
    }
}

/* ---- corrections ---- */

static void compare_host(const struct round *r, const struct view_host *h)
{
    if (r->batch->n_changes == CHANGES_PER_ENTRY)
        return;
    const Skein__HostPower *record = state_power(r->state, h->name);
    const Skein__HostStatus *recorded = record != NULL ? record->status : NULL;
    Skein__HostStatus status = SKEIN__HOST_STATUS__INIT;
    if (recorded != NULL)
        status = *recorded;
    if (is_reporting(r, h)) {
        CODEC_SET(&status, phase, judge_reporting_host(r, h, record));
        take_identity(h, &status);
    } else {
        CODEC_SET(&status, phase, judge_silent_host(r, h, record));
    }
    note_failure(r, h, recorded, &status);
    status.awaits_comparison = woken_host_awaits_comparison(h, r->state, r->s);
    status.has_awaits_comparison = status.awaits_comparison;
    if (view_find(r->view, h->name) != NULL) /* only the view has thermal states */
        take_baseline(h, &status);
    if (status.heard_ms == 0)
        note_last_report(r, h, &status);
    if (recorded != NULL && codec_equal(&recorded->base, &status.base))
        return;

    note_last_report(r, h, &status);
    Skein__HostChange change = SKEIN__HOST_CHANGE__INIT;
    change.host = (char *)h->name;
    CODEC_SET(&change, from, host_record_phase(record));
    change.status = &status;
    if (host_phase_may_be_corrected(change.from, status.phase))
        ARRAY_PUSH(r->batch->changes, r->batch->n_changes, CODEC_COPY(&change));
}

static void compare_hosts(const struct round *r)
{
    Skein__HostPower *const *records;
    size_t n_records = state_powers(r->state, &records);
    for (size_t i = 0; i < n_records; i++) {
        const struct view_host *h = view_find(r->view, records[i]->host);
        const struct view_host unseen = {.name = records[i]->host};
        compare_host(r, h != NULL ? h : &unseen);
    }
    FOR_EACH_VIEW_HOST (h, r->view) {
        bool has_ever_reported = view_silence(h, r->s->now) >= 0;
        if (has_ever_reported && n_records < HOST_RECORDS_MAX &&
            state_power(r->state, h->name) == NULL)
            compare_host(r, h);
    }
}

void host_records_correct(struct leader *d, struct step *s, const struct view *view,
                          const struct state *state)
{
    if (s->now.mono < d->records_at || term_is_busy(d->term, PROPOSAL_KEY) ||
        !term_knows_fleet(d->term, s, view))
        return;
    d->records_at = s->now.mono + LOOK_EVERY_MS;
    _cleanup_json_ json_t *waking = json_object(), *leaving = json_object();
    const struct round r = {
        d, s, view, state, waking, leaving, codec_new_message(&skein__host_changes__descriptor)};
    list_power_actions(&r);
    compare_hosts(&r);
    if (r.batch->n_changes > 0)
        term_propose(d->term, s, PROPOSAL_KEY, LEADER_ENTRY(HOST_CHANGES, host_changes, r.batch));
    skein__host_changes__free_unpacked(r.batch, NULL);
}

void host_records_update_view(const struct state *state, const char *own_host, struct view *view)
{
    Skein__HostPower *const *records;
    for (size_t i = 0, n = state_powers(state, &records); i < n; i++) {
        const char *host = records[i]->host;
        /* A running host reports by itself, and would look unreachable until then. */
        if (host_record_phase(records[i]) == HOST_PHASE(ON) || text_is(host, own_host))
            continue;
        const Skein__HostStatus *status = state_host_status(state, host);
        if (status == NULL)
            continue;
        if (status->phase == HOST_PHASE(REMOVED))
            view_forget(view, host);
        else
            view_add_recorded(view, host, status);
    }
}
