#include "agent/core/execution/voter_wake.h"

#include <stdio.h>

#include "agent/core/findings/quorum.h"
#include "agent/core/fleet/reports.h"
#include "agent/core/orders/freeze.h"
#include "agent/core/permits/standby_approval.h"
#include "agent/core/state/hosts.h"
#include "planner/core/quorum.h"
#include "proto/base/texts.h"
#include "proto/codec.h"

#define JOURNAL_KEY "sleeping-voter"
#define LOOK_EVERY_MS 500
#define VERIFY_EVERY_MS 10000 /* a new roster or revocation list can void the approval */
#define LEADERLESS_MS 10000   /* several elections with the default timeout */
#define REPEAT_MS 30000       /* after a command that worked, because a packet may be lost */
#define RETRY_MS 5000         /* after a failure, or while the host is still shutting down */
#define CALM_RETRY_MS 600000  /* after a failure while the quorum lasts, to spare the BMC */
#define COMMAND_TIMEOUT_MS 180000
/* After this agent's start, a voter that is still running may yet enter its approved standby. */
#define STANDBY_BEGINS_MS 60000

struct voter_wake {
    const struct view *view;
    const struct state *state;
    uint64_t searched_index; /* of the state in which a new standby was last searched */

    Skein__SleepingVoter *record; /* owned; NULL: no voter sleeps */
    char *spent_permit;           /* owned; of the last discarded approval */
    bool is_loaded;               /* the record comes from the journal, and no tick has seen it */
    bool is_verified;
    struct err problem;    /* why it is not verified */
    msec verify_at;        /* mono */
    msec ends_if_awake;    /* mono: a later report of the running host ends the standby; 0: none */
    msec look_at;          /* mono */
    msec leaderless_since; /* mono; 0: there is a leader */

    uint64_t job;      /* 0: no command is running */
    msec command_at;   /* mono: when the next command is due */
    msec failed_at;    /* mono: of the last command; 0: it has not failed */
    bool has_sent;     /* any command has been sent */
    bool has_worked;   /* any command has worked */
    struct err result; /* of the last command */
};

struct voter_wake *voter_wake_new(const struct view *view, const struct state *state)
{
    struct voter_wake *w = xcalloc(1, sizeof *w);
    w->view = view;
    w->state = state;
    return w;
}

/* Takes the record, which may be NULL. */
static void replace_record(struct voter_wake *w, Skein__SleepingVoter *record)
{
    skein__sleeping_voter__free_unpacked(w->record, NULL);
    *w = (struct voter_wake){.view = w->view,
                             .state = w->state,
                             .searched_index = w->searched_index,
                             .spent_permit = w->spent_permit,
                             .record = record};
}

void voter_wake_free(struct voter_wake *w)
{
    if (w == NULL)
        return;
    replace_record(w, NULL);
    free(w->spent_permit);
    free(w);
}

void voter_wake_load(struct voter_wake *w, const Skein__JournalRecord *record)
{
    const Skein__SleepingVoter *stored = record->sleeping_voter;
    if (stored == NULL || stored->host == NULL)
        return;
    if (stored->standby == NULL || stored->standby->permit == NULL)
        return;
    replace_record(w, CODEC_COPY(stored));
    w->is_loaded = true;
}

/* ---- the checks that the leader and the sleeper share ---- */

int voter_wake_check_allowed(const struct step *s, const struct state *state, const char *host,
                             struct err *err)
{
    if (standby_approval_check_rules(s, err) < 0)
        return -(int)err->code;
    /* A user's request to wake the host overrides its maintenance. */
    const struct plan *wake = state_find_wake_plan(state, host);
    bool is_requested = wake != NULL && plan_state_running(wake->state);
    return state_check_power_on(state, host, is_requested ? wake : NULL, err);
}

/* Such a freeze precedes work on the network or the power, when a failure is most likely and the
 * BMC may be out of reach. */
bool voter_wake_follows_freeze(const struct step *s, const struct state *state, const char *host)
{
    struct quorum_seats seats = {.n = {[SEAT_UP] = s->conf->n_voters - 1, [SEAT_WAKING] = 1}};
    if (quorum_survives_failure(seats))
        return false;
    return state_check_unasked_wake(state, host, &(struct err){0}) == 0;
}

int voter_wake_check_approval_is_stored(const struct step *s, const struct view *view,
                                        const char *host, struct err *err)
{
    for (size_t i = 0; i < s->conf->n_voters; i++) {
        const char *name = s->conf->voters[i];
        const struct view_host *voter = view_find(view, name);
        if (strcmp(name, host) == 0)
            continue;
        if (!reports_are_recent(voter, s))
            return err_set(err, ERR_UNAVAILABLE, "voter %s is not reporting", name);
        if (!text_is(voter->summary->wakes_voter, host))
            return err_set(err, ERR_UNAVAILABLE,
                           "voter %s has no valid approval of the standby of %s", name, host);
    }
    return 0;
}

/* ---- the stored approval ---- */

static void write_journal(struct voter_wake *w, struct step *s)
{
    Skein__JournalRecord journal = SKEIN__JOURNAL_RECORD__INIT;
    CODEC_SET(w->record, index, state_index(w->state));
    journal.sleeping_voter = w->record;
    effect_journal(s, JOURNAL_KEY, &journal);
}

static void discard(struct voter_wake *w, struct step *s)
{
    replace_copy(&w->spent_permit, w->record->standby->permit->id);
    replace_record(w, NULL);
    effect_journal(s, JOURNAL_KEY, NULL);
}

static void store(struct voter_wake *w, struct step *s, const struct plan *p,
                  const struct plan_item *item)
{
    Skein__SleepingVoter record = SKEIN__SLEEPING_VOTER__INIT;
    Skein__StartAction standby = SKEIN__START_ACTION__INIT;
    _cleanup_(freep) ProtobufCBinaryData *envelopes = plan_envelopes(p);
    CODEC_SET(&standby, body, p->put->body);
    standby.n_approvals = p->n_votes;
    standby.approvals = envelopes;
    standby.permit = item->permit;
    record.host = item->move->to;
    record.standby = &standby;
    replace_record(w, CODEC_COPY(&record));
    write_journal(w, s);
}

/* Returns the standby of another voter that has a permit and has not ended, or NULL. */
static const struct plan_item *find_live_standby(const struct voter_wake *w, const struct step *s,
                                                 const struct plan **ret_plan)
{
    FOR_EACH_PLAN_NEWEST_FIRST (p, w->state) {
        if (!p->body->has_standby || !plan_state_running(p->state))
            continue;
        for (const struct plan_item *i = p->items; i < p->items + p->body->n_moves; i++) {
            if (i->move->type != PLAN_STANDBY || i->permit == NULL || !plan_item_live(i))
                continue;
            if (step_votes(s->conf, i->move->to) && !text_is(i->move->to, s->conf->host)) {
                *ret_plan = p;
                return i;
            }
        }
    }
    return NULL;
}

/* A restarted voter applies its log again, but only as far as a leader confirms it. */
static bool is_state_current(const struct voter_wake *w)
{
    return w->record == NULL || state_index(w->state) >= w->record->index;
}

static void follow_standbys(struct voter_wake *w, struct step *s)
{
    const struct plan *p = NULL;
    if (w->searched_index == state_index(w->state) || !is_state_current(w))
        return;
    w->searched_index = state_index(w->state);
    const struct plan_item *live = find_live_standby(w, s, &p);
    if (live != NULL) {
        const char *stored = w->record != NULL ? w->record->standby->permit->id : w->spent_permit;
        if (!text_is(stored, live->permit->id))
            store(w, s, p, live);
        return;
    }
    if (w->record == NULL)
        return;
    if (!host_phase_explains_silence(host_record_phase(state_power(w->state, w->record->host))))
        discard(w, s);
}

/* A voter that has returned is seen here even if this host never learns the new state. */
static bool has_returned(struct voter_wake *w, const struct step *s)
{
    const struct view_host *h = view_find(w->view, w->record->host);
    if (w->is_loaded)
        w->ends_if_awake = s->now.mono + STANDBY_BEGINS_MS;
    w->is_loaded = false;
    if (reports_judge_by_name(w->view, w->state, s, w->record->host) == CONDITION_ASLEEP)
        w->ends_if_awake = s->now.mono;
    return w->ends_if_awake != 0 && reports_is_awake(h, s, w->ends_if_awake);
}

/* The journal has the verdict too, because a restarted voter may not know the orders. No order that
 * ends by itself may therefore be an obstacle. */
static void follow_orders(struct voter_wake *w, struct step *s)
{
    struct err why = {0};
    const Skein__HostPower *power = state_power(w->state, w->record->host);
    if (!is_state_current(w))
        return;
    const char *mac = NULL;
    if (power != NULL && power->detail != NULL && power->detail->capability != NULL)
        mac = power->detail->capability->wake_mac;
    const struct view_host *h = view_find(w->view, w->record->host);
    if (h != NULL && h->capability != NULL)
        mac = h->capability->wake_mac;
    voter_wake_check_allowed(s, w->state, w->record->host, &why);
    const char *obstacle = why.code != ERR_OK ? why.msg : NULL;
    if (texts_equal(obstacle, w->record->obstacle) && texts_equal(mac, w->record->mac))
        return;
    replace_copy(&w->record->obstacle, obstacle);
    replace_copy(&w->record->mac, mac);
    write_journal(w, s);
}

static void verify(struct voter_wake *w, const struct step *s)
{
    if (s->now.mono < w->verify_at)
        return;
    w->verify_at = s->now.mono + VERIFY_EVERY_MS;
    w->is_verified =
        standby_approval_verify(s, w->record->standby, w->record->host, &w->problem) == 0;
}

/* ---- the wake-up ---- */

/* An upgrade or a reboot stops the agent, and then there is no election to wait for. */
static bool has_voter_stopped(const struct voter_wake *w, const struct step *s)
{
    for (size_t i = 0; i < s->conf->n_voters; i++) {
        const struct view_host *h = view_find(w->view, s->conf->voters[i]);
        if (h == NULL || text_is(h->name, w->record->host))
            continue;
        if (view_agent_was_stopped(h) && !view_reachable(h))
            return true;
    }
    return false;
}

/* The hosts of a cluster shutdown go down one after another. An agent that has started since then
 * needs the quorum to start the cluster. */
static bool is_shutting_down(const struct voter_wake *w, const struct step *s)
{
    const Skein__Freeze *freeze = admin_find_freeze_blocking_ha(state_admin(w->state), s->now.wall);
    return freeze != NULL && freeze->shutdown && freeze->since_ms > s->conf->incarnation;
}

static bool is_due_for_freeze(const struct voter_wake *w, const struct step *s)
{
    const Skein__Freeze *freeze = admin_find_freeze_blocking_ha(state_admin(w->state), s->now.wall);
    if (freeze == NULL || freeze->shutdown)
        return false;
    if (w->failed_at != 0 && s->now.mono - w->failed_at < CALM_RETRY_MS)
        return false;
    return voter_wake_follows_freeze(s, w->state, w->record->host);
}

static bool is_wake_due(struct voter_wake *w, const struct step *s, const char *leader)
{
    struct quorum_seats seats = {0};
    seats.n[SEAT_UP] = quorum_count_reachable_voters(w->view, s->conf, s->now);
    seats.n[SEAT_AWAY] = s->conf->n_voters - seats.n[SEAT_UP];
    bool has_quorum = quorum_judge(seats) == QUORUM_KEPT;
    if (leader[0] != '\0' && has_quorum) {
        w->leaderless_since = 0;
        return is_due_for_freeze(w, s);
    }
    if (is_shutting_down(w, s))
        return false;
    if (w->leaderless_since == 0)
        w->leaderless_since = s->now.mono;
    if (!has_quorum && has_voter_stopped(w, s))
        return true;
    return s->now.mono - w->leaderless_since >= LEADERLESS_MS;
}

static void send_command(struct voter_wake *w, struct step *s)
{
    const char *host = w->record->host;
    struct hv_job job = {
        .kind = HV_WAKE, .ends_standby = true, .action = CODEC_COPY(w->record->standby)};
    snprintf(job.move.to, sizeof job.move.to, "%s", host);
    snprintf(job.mac, sizeof job.mac, "%s", or_empty(w->record->mac));
    if (!w->has_sent) {
        effect_notice(s, "%s; waking voter %s from standby",
                      w->leaderless_since != 0 ? "there is no quorum" : "the cluster is frozen",
                      host);
        effect_audit(s, "voter.wake", "{s:s, s:s?}", "about", host, "plan",
                     w->record->standby->permit->plan);
    }
    w->has_sent = true;
    w->job = effect_job(s, OWNER_VOTER_WAKE, &job);
    w->command_at = s->now.mono + COMMAND_TIMEOUT_MS;
}

void voter_wake_hv(struct voter_wake *w, struct step *s, const struct hv_result *result)
{
    if (w->record == NULL || result->job != w->job)
        return;
    bool has_failed = result->err.code != ERR_OK && result->err.code != ERR_EXISTS;
    if (has_failed && strcmp(result->err.msg, w->result.msg) != 0)
        effect_notice(s, "cannot wake voter %s: %s", w->record->host, result->err.msg);
    w->job = 0;
    w->result = result->err;
    w->failed_at = has_failed ? s->now.mono : 0;
    w->has_worked = w->has_worked || result->err.code == ERR_OK;
    w->command_at = s->now.mono + (w->has_worked ? REPEAT_MS : RETRY_MS);
}

static void tend_record(struct voter_wake *w, struct step *s, const char *leader)
{
    const char *host = w->record->host;
    w->look_at = s->now.mono + LOOK_EVERY_MS;
    if (!step_votes(s->conf, s->conf->host) || !step_votes(s->conf, host)) {
        discard(w, s);
        return;
    }
    if (has_returned(w, s)) {
        discard(w, s);
        return;
    }
    follow_orders(w, s);
    verify(w, s);

    if (!is_wake_due(w, s, leader) || s->now.mono < w->command_at)
        return;
    if (!w->is_verified || w->record->obstacle != NULL)
        return;
    if (!reports_are_recent(view_find(w->view, host), s))
        send_command(w, s);
}

bool voter_wake_tick(struct voter_wake *w, struct step *s, const char *leader)
{
    _cleanup_(freep) char *before = copy_or_null(voter_wake_get_sleeper(w));
    /* Without a leader, the state may be an old image, in which a past standby looks live. */
    if (leader[0] != '\0' && step_votes(s->conf, s->conf->host))
        follow_standbys(w, s);
    if (w->record != NULL && s->now.mono >= w->look_at)
        tend_record(w, s, leader);
    return !texts_equal(before, voter_wake_get_sleeper(w));
}

msec voter_wake_deadline(const struct voter_wake *w)
{
    return w->record != NULL ? w->look_at : INT64_MAX;
}

/* ---- queries ---- */

const char *voter_wake_get_sleeper(const struct voter_wake *w)
{
    return w->record != NULL && w->is_verified ? w->record->host : NULL;
}

char *voter_wake_describe(const struct voter_wake *w, const struct step *s)
{
    if (w == NULL || w->record == NULL)
        return NULL;
    const char *host = w->record->host, *obstacle = w->record->obstacle;
    if (reports_are_recent(view_find(w->view, host), s))
        return NULL;
    if (is_shutting_down(w, s))
        obstacle = "the cluster is shut down";
    if (!w->is_verified)
        obstacle = w->problem.msg;
    if (obstacle != NULL)
        return xasprintf("voter %s is in standby, and is not woken because %s; power it on", host,
                         obstacle);
    if (!w->has_worked && w->result.code != ERR_OK && w->result.code != ERR_EXISTS)
        return xasprintf(
            "waking voter %s from standby has failed, and is repeated; power it on: %s", host,
            w->result.msg);
    return xasprintf("waiting for voter %s to wake from standby and boot; VMs keep running, but "
                     "nothing is fenced, started or moved until then",
                     host);
}
