/* leader/roll.c - the roll, step by step (state/roll.c has the stages). Hosts are asked every
 * second how far they are, and know that by themselves: a new planner just goes on asking. Drains
 * are made by the drains' policy, and approved by the roll as a standing order. */
#include <stdio.h>

#include "agent/core/fleet/reports.h"
#include "agent/core/leader/leader_priv.h"
#include "agent/core/leader/leader_progress.h"
#include "agent/core/model/snapshot.h"
#include "agent/core/planning/departure.h"
#include "agent/core/planning/needed.h"
#include "agent/core/planning/voter_safety.h"
#include "agent/core/planning/voter_seats.h"
#include "agent/core/progress/drains.h"
#include "planner/core/round.h"
#include "proto/base/shell.h"
#include "proto/json_read.h"

#define LOOK_MS 1000
#define WAVE_AGAIN_MS 5000 /* between two searches that find no host to be next */
/* No host can be next for so long: longer than a VM rests after one failed move. */
#define STUCK_MS 90000
#define HEARD_MS 5000 /* an answer is of the present for so long */
#define ANSWER(name) SKEIN__ROLL_ANSWER__ANSWER_##name

struct rolling {
    struct leader *d;
    struct step *s;
    const struct view *view;
    const struct state *state;
    const Skein__Roll *roll;
    const struct roll_terms *terms;
    struct err held; /* why nothing new begins; ERR_OK: it may */
};

void leader_roll_clear(struct leader *d)
{
    free(d->roll.hosts);
    d->roll = (struct leader_roll){0};
}

/* What is known of a host's present stage; a new stage, or a new try, begins with nothing. */
static struct roll_watch *watch_of(const struct rolling *v, size_t i)
{
    struct leader_roll *r = &v->d->roll;
    if (strcmp(r->id, v->roll->id) != 0) {
        leader_roll_clear(v->d);
        snprintf(r->id, sizeof r->id, "%s", v->roll->id);
        r->hosts = xcalloc(v->roll->n_hosts, sizeof *r->hosts);
    }
    if (r->hosts[i].since_ms != v->roll->hosts[i]->since_ms)
        r->hosts[i] =
            (struct roll_watch){.since_ms = v->roll->hosts[i]->since_ms, .began = v->s->now.mono};
    return &r->hosts[i];
}

static void propose(const struct rolling *v, Skein__RollStep *step, const char *reason)
{
    char key[LEADER_KEY_SIZE];
    _cleanup_(freep) char *text = term_clean_text(reason);
    snprintf(key, sizeof key, "roll %.140s", step->n_hosts > 0 ? step->hosts[0] : "");
    if (term_is_busy(v->d->term, key))
        return;
    step->roll = v->roll->id;
    step->reason = text;
    term_propose(v->d->term, v->s, key, LEADER_ENTRY(ROLL, roll, step));
}

static void advance(const struct rolling *v, Skein__RollHost *h, Skein__RollStage to,
                    const char *reason)
{
    Skein__RollStep step = SKEIN__ROLL_STEP__INIT;
    step.hosts = &h->host;
    step.n_hosts = 1;
    CODEC_SET(&step, stage, to);
    propose(v, &step, reason);
}

/* h NULL: no host is to blame. repeats: its program has ended, and would have to run again. */
static void stop(const struct rolling *v, Skein__RollHost *h, bool repeats, const char *what,
                 const char *detail)
{
    Skein__RollStep step = SKEIN__ROLL_STEP__INIT;
    _cleanup_(freep) char *reason =
        xasprintf("%s%s%s%s%s", h != NULL ? h->host : "", h != NULL ? " " : "", what,
                  detail[0] != '\0' ? ": " : "", detail);
    step.hosts = h != NULL ? &h->host : NULL;
    step.n_hosts = h != NULL;
    step.has_repeats = step.repeats = repeats;
    propose(v, &step, reason);
}

/* ---- one host ---- */

static void ask(const struct rolling *v, const Skein__RollHost *h)
{
    Skein__RollAsk question = SKEIN__ROLL_ASK__INIT;
    Skein__Frame frame = SKEIN__FRAME__INIT;
    Skein__Vote vote = *v->roll->vote;
    vote.has_command = 0; /* the host reads what is signed */
    question.roll = &vote;
    question.again = h->again;
    CODEC_SET(&question, works, h->stage == ROLL_STAGE(WORKS));
    CODEC_SET(&question, since_ms, h->since_ms);
    frame.kind_case = SKEIN__FRAME__KIND_ROLL_ASK;
    frame.roll_ask = &question;
    effect_send(v->s, h->host, &frame);
}

/* Returns true if the host became healthy within the timeout, and has stayed so since then. */
static bool is_settling(const struct rolling *v, const struct roll_watch *w)
{
    msec now = v->s->now.mono;
    return w->answer == ANSWER(YES) && now - w->heard < HEARD_MS &&
           w->well_since - w->began < v->terms->timeout &&
           now - w->well_since < v->terms->settle + HEARD_MS;
}

/* Has it failed, or taken too long? Then the roll is stopped. */
static bool gives_up(const struct rolling *v, Skein__RollHost *h, const struct roll_watch *w)
{
    msec now = v->s->now.mono;
    bool works = h->stage == ROLL_STAGE(WORKS);
    char text[64];
    snprintf(text, sizeof text, "unreachable for %lld s",
             (long long)(now - MAX(w->heard, w->began)) / 1000);
    /* One that refuses in its turn may have booted with a clock that is not set yet. */
    if (w->answer == ANSWER(FAILED) || (w->answer == ANSWER(REFUSED) && !works))
        stop(v, h, w->answer == ANSWER(FAILED),
             w->answer == ANSWER(FAILED) ? "failed" : "refuses the roll", w->message);
    else if (now - MAX(w->heard, w->began) >= v->terms->away)
        stop(v, h, false, works ? "did not come back" : "does not answer", text);
    else if (now - w->began >= v->terms->timeout && !is_settling(v, w))
        stop(v, h, false,
             works ? "did not become healthy in time"
                   : "did not report whether it needs the update",
             w->message);
    else
        return false;
    return true;
}

static void tend_asked(const struct rolling *v, Skein__RollHost *h, struct roll_watch *w)
{
    if (v->held.code != ERR_OK)
        w->began = v->s->now.mono;
    else if (w->answer == ANSWER(YES))
        advance(v, h, ROLL_STAGE(WAITS), "");
    else if (w->answer == ANSWER(NOTHING))
        advance(v, h, ROLL_STAGE(SKIPPED), w->message);
    else if (!gives_up(v, h, w))
        ask(v, h);
}

static bool is_there(const struct rolling *v, const struct view_host *host)
{
    return view_reachable(host) && reports_are_current(host, v->s);
}

/* Says why the host is not there. */
static void describe_absence(const struct rolling *v, const char *name, char *ret, size_t size)
{
    const struct progress_context c = leader_get_progress_context(v->d, v->s, v->view, v->state);
    enum host_condition condition = progress_judge_host(&c, name);
    if (condition == CONDITION_CURRENT) /* the mesh suspects it, which it may yet refute */
        snprintf(ret, size, "the connection to the host is being checked");
    else
        snprintf(ret, size, "the host %s", reports_describe(condition));
}

/* Returns a running plan that has yet to take a VM from this host or to it, or NULL. */
static const struct plan *find_running_plan(const struct rolling *v, const char *host)
{
    for (struct running_cursor at = {0}; state_next_running_item(v->state, &at);) {
        const struct plan_move *m = at.item->move;
        if (!plan_action_ended(plan_item_state(at.item)) &&
            (text_is(m->from, host) || text_is(m->to, host)))
            return at.plan;
    }
    return NULL;
}

/* For a drained host. Leaves the message empty if the host may go down now. */
static void check_duties(const struct rolling *v, const struct departures *departures,
                         const char *name, struct roll_watch *w)
{
    struct err duty;
    int rc = departure_check(departures, name, DEPARTURE_UPDATE, &duty);
    if (rc == -ERR_STALE) {
        snprintf(w->message, sizeof w->message, "checking that the other voters are up");
        return;
    }
    if (rc == 0)
        rc = departure_check_manager(view_find(v->view, name), &duty);
    w->must_stay_up = rc < 0;
    if (rc < 0)
        snprintf(w->message, sizeof w->message, "%s", duty.msg);
    else if (voter_seats_update_needs_handover(v->s, v->state, name) &&
             voter_seats_has_successor(departures, name))
        snprintf(w->message, sizeof w->message, "another host is taking over its vote");
}

/* Returns true and says why, if the host's program cannot begin yet. */
static bool is_occupied(const struct rolling *v, const char *name, struct roll_watch *w)
{
    char *ret = w->message;
    const size_t size = sizeof w->message;
    const struct probe_round answers =
        probes_continue_round(&v->d->term->probes, v->s, &w->probed_since);
    const struct progress_context c = leader_get_progress_context(v->d, v->s, v->view, v->state);
    _cleanup_(departures_done) struct departures departures =
        departures_open(v->s, v->view, v->state);
    struct progress drain;
    departures.answers = &answers;
    progress_of_drain(&c, name, &drain);
    ret[0] = '\0';
    w->must_stay_up = false;
    if (!is_there(v, view_find(v->view, name)))
        describe_absence(v, name, ret, size);
    else if (drain.code != PROGRESS_DONE) /* the program may reboot the host, so no VM may stay */
        snprintf(ret, size, "%.*s", (int)size - 1, drain.message);
    else
        check_duties(v, &departures, name, w);
    return ret[0] != '\0';
}

/* Returns true if a running plan that involves the host is at work, or if a VM has left the host
 * within the timeout. Plans that only fail do not keep the update waiting. */
static bool drain_advances(const struct rolling *v, const char *host)
{
    const struct plan *running = find_running_plan(v, host);
    FOR_EACH_PLAN_NEWEST_FIRST (p, v->state) {
        for (const struct plan_item *i = p->items; i < p->items + p->body->n_moves; i++) {
            bool is_recent =
                i->report != NULL &&
                sat_sub(v->s->now.wall, (msec)i->report->ended_at_ms) < v->terms->timeout;
            if (p == running && (plan_item_live(i) || is_recent))
                return true;
            if (is_recent && plan_item_state(i) == SKEIN__ACTION_STATE__ACTION_SUCCEEDED &&
                strcmp(i->move->from, host) == 0)
                return true;
        }
    }
    return false;
}

static void tend_draining(const struct rolling *v, Skein__RollHost *h, struct roll_watch *w)
{
    msec now = v->s->now.mono;
    if (is_there(v, view_find(v->view, h->host)))
        w->heard = now;
    if (v->held.code != ERR_OK)
        advance(v, h, ROLL_STAGE(WAITS), "");
    else if (!is_occupied(v, h->host, w))
        advance(v, h, ROLL_STAGE(WORKS), "");
    else if ((now - w->began >= v->terms->timeout && !drain_advances(v, h->host)) ||
             now - MAX(w->heard, w->began) >= v->terms->away)
        stop(v, h, false, "could not be drained before the timeout (see skein drain --dry-run)",
             w->message);
}

static void tend_working(const struct rolling *v, Skein__RollHost *h, struct roll_watch *w)
{
    if (w->answer == ANSWER(YES) && w->heard - w->well_since >= v->terms->settle &&
        v->s->now.mono - w->heard < HEARD_MS && is_there(v, view_find(v->view, h->host)))
        advance(v, h, ROLL_STAGE(DONE), "");
    else if (!gives_up(v, h, w))
        ask(v, h);
}

/* Is it as the roll left it? Who drains or restores a host takes it out of the roll's hands. */
static bool is_ours(const struct rolling *v, Skein__RollHost *h)
{
    const struct admin *admin = state_admin(v->state);
    const Skein__HostAdmin *r = admin_host(admin, h->host);
    bool taken = h->stage >= ROLL_STAGE(DRAINS);
    if (taken ? admin_is_taken(admin, h->host, v->roll->id)
              : !admin_drains(admin, h->host) || admin_is_taken(admin, h->host, ADMIN_SHUTDOWN))
        return true;
    _cleanup_(freep) char *now =
        xasprintf("it is %s%s%s", admin_state_name(admin_host_state(admin, h->host)),
                  r != NULL ? " by " : "", r != NULL ? r->vote->person : "");
    if (taken)
        stop(v, h, false,
             "was cordoned, drained or restored by a user during its update, so it can only be "
             "skipped",
             now);
    else
        advance(v, h, ROLL_STAGE(LEFT), now);
    return false;
}

/* One that is gone before its turn is a reason for care, too. False: it is away. */
static bool tend_waiting(const struct rolling *v, Skein__RollHost *h, struct roll_watch *w)
{
    bool there = is_there(v, view_find(v->view, h->host));
    w->message[0] = '\0';
    if (!there)
        describe_absence(v, h->host, w->message, sizeof w->message);
    if (there || v->held.code != ERR_OK)
        w->began = v->s->now.mono;
    else if (v->s->now.mono - w->began >= v->terms->away)
        stop(v, h, false, "became unreachable before its update", w->message);
    return there;
}

/* Waits for the drain policy to wake the host (planning/needed.h). Always returns false. */
static bool tend_sleeping(const struct rolling *v, Skein__RollHost *h, struct roll_watch *w)
{
    bool is_hot = voter_safety_is_in_hot_air(view_find(v->view, h->host));
    snprintf(w->message, sizeof w->message, "the host is in standby, and %s",
             is_hot ? "stays off until its room has cooled" : "is being woken");
    if (v->held.code != ERR_OK || is_hot)
        w->began = v->s->now.mono;
    else if (v->s->now.mono - w->began >= v->terms->away)
        stop(v, h, false, "did not wake from standby; try", SHELL("skein host wake %s", h->host));
    return false;
}

/* ---- who is next ---- */

/* The first of what is in the way is told; in the end it stops the roll. */
static void be_stuck(const struct rolling *v, const json_t *blocked, const char *failure,
                     msec limit)
{
    struct leader_roll *r = &v->d->roll;
    const char *host = "", *code = "", *vm = text_at(blocked, "vm");
    const char *message = blocked != NULL ? text_at(blocked, "message") : failure;
    json_unpack(json_unconst(blocked), "{s:s, s:s}", "host", &host, "code", &code);
    _cleanup_(freep) char *why = xasprintf("%s%s%s%s: %s", vm != NULL ? "VM " : "", or_empty(vm),
                                           vm != NULL ? ": " : "", code, or_empty(message));
    if (text_is(code, "HOST_STATE") && planning_host_is_in_standby(v->s, v->view, v->state, host))
        snprintf(r->waits, sizeof r->waits, "%.64s has to wake first", host);
    else
        snprintf(r->waits, sizeof r->waits, "%.64s cannot be emptied: %.300s", host, why);
    r->wave_at = v->s->now.mono + WAVE_AGAIN_MS;
    if (r->stuck_since == 0)
        r->stuck_since = v->s->now.mono;
    if (v->s->now.mono - r->stuck_since >= MIN(v->terms->timeout, limit))
        stop(v, roll_host(v->roll, host), false, "cannot be emptied", why);
}

static void add_fallbacks(json_t *request, const struct fallbacks *f)
{
    json_t *list = json_array();
    for (size_t i = 0; i < f->n; i++)
        json_array_append_new(
            list, json_pack("{s:s, s:s}", "uuid", f->vms[i].uuid, "fallback", f->vms[i].what));
    json_object_update_new(request, json_pack("{s:s, s:o}", "fallback", f->all, "fallbacks", list));
}

/* Returns a BACKUP entry of `blocked` for a host whose drain only backups block, or NULL. */
static const json_t *find_backup(const json_t *blocked)
{
    _cleanup_json_ json_t *hindered = json_object();
    JSON_EACH (one, blocked)
        if (strcmp(text_of(one, "code"), "BACKUP") != 0)
            json_object_set_new(hindered, text_of(one, "host"), json_true());
    JSON_EACH (one, blocked)
        if (json_object_get(hindered, text_of(one, "host")) == NULL)
            return one;
    return NULL;
}

static int check_may_go_down(const struct departures *departures, const char *host, struct err *err)
{
    if (departure_check(departures, host, DEPARTURE_UPDATE, err) < 0)
        return -(int)err->code;
    return departure_check_load(departures, host, DEPARTURE_UPDATE, err);
}

static void begin_wave(const struct rolling *v, const json_t *wave, const char *failure)
{
    const json_t *hosts = json_object_get(wave, "hosts");
    Skein__RollStep step = SKEIN__ROLL_STEP__INIT;
    char *names[ROLL_HOSTS_MAX];
    _cleanup_(departures_done) struct departures departures =
        departures_open(v->s, v->view, v->state);
    const char *needed = NULL;
    struct err duty = {0};
    /* The worker is not trusted, so accept only hosts that are still waiting for the update. */
    for (size_t i = 0; i < v->roll->n_hosts && step.n_hosts < v->terms->parallel; i++) {
        char *host = v->roll->hosts[i]->host;
        if (v->roll->hosts[i]->stage != ROLL_STAGE(WAITS) || !json_list_contains(hosts, host))
            continue;
        if (check_may_go_down(&departures, host, &duty) < 0) {
            needed = host;
            continue;
        }
        names[step.n_hosts++] = host;
        departures_add(&departures, host);
    }
    struct leader_roll *r = &v->d->roll;
    bool was_second_choice = r->seeks_other_host;
    r->seeks_other_host = false;
    /* The first choice decides why the update waits, and for how long. */
    if (step.n_hosts == 0 && was_second_choice) {
        r->wave_at = v->s->now.mono + WAVE_AGAIN_MS;
        return;
    }
    if (step.n_hosts == 0 && needed != NULL) {
        r->seeks_other_host = true;
        _cleanup_json_ json_t *blocked = json_pack("{s:s, s:s, s:s}", "host", needed, "code",
                                                   err_name(duty.code), "message", duty.msg);
        be_stuck(v, blocked, failure, duty.code == ERR_UNAVAILABLE ? v->terms->timeout : STUCK_MS);
        return;
    }
    if (step.n_hosts == 0) {
        const json_t *blocked = json_object_get(wave, "blocked"), *backup = find_backup(blocked);
        if (backup != NULL) /* a backup ends by itself, so wait for the update's full timeout */
            be_stuck(v, backup, failure, v->terms->timeout);
        else
            be_stuck(v, json_array_get(blocked, 0), failure, STUCK_MS);
        return;
    }
    step.hosts = names;
    CODEC_SET(&step, stage, ROLL_STAGE(DRAINS));
    propose(v, &step, "");
}

static void take_wave(void *owner, const struct job_reply *reply)
{
    struct leader *d = owner;
    const struct state *state = reply->state;
    struct rolling v = {
        d, reply->s, reply->view, state, state_roll(state), state_roll_terms(state), {0}};
    if (reply->token != d->roll.token)
        return;
    d->roll.token = 0;
    if (roll_is_over(v.roll) || strcmp(d->roll.id, v.roll->id) != 0 ||
        state_roll_goes(state, v.s->now.wall, &v.held) < 0)
        return;
    _cleanup_json_ json_t *wave = job_reply_parse_outcome(reply);
    begin_wave(&v, wave, reply->err->msg);
    d->roll.look_at = v.s->now.mono + LOOK_MS; /* wait for the voters to apply the step */
}

/* The planner does not know the hosts' duties, and would choose the same host again. */
static json_t *list_hosts_without_duty(const struct rolling *v)
{
    _cleanup_(departures_done) struct departures departures =
        departures_open(v->s, v->view, v->state);
    json_t *names = json_array();
    for (size_t i = 0; i < v->roll->n_hosts; i++) {
        const Skein__RollHost *h = v->roll->hosts[i];
        struct err duty;
        if (h->stage == ROLL_STAGE(WAITS) && check_may_go_down(&departures, h->host, &duty) == 0)
            json_array_append_new(names, json_string(h->host));
    }
    return names;
}

/* Asks the worker to choose the next hosts to update. */
static void ask_for_wave(const struct rolling *v)
{
    struct leader_roll *r = &v->d->roll;
    struct evaluation *e;
    struct err err;
    if (r->token != 0)
        return;
    _cleanup_json_ json_t *others = r->seeks_other_host ? list_hosts_without_duty(v) : NULL;
    r->seeks_other_host = json_array_size(others) > 0;
    json_t *waiting =
        r->seeks_other_host ? json_incref(others) : planning_list_hosts_awaiting_update(v->roll);
    _cleanup_json_ json_t *request =
        json_pack("{s:s, s:o, s:I, s:I}", "kind", "roll", "waiting", waiting, "parallel",
                  (json_int_t)v->terms->parallel, "n_plus", (json_int_t)v->terms->n_plus);
    add_fallbacks(request, &v->terms->fallbacks);
    if (planning_build_job(v->d->planning, v->s, v->view, v->state, request, &e, &err) < 0) {
        be_stuck(v, NULL, err.msg, STUCK_MS);
        return;
    }
    r->token = jobs_ask_worker(&v->d->term->jobs, v->s, e, LEADER_EVALUATION_MS,
                               (struct job_recipient){take_wave, v->d});
}

/* A host that was done and is gone again is as bad as one that did not come back. */
static bool tend_done(const struct rolling *v, const Skein__RollHost *h, struct roll_watch *w)
{
    const struct view_host *host = view_find(v->view, h->host);
    bool fine = is_there(v, host) || admin_drains(state_admin(v->state), h->host) ||
                (host != NULL && reports_judge(host, v->state, v->s) == CONDITION_ASLEEP);
    _cleanup_(freep) char *what =
        xasprintf("%s became unreachable after its update (to continue without it: %s)", h->host,
                  SHELL("skein host maintenance --force %s", h->host));
    if (fine || v->held.code != ERR_OK)
        w->began = v->s->now.mono;
    else if (v->s->now.mono - w->began >= v->terms->away)
        stop(v, NULL, false, what, "");
    return fine;
}

static bool is_witness(const struct rolling *v, const char *name)
{
    const struct view_host *host = view_find(v->view, name);
    return host != NULL && host->summary != NULL && host->summary->witness;
}

/* False: the next wave has to wait for this host. */
static bool tend_host(const struct rolling *v, size_t i)
{
    Skein__RollHost *h = v->roll->hosts[i];
    struct roll_watch *w = watch_of(v, i);
    if (h->stage >= ROLL_STAGE(DONE))
        return h->stage != ROLL_STAGE(DONE) || tend_done(v, h, w);
    if (h->failed || !is_ours(v, h))
        return false;
    /* The planner does not know a witness, so its turn would never come. */
    if (h->stage <= ROLL_STAGE(WAITS) && is_witness(v, h->host)) {
        advance(v, h, ROLL_STAGE(LEFT), "it is a witness; update it separately");
        return false;
    }
    if (h->stage <= ROLL_STAGE(WAITS) &&
        planning_host_is_in_standby(v->s, v->view, v->state, h->host))
        return tend_sleeping(v, h, w);
    if (h->stage == ROLL_STAGE(WAITS))
        return tend_waiting(v, h, w);
    if (h->stage == ROLL_STAGE(ASKED))
        tend_asked(v, h, w);
    else if (h->stage == ROLL_STAGE(DRAINS))
        tend_draining(v, h, w);
    else
        tend_working(v, h, w);
    return false;
}

void leader_roll(struct leader *d, struct step *s, const struct view *view,
                 const struct state *state)
{
    struct rolling v = {d, s, view, state, state_roll(state), state_roll_terms(state), {0}};
    bool ready = true;
    if (roll_is_over(v.roll) || s->now.mono < d->roll.look_at)
        return;
    if (state_roll_goes(state, s->now.wall, &v.held) == -ERR_EXPIRED)
        stop(&v, NULL, false, "the rolling update's signature has expired", "");
    for (size_t i = 0; i < v.roll->n_hosts; i++)
        ready = tend_host(&v, i) && ready;
    d->roll.look_at = s->now.mono + LOOK_MS;
    if (!ready || v.held.code != ERR_OK) {
        d->roll.stuck_since = 0;
        d->roll.token = 0; /* ignore the pending result, which is outdated */
        snprintf(d->roll.waits, sizeof d->roll.waits, "%.300s",
                 v.held.code == ERR_UNAVAILABLE ? v.held.msg : "");
    } else if (s->now.mono >= d->roll.wave_at && term_knows_fleet(d->term, s, view)) {
        ask_for_wave(&v);
    }
}

/* ---- what hosts say ---- */

static struct roll_watch *find_watch(const struct leader *d, const Skein__Roll *roll,
                                     const char *host)
{
    for (size_t i = 0; roll != NULL && strcmp(d->roll.id, roll->id) == 0 && i < roll->n_hosts; i++)
        if (strcmp(roll->hosts[i]->host, host) == 0 &&
            d->roll.hosts[i].since_ms == roll->hosts[i]->since_ms)
            return &d->roll.hosts[i];
    return NULL;
}

void leader_roll_said(struct leader *d, struct step *s, const struct state *state, const char *host,
                      const Skein__RollSaid *said)
{
    struct roll_watch *w = find_watch(d, state_roll(state), host);
    if (w == NULL || said->since_ms != w->since_ms)
        return;
    if (w->answer != ANSWER(YES) || s->now.mono - w->heard >= HEARD_MS)
        w->well_since = s->now.mono;
    w->heard = s->now.mono;
    w->answer = said->answer;
    snprintf(w->message, sizeof w->message, "%s", or_empty(said->message));
}

bool leader_roll_host_must_stay_up(const struct leader *d, const struct state *state,
                                   const char *host)
{
    const struct roll_watch *w = find_watch(d, state_roll(state), host);
    return w != NULL && w->must_stay_up;
}

const char *leader_roll_news(const struct leader *d, const struct step *s,
                             const struct state *state, const char *host)
{
    if (host == NULL)
        return roll_is_over(state_roll(state)) || strcmp(d->roll.id, state_roll(state)->id) != 0
                   ? ""
                   : d->roll.waits;
    const struct roll_watch *w = find_watch(d, state_roll(state), host);
    if (w == NULL)
        return "";
    bool away = roll_host(state_roll(state), host)->stage == ROLL_STAGE(WORKS) &&
                s->now.mono - MAX(w->heard, w->began) >= HEARD_MS;
    return away ? "it is away" : w->message;
}
