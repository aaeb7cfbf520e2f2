/* driving/drive.c - a running plan's actions under their permits: starts, and what became of them.
 * Those that wait are driving/permit.c's. The source's word decides; where the source is silent or
 * has forgotten, both sides are looked at, and only what they agree on for a while is reported. */
#include <stdio.h>

#include "agent/core/arbiter/shutdowns.h"
#include "agent/core/driving/drive_pass.h"
#include "agent/core/driving/driver.h"
#include "agent/core/driving/evidence.h"
#include "agent/core/driving/facts.h"
#include "agent/core/driving/wake_proof.h"
#include "agent/core/model/fleet_writes.h"
#include "agent/core/orders/freeze.h"
#include "agent/core/permits/verify.h"
#include "agent/core/planning/needed.h"
#include "agent/core/planning/power_log.h"
#include "agent/core/state/hosts.h"

#define PENDING SKEIN__ACTION_STATE__ACTION_PENDING
#define PERMITTED SKEIN__ACTION_STATE__ACTION_PERMITTED
#define SUCCEEDED SKEIN__ACTION_STATE__ACTION_SUCCEEDED
#define FAILED SKEIN__ACTION_STATE__ACTION_FAILED
#define CANCELLED SKEIN__ACTION_STATE__ACTION_CANCELLED
#define UNKNOWN SKEIN__ACTION_STATE__ACTION_UNKNOWN
#define NEEDS_OPERATOR SKEIN__ACTION_STATE__ACTION_NEEDS_OPERATOR
#define UNDECIDED LEADER_UNDECIDED

#define RESTART_RESEND_MS 500
#define CANCELLATION_MS 90000 /* longer than a source needs to abort a migration */

/* ---- reports ---- */

bool driver_action_busy(const struct drive *v)
{
    char key[LEADER_KEY_SIZE];
    term_action_key(key, v->p->body->id, v->i->move->id);
    return term_is_busy(v->driver->term, key);
}

/* Proposes a report as it came; the caller has seen that it is not busy. */
struct proposal *driver_propose_report(struct driver *driver, struct step *s,
                                       const Skein__ActionReport *report)
{
    char key[LEADER_KEY_SIZE];
    term_action_key(key, report->plan, report->action);
    return term_propose(driver->term, s, key,
                        LEADER_ENTRY(REPORT, report, (Skein__ActionReport *)report));
}

static bool is_failed_standby_awaiting_retry(const struct drive *v)
{
    return v->i->move->type == PLAN_STANDBY && v->p->state == SKEIN__PLAN_STATE__PLAN_ONGOING &&
           plan_item_returned(v->i) && text_is(v->i->report->reporter, v->i->move->to);
}

void driver_keep_last_failure(const struct drive *v)
{
    const Skein__ActionReport *r = v->i->report;
    enum err_code code = r->code != NULL ? err_from_name(r->code) : ERR_OK;
    driver_found_cause(v, FAILED, code != ERR_OK ? code : ERR_UNKNOWN, cause_received(r->cause),
                       or_empty(r->message), or_empty(r->evidence));
}

/* The planner's own finding. */
void driver_found(const struct drive *v, Skein__ActionState state, enum err_code code,
                  const char *message, const char *evidence)
{
    driver_found_cause(v, state, code, "", message, evidence);
}

void driver_found_cause(const struct drive *v, Skein__ActionState state, enum err_code code,
                        const char *cause, const char *message, const char *evidence)
{
    if (driver_action_busy(v))
        return;
    /* If the retry is no longer wanted, the health must still report the failure. */
    if (state == SKEIN__ACTION_STATE__ACTION_CANCELLED && is_failed_standby_awaiting_retry(v)) {
        driver_keep_last_failure(v);
        return;
    }
    Skein__ActionReport r = SKEIN__ACTION_REPORT__INIT;
    r.plan = v->p->body->id;
    r.action = v->i->move->id;
    CODEC_SET(&r, state, state);
    r.code = (char *)(code == ERR_OK ? "" : err_name(code));
    _cleanup_(freep) char *text = term_clean_text(message);
    r.message = text;
    r.cause = (char *)cause;
    r.reporter = (char *)v->driver->term->conf->host;
    r.evidence = (char *)evidence;
    if (v->i->permit != NULL)
        r.permit = v->i->permit->id;
    if (plan_item_state(v->i) == NEEDS_OPERATOR) { /* what is put right is no new failure */
        CODEC_SET(&r, ended_at_ms, v->i->report->ended_at_ms);
    }
    wake_proof_judge_report(v->p, v->i, &r);
    Skein__WriteCharge charge;
    fleet_charge_report(&r, v->p->body, v->i->move, view_vm(v->view, v->i->move->uuid, NULL), v->s,
                        &charge);
    driver_propose_report(v->driver, v->s, &r);
}

/* ---- actions under a permit ---- */

/* Returns true if the action is an HA restart, which is timed with the monotonic clock. */
static bool is_restart(const struct drive *v)
{
    return v->i->move->definition_digest != NULL;
}

/* A host gets a large plan with its first request, and again only if it asks for it. */
static void add_body_if_needed(const struct drive *v, Skein__StartAction *question)
{
    json_t *sent_to = driver_find_plan_runs(v->driver, v->p->body->id)->sent_to;
    const char *host = driver_actor(v->i);
    if (!v->run->needs_body && json_object_get(sent_to, host) != NULL &&
        verify_can_omit_body(v->view, host, &v->p->put->body))
        return;
    CODEC_SET(question, body, v->p->put->body);
    json_object_set_new(sent_to, host, json_true());
    v->run->needs_body = false;
}

/* Start while that is allowed, else ask. Both name the permit, so that the source knows of what. */
static void ask_source(const struct drive *v)
{
    struct run *r = v->run;
    if (v->s->now.mono < r->next_ask)
        return;
    bool is_urgent = is_restart(v) && plan_item_state(v->i) == PERMITTED;
    r->next_ask = v->s->now.mono + (is_urgent ? RESTART_RESEND_MS : LEADER_RESEND_MS);
    bool start = plan_item_state(v->i) == PERMITTED && !r->stop &&
                 !evidence_permit_has_expired(v) &&
                 (is_restart(v) || v->s->now.wall < (msec)v->i->permit->expires_at_ms) &&
                 v->p->state == SKEIN__PLAN_STATE__PLAN_ONGOING;
    Skein__StartAction question = SKEIN__START_ACTION__INIT;
    Skein__Request request = SKEIN__REQUEST__INIT;
    _cleanup_(freep) ProtobufCBinaryData *envelopes = plan_envelopes(v->p);
    add_body_if_needed(v, &question);
    question.n_approvals = v->p->n_votes;
    question.approvals = envelopes;
    question.permit = v->i->permit;
    if (v->i->move->type == PLAN_WAKE) {
        bool is_frozen = admin_find_freeze_blocking_plan(state_admin(v->state), v->p->body,
                                                         v->s->now.wall) != NULL;
        question.target = (Skein__HostCapability *)(uintptr_t)driver_sleeper(v);
        CODEC_SET(&question, withholds_wake, r->stop || is_frozen);
    }
    if (shutdown_must_give_way(&v->pass->arbiter, v->p, v->i))
        CODEC_SET(&question, gives_way, 1);
    const Skein__VmRecord *record = ha_vm(state_ha(v->state), v->i->move->uuid);
    if (start && is_restart(v) && record != NULL) {
        question.definition = record->definition;
        CODEC_SET(&question, fingerprint, record->fingerprint);
    }
    if (start) {
        request.kind_case = SKEIN__REQUEST__KIND_START;
        request.start = &question;
    } else {
        request.kind_case = SKEIN__REQUEST__KIND_QUERY;
        request.query = &question;
    }
    r->asked[r->n_asked++ % LEADER_ASKED] =
        (struct asked){.token = effect_request(v->s, OWNER_LEADER, driver_actor(v->i), &request),
                       .final = !start && evidence_permit_has_expired(v)};
}

static uint64_t look_at(const struct drive *v, const char *host)
{
    Skein__LookVm look = SKEIN__LOOK_VM__INIT;
    Skein__Request request = SKEIN__REQUEST__INIT;
    look.uuid = v->i->move->uuid;
    look.plan = v->p->body->id;
    look.action = v->i->move->id;
    request.kind_case = SKEIN__REQUEST__KIND_LOOK;
    request.look = &look;
    return effect_request(v->s, OWNER_LEADER, host, &request);
}

/* Is nothing of it ever defined on disk? Then its arrival shows in its running alone. Only its
 * source can tell: at the destination it may be that its definition has not arrived. */
static void note_transient(const struct drive *v)
{
    const struct view_host *host;
    const Skein__VmDetail *vm = view_vm(v->view, v->i->move->uuid, &host);
    if (vm != NULL && strcmp(host->name, v->i->move->from) == 0 && vm->has_persistent)
        v->run->transient = !vm->persistent;
}

/* Returns the result that the hosts show at the moment, or UNDECIDED. */
static int agreement(const struct drive *v)
{
    const struct outcome *outcome = evidence_decide(v, OUTCOME_WATCHED);
    return outcome->awaits != NULL ? UNDECIDED : (int)outcome->state;
}

static void keep_evidence(const struct drive *v, bool succeeded, char *ret, size_t size)
{
    const struct plan_move *m = v->i->move;
    const char *why =
        evidence_source_is_silent(v) ? "source silent" : "the source has no record of the action";
    const int lasted = LEADER_PROOF_MS / 1000;
    if (plan_move_is_power(m))
        snprintf(ret, size, "%s; %s was in the expected power state for %d s", why, m->to, lasted);
    else if (plan_move_is_in_place(m))
        snprintf(ret, size, "%s; seen %s on %s for %d s", why,
                 succeeded == (m->type == PLAN_START) ? "running" : "shut off", m->from, lasted);
    else
        snprintf(ret, size, "%s; seen %s %s for %d s", why, succeeded ? "running on" : "only on",
                 succeeded ? m->to : m->from, lasted);
}

static void conclude(const struct drive *v)
{
    struct run *r = v->run;
    int agreed = agreement(v);
    if (agreed != r->agreed) {
        r->agreed = agreed;
        r->agreed_since = v->s->now.mono;
    }
    const char *elsewhere = driver_runs_elsewhere(v->s, v->view, v->i->move);
    /* The reports of three quiet hosts may never all be recent for as long as the proof lasts. */
    bool is_on_neither = r->from.known && !r->from.present && r->to.known && !r->to.present;
    bool is_proven =
        v->s->now.mono - r->agreed_since >= LEADER_PROOF_MS || (elsewhere != NULL && is_on_neither);
    if (agreed == UNDECIDED || !is_proven)
        return;
    char text[2 * HV_NAME_MAX + 128];
    if (elsewhere != NULL) {
        snprintf(text, sizeof text, LEADER_MOVED_BY_HAND, elsewhere);
        driver_found(v, FAILED, ERR_CONFLICT, text, "");
        return;
    }
    keep_evidence(v, agreed == (int)SUCCEEDED, text, sizeof text);
    if (agreed == (int)SUCCEEDED)
        driver_found(v, SUCCEEDED, ERR_OK, "", text);
    else
        driver_found(v, driver_may_return(v->p, v->i) ? PENDING : FAILED, ERR_UNKNOWN,
                     "neither host shows that the action took place", text);
}

/* The source does not tell: look for ourselves. */
static void observe(const struct drive *v)
{
    struct run *r = v->run;
    bool sleeps = v->i->move->type == PLAN_STANDBY && agreement(v) == (int)SUCCEEDED;
    if (!evidence_source_is_silent(v) && !r->lost && !sleeps) {
        r->from.known = r->to.known = false;
        r->agreed = UNDECIDED;
        return;
    }
    if (plan_item_state(v->i) != UNKNOWN && !sleeps)
        driver_found(v, UNKNOWN, ERR_UNKNOWN,
                     evidence_source_is_silent(v) ? "the source is not responding"
                                                  : "the source has no record of the action",
                     "");
    if (v->s->now.mono >= r->next_look && !plan_move_is_power(v->i->move)) {
        r->next_look = v->s->now.mono + LEADER_RESEND_MS;
        if (!plan_move_is_in_place(v->i->move))
            r->to.token = look_at(v, v->i->move->to);
        r->from.token = look_at(v, v->i->move->from);
    }
    conclude(v);
}

/* Returns true if the action has had no result and no progress for so long that it needs an
 * operator. */
static bool overdue(const struct drive *v, msec limit)
{
    msec now = v->s->now.wall;
    const Skein__ActionReport *r = v->i->report;
    if (work_kind_of(v->p->body) == WORK_RECOVERY)
        return v->s->now.mono - v->run->permit_since >= limit;
    if (evidence_may_be_progressing(v))
        return false;
    if (v->i->move->type == PLAN_WAKE && !evidence_source_is_silent(v))
        return false; /* the host that sends the command has its own time limit */
    if (plan_item_state(v->i) == UNKNOWN &&
        now - (msec)r->ended_at_ms >= timer_timeout(&v->s->now, limit))
        return true;
    if (v->i->move->type == PLAN_COPY_STORAGE && !evidence_source_is_silent(v))
        return false;
    if (v->i->move->type == PLAN_PREPARE_COPY) /* it fails as soon as its source is silent */
        return false;
    msec allowed = MAX(v->driver->term->conf->action_timeout, 4 * v->i->move->slow_estimate_ms);
    return now - (msec)v->i->permit->issued_at_ms >= allowed + 2 * limit;
}

/* The source waits much longer for a silent host or hypervisor, and reports the outcome later. */
static bool outcome_cannot_be_awaited(const struct drive *v)
{
    const struct plan_move *m = v->i->move;
    if (plan_move_is_power(m) || m->type == PLAN_START)
        return false;
    /* A source that has asked a guest to stop reports nothing new until it sees the VM again. */
    bool is_unwatched = plan_move_stops(m) && facts_hypervisor_is_down(v, m->from) &&
                        plan_item_state(v->i) == SKEIN__ACTION_STATE__ACTION_RUNNING;
    if (plan_item_state(v->i) != UNKNOWN && !is_unwatched)
        return false;
    if (v->p->state != SKEIN__PLAN_STATE__PLAN_CANCELLING)
        return m->type == PLAN_MIGRATE && driver_outcome_holds_up_plan(v);
    /* Without the source, only a VM that is arriving or running can settle the outcome. */
    bool is_arriving = v->run->to.known && v->run->to.job;
    if (evidence_source_is_silent(v))
        return !is_arriving && agreement(v) == UNDECIDED && driver_holds_up_others(v);
    msec idle = v->s->now.mono - MAX(v->run->permit_since, v->run->progress_at);
    return idle >= CANCELLATION_MS && !is_within(v->s->now.wall, v->p->changed_at, CANCELLATION_MS);
}

/* A further permit opens a new chance: what was said under the last one is forgotten. */
static void note_permit(const struct drive *v)
{
    struct run *r = v->run;
    if (strcmp(r->permit, v->i->permit->id) == 0)
        return;
    snprintf(r->permit, sizeof r->permit, "%s", v->i->permit->id);
    r->not_started = r->lost = r->stop = r->has_arrived = r->was_incoming = false;
    r->err = (struct err){0};
    r->n_asked = 0;
    memset(r->asked, 0, sizeof r->asked);
    r->next_ask = r->permit_since = v->s->now.mono;
    r->answered = v->s->now.mono;
}

/* A new leader may know a failed host only from the inventory. */
static bool host_has_failed(const struct drive *v, const char *name)
{
    const struct view_host *host = view_find(v->view, name);
    return view_contact(host) == CONTACT_LOST || ha_is_lost(ha_host(state_ha(v->state), name));
}

/* Returns true if the host that should wake another one has failed. The next plan then uses another
 * host. A user's request gets no next plan, so its action is tried again. */
static bool waker_has_failed(const struct drive *v)
{
    if (v->i->move->type != PLAN_WAKE)
        return false;
    const char *waker = driver_actor(v->i);
    if (!host_has_failed(v, waker) && !state_host_is_removed(v->state, waker))
        return false;
    bool is_requested = work_of(v->p->body)->approval == APPROVAL_REQUEST;
    /* The command may have been sent, in which case the host's return ends the action. */
    if (is_requested && (plan_item_state(v->i) != UNKNOWN || agreement(v) == (int)SUCCEEDED))
        return false;
    _cleanup_(freep) char *why =
        xasprintf("%s became unreachable while it woke %s", waker, v->i->move->to);
    bool retries = is_requested && driver_may_return(v->p, v->i);
    driver_found_cause(v, retries ? PENDING : FAILED, ERR_UNAVAILABLE, CAUSE_HOST_AWAY, why, "");
    return true;
}

/* Ends a wake-up whose host must now stay off. A last query stops the commands at once. */
static bool wake_is_forbidden(const struct drive *v)
{
    struct err why;
    if (v->i->move->type != PLAN_WAKE ||
        state_check_power_on(v->state, v->i->move->to, v->p, &why) == 0)
        return false;
    if (!v->run->stop)
        v->run->next_ask = v->s->now.mono;
    v->run->stop = true;
    ask_source(v);
    driver_found(v, FAILED, why.code, why.msg, "");
    return true;
}

/* A policy makes no new plan while its plan runs, so that plan does not wait for a dead host. */
static bool policy_wake_is_overdue(const struct drive *v)
{
    const char *host = v->i->move->to;
    if (v->i->move->type != PLAN_WAKE || v->p->body->policy[0] == '\0' ||
        power_log_get_progress(v->s, v->state, v->p, v->i) != WAKE_OVERDUE ||
        !term_knows_fleet(v->driver->term, v->s, v->view) ||
        !planning_host_is_in_standby(v->s, v->view, v->state, host))
        return false;
    _cleanup_(freep) char *why =
        xasprintf("%s did not respond within %lld s of the wake-up command", host,
                  (long long)power_log_get_wake_timeout(v->state, host) / 1000);
    driver_found(v, FAILED, ERR_TIMEOUT, why, "");
    return true;
}

/* Returns true if an HA restart was refused or its destination is unreachable. The action is not
 * retried, because the next recovery plan restarts the VM once the VM has no holder. */
static bool restart_has_failed(const struct drive *v)
{
    const struct plan_move *m = v->i->move;
    struct err why = v->run->err;
    bool is_refused = plan_item_state(v->i) == PERMITTED &&
                      (why.code == ERR_STALE || v->run->stop || v->run->not_started);
    if (!is_restart(v))
        return false;
    if (host_has_failed(v, m->to))
        err_set(&why, ERR_UNAVAILABLE, "%s became unreachable during the start", m->to);
    else if (!v->run->lost && !is_refused)
        return false;
    else if (why.code == ERR_OK)
        err_set(&why, ERR_UNKNOWN, "%s has no record of the start", m->to);
    if (why.code == ERR_TIMEOUT)
        drive_pass_note_expired_start(v);
    driver_found_cause(v, FAILED, why.code, why.cause, why.msg, "");
    return true;
}

/* Returns true if the evidence or the time limit has ended the action. */
static bool settle(const struct drive *v)
{
    bool is_undecided = plan_item_state(v->i) == UNKNOWN;
    const struct outcome *outcome =
        evidence_decide(v, is_undecided ? OUTCOME_UNDECIDED : OUTCOME_PERMITTED);
    if (outcome->awaits == NULL) {
        evidence_report(v, outcome);
        return true;
    }
    if (!overdue(v, outcome->limit_ms) && !outcome_cannot_be_awaited(v))
        return false;
    _cleanup_(freep) char *why =
        xasprintf("the outcome could not be determined in time, for lack of %s", outcome->awaits);
    driver_found(v, NEEDS_OPERATOR, ERR_UNKNOWN, why, "");
    return true;
}

static void drive_live(const struct drive *v)
{
    note_permit(v);
    note_transient(v);
    evidence_note_arrival(v);
    v->run->has_left_link = evidence_has_left_link(v);
    if (wake_is_forbidden(v) || waker_has_failed(v) || policy_wake_is_overdue(v))
        return;
    if (restart_has_failed(v) || settle(v))
        return;
    if (v->run->not_started && evidence_permit_has_expired(v)) {
        const char *host;
        enum vm_place place = plan_move_is_power(v->i->move) || v->i->move->type == PLAN_START
                                  ? PLACE_SOURCE
                                  : driver_find_vm(v, &host);
        if (place == PLACE_SOURCE || place == PLACE_UNSURE) {
            driver_retry(v);
            return;
        }
        v->run->lost = true; /* somebody did move it: it may have been this source */
    }
    ask_source(v);
    observe(v);
}

/* ---- plans ---- */

void driver_revisit(struct driver *driver, struct step *s, const struct view *view,
                    const struct state *state, const struct plan *p)
{
    for (const struct plan_item *item = p->items; item < p->items + p->body->n_moves; item++) {
        if (plan_item_state(item) != NEEDS_OPERATOR)
            continue;
        const struct drive v = {
            .driver = driver, .s = s, .view = view, .state = state, .p = p, .i = item};
        const struct outcome *outcome = evidence_decide(&v, OUTCOME_LATE);
        if (outcome->state != NEEDS_OPERATOR)
            evidence_report(&v, outcome);
    }
}

/* Returns true if the hosts' reports show the VM as the action has left it. */
static bool is_result_reported(const struct view *view, const struct plan_move *move)
{
    const struct view_host *host;
    const Skein__VmDetail *vm = view_vm(view, move->uuid, &host);
    bool is_active = vm != NULL && vm->state != SKEIN__VM_STATE__VM_STOPPED;
    if (move->type == PLAN_MIGRATE)
        return vm != NULL && !text_is(host->name, move->from);
    if (move->type == PLAN_START)
        return is_active && text_is(host->name, move->to);
    if (move->type == PLAN_SHUTDOWN)
        return !is_active;
    return true;
}

static bool is_last_action_of_vm(const struct plan *p, const struct plan_item *item)
{
    for (const struct plan_item *later = item + 1; later < p->items + p->body->n_moves; later++)
        if (plan_item_state(later) == SUCCEEDED && text_is(later->move->uuid, item->move->uuid))
            return false;
    return true;
}

/* A command that follows the plan must find each VM as the plan has left it. */
static bool awaits_host_reports(const struct step *s, const struct view *view, const struct plan *p)
{
    for (const struct plan_item *i = p->items; i < p->items + p->body->n_moves; i++) {
        if (!term_has_just_succeeded(s, i) || is_result_reported(view, i->move))
            continue;
        if (is_last_action_of_vm(p, i))
            return true;
    }
    return false;
}

static void end_plan(struct driver *driver, struct step *s, const struct plan *p)
{
    size_t done = plan_count(p, SUCCEEDED);
    struct buf text = {0};
    buf_addf(&text, "%zu of %zu %s", done, p->body->n_moves,
             plan_body_only_moves(p->body) ? "moved" : "actions done");
    for (size_t i = 0; i < p->body->n_moves; i++) {
        const struct plan_item *item = &p->items[i];
        Skein__ActionState a = plan_item_state(item);
        if (a != FAILED && a != NEEDS_OPERATOR && a != CANCELLED)
            continue;
        const char *message = item->report->message;
        buf_addf(&text, "; %s %s %s: %s", plan_move_what(item->move), item->move->vm,
                 plan_action_name(a), message != NULL ? message : "");
        break;
    }
    _cleanup_(freep) char *reason = buf_take(&text);
    term_change_plan(driver->term, s, p, plan_outcome(p), reason);
}

void driver_drive(struct driver *driver, struct step *s, const struct view *view,
                  const struct state *state, const struct plan *p)
{
    unsigned step = plan_step(p);
    if (step == p->body->n_steps) {
        if (!awaits_host_reports(s, view, p))
            end_plan(driver, s, p);
        return;
    }
    _cleanup_(drive_pass_done) struct drive_pass pass = {0};
    struct drive v = {
        .driver = driver, .s = s, .view = view, .state = state, .p = p, .pass = &pass};
    drive_pass_begin(&v, step);
    for (size_t i = 0; i < p->body->n_moves; i++) {
        const struct plan_item *item = &p->items[i];
        Skein__ActionState a = plan_item_state(item);
        if (item->move->step != step || plan_action_ended(a))
            continue;
        v.i = item;
        if (a == PENDING) {
            drive_pass_examine_pending(&v);
        } else {
            v.run = driver_find_or_add_run(driver, s, p, item);
            drive_live(&v);
        }
    }
}
