/* execution/action.c - one action: its state, its journal and audit, what is told of it, its ends.
 */
#include <stdio.h>

#include "agent/core/execution/action.h"
#include "agent/core/execution/guest_check.h"
#include "agent/core/fleet/reports.h"
#include "agent/core/orders/freeze.h"
#include "agent/core/state/state.h"
#include "proto/codec.h"

static const struct {
    const char *name;
    Skein__ActionState told;
} states[] = {

#define X(name, action) [EXEC_##name] = {#name, SKEIN__ACTION_STATE__##action},
    EXEC_STATES(X)
#undef X
};

#define TO(state) (1u << EXEC_##state)

static const unsigned allowed[EXEC_STATE_COUNT] = {
    [EXEC_CONFIRM] = TO(LOOK),
    [EXEC_LOOK] = TO(PRECHECK) | TO(ANNOUNCE) | TO(RUNNING) | TO(SETTLE) | TO(UNDONE),
    [EXEC_ANNOUNCE] = TO(RUNNING) | TO(UNDONE),
    [EXEC_PRECHECK] = TO(RESERVE) | TO(UNDONE),
    [EXEC_RESERVE] = TO(RUNNING) | TO(UNDONE),
    [EXEC_RUNNING] = TO(SETTLE),
    [EXEC_ADOPTED] = TO(SETTLE),
    [EXEC_SETTLE] = TO(ADOPTED) | TO(TIDY) | TO(DONE) | TO(UNDONE) | TO(NEEDS_OPERATOR),
    [EXEC_TIDY] = TO(DONE) | TO(UNDONE) | TO(NEEDS_OPERATOR),
    [EXEC_DONE] = 0,
    [EXEC_UNDONE] = 0,
    [EXEC_NEEDS_OPERATOR] = TO(DONE) | TO(UNDONE),
};

const char *exec_state_name(enum exec_state state)
{
    REQUIRE(state < EXEC_STATE_COUNT);
    return states[state].name;
}

bool exec_transition_allowed(enum exec_state from, enum exec_state to)
{
    return from < EXEC_STATE_COUNT && to < EXEC_STATE_COUNT && (allowed[from] & (1u << to)) != 0;
}

enum tri action_recall_vm(const struct exec *e, const struct action *a, const struct step *s,
                          const Skein__VmDetail **ret_vm)
{
    return reports_recall_vm(view_find(e->view, s->conf->host), a->record->uuid, ret_vm);
}

bool action_is_terminal(const struct action *a)
{
    return a->state == EXEC_DONE || a->state == EXEC_UNDONE || a->state == EXEC_NEEDS_OPERATOR;
}

bool action_has_started(const struct action *a)
{
    return a->record->state == SKEIN__JOURNAL_STATE__JOURNAL_STARTED ||
           a->record->state == SKEIN__JOURNAL_STATE__JOURNAL_FINISHED;
}

void action_goto(struct action *a, struct step *s, enum exec_state to, const char *why)
{
    REQUIRE(exec_transition_allowed(a->state, to));
    effect_trace(s, "exec %s/%s: %s -> %s: %s", a->record->plan, a->record->action,
                 states[a->state].name, states[to].name, why);
    a->state = to;
    a->since_mono = s->now.mono;
    a->retry_mono = s->now.mono;
    a->job = 0;
    a->request = 0;
}

static void journal_key(const struct action *a, char *ret, size_t size)
{
    snprintf(ret, size, "source:%s/%s", a->record->plan, a->record->action);
}

void action_journal(struct action *a, struct step *s, Skein__JournalState state)
{
    char key[2 * HV_NAME_MAX + 32];
    journal_key(a, key, sizeof key);
    CODEC_SET(a->record, state, state);
    a->journaled = true;
    Skein__JournalRecord record = *a->record;
    if (a->is_plan_stored)
        record.has_body = 0;
    effect_journal(s, key, &record);
}

void action_job_over(struct action *a, struct step *s)
{
    if (a->record->job_over || !action_has_started(a))
        return;
    a->record->has_job_over = a->record->job_over = 1;
    action_journal(a, s, a->record->state);
}

bool action_is_late(const struct action *a, const struct step *s)
{
    return a->record->has_deadline_mono_ms && s->now.mono >= (msec)a->record->deadline_mono_ms;
}

void action_late(const struct action *a, struct err *err)
{
    const struct hv_progress *p = &a->progress;
    if (p->total_mib == 0)
        err_set_cause(err, ERR_TIMEOUT, CAUSE_DEADLINE, "its deadline of %u s has passed",
                      a->move.how.deadline_s);
    else
        err_set_cause(err, ERR_TIMEOUT, CAUSE_DEADLINE,
                      "its deadline of %u s has passed: %llu MiB were left, the dirty rate was %u "
                      "MiB/s and the transfer rate %u MiB/s",
                      a->move.how.deadline_s, (unsigned long long)p->remaining_mib,
                      p->dirty_milli_mib_s / 1000, p->bandwidth_milli_mib_s / 1000);
}

/* NULL until there is something. */
static json_t *measured(const Skein__JournalRecord *r)
{
    if (!r->has_started_at_ms || !r->has_ended_at_ms || r->ended_at_ms < r->started_at_ms)
        return NULL;
    json_t *o = json_pack("{s:I}", "took_ms", (json_int_t)(r->ended_at_ms - r->started_at_ms));
    if (r->has_downtime_ms)
        json_object_set_new(o, "downtime_ms", json_integer(r->downtime_ms));
    if (r->has_transferred_mib)
        json_object_set_new(o, "mib", json_integer((json_int_t)r->transferred_mib));
    if (r->has_saved_mib)
        json_object_set_new(o, "saved_mib", json_integer(sat_signed(r->saved_mib)));
    return o;
}

void action_audit(const struct action *a, struct step *s, const char *event)
{
    const Skein__JournalRecord *r = a->record;
    effect_audit(s, event, "{s:s, s:s, s:s, s:s, s:s, s:s, s:s, s:s, s:s, s:s, s:o*}", "plan",
                 r->plan, "action", r->action, "vm", r->vm, "uuid", r->uuid, "from", r->from, "to",
                 r->to, "permit", or_empty(r->permit != NULL ? r->permit->id : NULL), "code",
                 or_empty(r->code), "reason", or_empty(r->message), "evidence",
                 or_empty(r->evidence), "measured", measured(r));
}

/* "move", "standby", "wake": what records of it begin with. */
static const char *audit_word(const struct action *a)
{
    return a->type == PLAN_MIGRATE ? "move" : plan_action_type_name(a->type);
}

void action_audit_what(const struct action *a, struct step *s, const char *what)
{
    char event[64];
    snprintf(event, sizeof event, "%s.%s", audit_word(a), what);
    action_audit(a, s, event);
}

Skein__StartAction *action_get_plan_and_permit(const struct action *a)
{
    Skein__StartAction start = SKEIN__START_ACTION__INIT;
    if (!a->record->has_body)
        return NULL;
    CODEC_SET(&start, body, a->record->body);
    start.n_approvals = a->record->n_approvals;
    start.approvals = a->record->approvals;
    start.permit = a->record->permit;
    start.definition = a->restart.definition;
    return CODEC_COPY(&start);
}

/* Returns true for read-only jobs, which are repeated often. */
static bool is_query(enum hv_kind kind)
{
    return kind == HV_OBSERVE || kind == HV_LOOK || kind == HV_LOOK_REMOTE || kind == HV_PROGRESS ||
           kind == HV_PRECHECK || kind == HV_DISK_LOOK || kind == HV_DESCRIBE;
}

uint64_t action_job(struct action *a, struct step *s, enum hv_kind kind)
{
    struct hv_job job = {.kind = kind, .move = a->move};
    /* The journal comes first, and its disk may be slow or held; people may have thought better. */
    if (kind == HV_MIGRATE || kind == HV_SHUTDOWN || kind == HV_SUSPEND || kind == HV_START)
        job.begin_by_mono = s->now.mono + EXEC_ORDER_SOON;
    if ((kind == HV_DESCRIBE || kind == HV_START) && a->definition != NULL)
        job.definition = xstrdup(a->definition);
    if (kind == HV_MIGRATE)
        job.address_seal = copy_or_null(a->address_seal);
    if (kind == HV_MIGRATE || kind == HV_DISK_COPY)
        job.files = copy_or_null(a->files);
    if (!is_query(kind))
        job.action = action_get_plan_and_permit(a);
    return effect_job(s, OWNER_EXEC, &job);
}

void action_start_vm_state_query(struct action *a, struct step *s)
{
    a->look_job = action_job(a, s, a->type == PLAN_COPY_STORAGE ? HV_DISK_LOOK : HV_LOOK);
    a->round_mono = s->now.mono;
}

void action_query_vm_state_if_due(struct action *a, struct step *s)
{
    if (s->now.mono - a->round_mono >= EXEC_WATCH_EVERY)
        action_start_vm_state_query(a, s);
}

void action_free(struct action *a)
{
    skein__journal_record__free_unpacked(a->record, NULL);
    confirm_free(a->confirm);
    free(a->asker);
    free(a->files);
    free(a->definition);
    free(a->address_seal);
    skein__host_signed__free_unpacked(a->restart.definition, NULL);
    free(a);
}

/* ---- what is told of it ---- */

/* Both hosts confirm every migration, and a copy's proof has to sync the whole disk. */
#define USUAL_CONFIRMATION_MS 3000
#define USUAL_PROOF_MS 30000

static bool is_confirming_success(const struct action *a, const struct step *s)
{
    bool job_has_succeeded = a->record->has_downtime_ms && a->outcome.code == ERR_OK;
    msec usual = a->proof.is_awaited ? USUAL_PROOF_MS : USUAL_CONFIRMATION_MS;
    return job_has_succeeded && s->now.mono - a->since_mono < usual;
}

static Skein__ActionState told_state(const struct action *a, const struct step *s)
{
    if (a->state == EXEC_SETTLE && is_confirming_success(a, s))
        return SKEIN__ACTION_STATE__ACTION_RUNNING;
    if (a->state == EXEC_SETTLE && a->type == PLAN_START) /* only this host has to be observed */
        return SKEIN__ACTION_STATE__ACTION_RUNNING;
    /* Waiting for the shutdown or the boot is the main part of a power action. */
    if (a->state == EXEC_SETTLE && (a->type == PLAN_STANDBY || a->type == PLAN_WAKE))
        return SKEIN__ACTION_STATE__ACTION_RUNNING;
    if (a->state != EXEC_UNDONE)
        return states[a->state].told;
    enum err_code code = err_from_name(or_empty(a->record->code));
    if (code == ERR_CANCELLED)
        return SKEIN__ACTION_STATE__ACTION_CANCELLED;
    return code == ERR_EXISTS ? SKEIN__ACTION_STATE__ACTION_SKIPPED
                              : SKEIN__ACTION_STATE__ACTION_FAILED;
}

Skein__ActionReport action_report(const struct action *a, const struct step *s)
{
    const Skein__JournalRecord *r = a->record;
    Skein__ActionReport report = SKEIN__ACTION_REPORT__INIT;
    report.plan = r->plan;
    report.action = r->action;
    CODEC_SET(&report, state, told_state(a, s));
    report.code = r->code;
    report.message = r->message;
    report.cause = r->cause;
    report.reporter = (char *)s->conf->host;
    report.has_started_at_ms = r->has_started_at_ms;
    report.started_at_ms = r->started_at_ms;
    report.has_ended_at_ms = r->has_ended_at_ms;
    report.ended_at_ms = r->ended_at_ms;
    report.has_downtime_ms = r->has_downtime_ms;
    report.downtime_ms = r->downtime_ms;
    report.has_transferred_mib = r->has_transferred_mib;
    report.transferred_mib = r->transferred_mib;
    report.has_saved_mib = r->has_saved_mib;
    report.saved_mib = r->saved_mib;
    if (a->has_sent_data)
        CODEC_SET(&report, setup_ms, (uint64_t)a->setup_ms);
    report.permit = r->permit != NULL ? r->permit->id : NULL;
    report.has_parallel = r->has_parallel;
    report.parallel = r->parallel;
    report.evidence = r->evidence;
    report.holder = r->holder;
    return report;
}

void action_answer(struct step *s, const char *to, uint64_t id, Skein__ActionReport *report)
{
    Skein__Reply reply = SKEIN__REPLY__INIT;
    reply.kind_case = SKEIN__REPLY__KIND_REPORT;
    reply.report = report;
    effect_reply(s, to, id, &reply, NULL);
}

void action_answer_start(struct action *a, struct step *s, const struct err *err)
{
    if (a->asked == 0)
        return;
    Skein__ActionReport report = action_report(a, s);
    if (err != NULL)
        effect_reply(s, a->asker, a->asked, NULL, err);
    else
        action_answer(s, a->asker, a->asked, &report);
    a->asked = 0;
}

void action_progress(const struct exec *e, const struct action *a, struct step *s,
                     const char *phase)
{
    if (e->leader[0] == '\0')
        return;
    const struct hv_progress *p = &a->progress;
    Skein__Progress m = SKEIN__PROGRESS__INIT;
    m.plan = a->record->plan;
    m.action = a->record->action;
    m.phase = (char *)phase;
    m.has_total_mib = m.has_remaining_mib = m.has_transferred_mib = m.has_percent =
        p->total_mib > 0;
    m.total_mib = p->total_mib;
    m.remaining_mib = MIN(p->remaining_mib, p->total_mib);
    m.transferred_mib = p->transferred_mib;
    if (p->total_mib > 0)
        m.percent = (uint32_t)((p->total_mib - m.remaining_mib) * 100 / p->total_mib);
    m.has_dirty_milli_mib_s = m.has_iteration = p->running;
    m.has_bandwidth_milli_mib_s = p->running || p->bandwidth_milli_mib_s > 0;
    m.dirty_milli_mib_s = p->dirty_milli_mib_s;
    m.bandwidth_milli_mib_s = p->bandwidth_milli_mib_s;
    m.iteration = p->iteration;
    m.has_throttle_percent = p->running;
    m.throttle_percent = p->throttle_percent;
    m.has_shaped = m.shaped = p->shaped;
    CODEC_SET(&m, elapsed_ms, p->elapsed_ms);
    Skein__Frame frame = SKEIN__FRAME__INIT;
    frame.kind_case = SKEIN__FRAME__KIND_PROGRESS;
    frame.progress = &m;
    effect_send(s, e->leader, &frame);
}

/* ---- before the order ---- */

bool action_may_begin(struct exec *e, struct action *a, struct step *s)
{
    struct err err;
    const Skein__Freeze *freeze = admin_freeze(state_admin(e->state), s->now.wall);
    /* Starts and wake-ups check only for a freeze that stops HA. The voters check other freezes. */
    if (a->type == PLAN_START || a->type == PLAN_WAKE)
        freeze = admin_find_freeze_blocking_ha(state_admin(e->state), s->now.wall);
    if (freeze == NULL)
        /* else the next tick forgets it, or looks again when the voters have answered */
        return s->now.mono < a->start_by_mono && move_may_begin(e, a, s);
    err_set(&err, ERR_CANCELLED, "frozen by %s", freeze->vote->person);
    action_forget(e, s, a, &err);
    return false;
}

/* No is no; no answer is not yet: a new permit may try again. */
void action_asked(struct exec *e, struct action *a, struct step *s, const struct err *err)
{
    if (err->code == ERR_OK)
        a->retry_mono = s->now.mono; /* the next tick looks again */
    else if (err->code == ERR_DENIED)
        action_undone(a, s, err);
    else
        action_forget(e, s, a, err);
}

void action_set_running(struct exec *e, struct action *a, struct step *s, const char *why)
{
    a->outcome = (struct err){0};
    CODEC_SET(a->record, started_at_ms, (uint64_t)s->now.wall);
    action_goto(a, s, EXEC_RUNNING, why);
    action_journal(a, s, SKEIN__JOURNAL_STATE__JOURNAL_STARTED);
    budget_spend(e->budget, s, &a->order, a->record->plan, a->record->action);
    action_audit_what(a, s, "started");
}

/* ---- ends ---- */

/* Some failures at the very end, as a disk's lock that is not had, leave the VM's definition at the
 * destination. It runs here, or was to move offline and has not. */
static bool left_behind(const struct action *a)
{
    const struct hv_seen *here = &a->here.seen, *there = &a->there.seen;
    return a->state == EXEC_UNDONE && action_has_started(a) && !carry_is(a) && a->here.known &&
           a->there.known && here->present &&
           (here->state == SKEIN__VM_STATE__VM_RUNNING || hv_paused_by_user(here) ||
            a->move.how.mode == MIGRATE_OFFLINE) &&
           there->present && there->state == SKEIN__VM_STATE__VM_STOPPED;
}

/* True if the migration never started, or if the VM was seen on this host after it failed. */
static bool copies_are_obsolete(const struct action *a)
{
    bool not_started = a->record->state == SKEIN__JOURNAL_STATE__JOURNAL_RESERVED;
    bool stayed = a->state == EXEC_UNDONE && a->here.known && a->here.seen.present;
    return a->move.how.storage != MIGRATE_STORAGE_NONE && a->state != EXEC_DONE &&
           (not_started || stayed);
}

static void release(struct action *a, struct step *s, const char *why)
{
    if (a->record->reservation == NULL)
        return;
    Skein__ReleaseReservation release = SKEIN__RELEASE_RESERVATION__INIT;
    release.id = a->record->reservation;
    release.reason = (char *)why;
    release.has_left_behind = release.left_behind = left_behind(a);
    release.has_discard_copies = release.discard_copies = copies_are_obsolete(a);
    Skein__Request request = SKEIN__REQUEST__INIT;
    request.kind_case = SKEIN__REQUEST__KIND_RELEASE;
    request.release = &release;
    effect_request(s, OWNER_EXEC, a->record->to, &request); /* lost: it expires by itself */
}

static void remember(struct exec *e, const struct action *a, const struct err *err)
{
    if (e->forgotten == NULL)
        e->forgotten = xcalloc(EXEC_FORGOTTEN, sizeof *e->forgotten);
    struct forgotten *f = &e->forgotten[e->next_forgotten++ % EXEC_FORGOTTEN];
    snprintf(f->plan, sizeof f->plan, "%s", a->record->plan);
    snprintf(f->action, sizeof f->action, "%s", a->record->action);
    f->err = *err;
    f->attempt = a->record->permit->attempt;
    f->deadline_mono = a->record->has_deadline_mono_ms ? (msec)a->record->deadline_mono_ms : 0;
}

void action_remove(struct exec *e, struct step *s, struct action *a)
{
    char key[2 * HV_NAME_MAX + 32];
    journal_key(a, key, sizeof key);
    restart_end_claim(e, a);
    if (a->journaled)
        effect_journal(s, key, NULL);
    for (size_t i = 0; i < e->n; i++)
        if (e->actions[i] == a) {
            memmove(&e->actions[i], &e->actions[i + 1], (--e->n - i) * sizeof *e->actions);
            break;
        }
    action_free(a);
}

/* The leader repeats its request until the permit expires, which cuts the last try short. Returns
 * the error of the try before, which is the real obstacle, or else `err`. */
static struct err find_obstacle(const struct exec *e, const struct action *a, const struct step *s,
                                const struct err *err)
{
    bool is_cut_short = err->code == ERR_EXPIRED || (a->state == EXEC_CONFIRM && !a->cancelled &&
                                                     s->now.mono >= a->start_by_mono);
    for (unsigned i = 1; is_cut_short && e->forgotten != NULL && i <= EXEC_FORGOTTEN; i++) {
        const struct forgotten *f = &e->forgotten[(e->next_forgotten - i) % EXEC_FORGOTTEN];
        if (strcmp(f->plan, a->record->plan) == 0 && strcmp(f->action, a->record->action) == 0 &&
            f->attempt == a->record->permit->attempt)
            return f->err;
    }
    return *err;
}

void action_forget(struct exec *e, struct step *s, struct action *a, const struct err *err)
{
    REQUIRE(!action_has_started(a));
    effect_trace(s, "exec %s/%s: %s: not started: %s", a->record->plan, a->record->action,
                 states[a->state].name, err->msg);
    verify_refused(&e->refusals, s, "start.refused", a->asker != NULL ? a->asker : "",
                   a->record->permit, err);
    const struct err obstacle = find_obstacle(e, a, s, err);
    action_answer_start(a, s, &obstacle);
    release(a, s, err->msg);
    remember(e, a, &obstacle);
    action_remove(e, s, a);
}

void action_forget_baseline(Skein__JournalRecord *r)
{
    texts_free(TAKE_PTR(r->before), r->n_before);
    r->n_before = 0;
}

/* What the VM was like, the body and the approvals have served; the permit's digest still says what
 * was approved. */
static void strip(Skein__JournalRecord *r)
{
    if (!text_is(r->cause, CAUSE_GUEST_SILENT)) /* the addresses are still being probed */
        action_forget_baseline(r);
    free(r->body.data);
    r->body = (ProtobufCBinaryData){0};
    r->has_body = 0;
    for (size_t i = 0; i < r->n_approvals; i++)
        free(r->approvals[i].data);
    free(r->approvals);
    r->approvals = NULL;
    r->n_approvals = 0;
}

static void action_end(struct action *a, struct step *s, enum exec_state to,
                       Skein__JournalState journal, const struct err *err, const char *what)
{
    Skein__JournalRecord *r = a->record;
    a->away = false;
    action_goto(a, s, to, err->code == ERR_OK ? "ended" : err->msg);
    replace_copy(&r->code, err->code == ERR_OK ? "" : err_name(err->code));
    replace_copy(&r->message, err->msg);
    replace_copy(&r->cause, err->cause);
    CODEC_SET(r, ended_at_ms, (uint64_t)MAX(s->now.wall, (msec)r->started_at_ms));
    release(a, s, what);
    if (to != EXEC_NEEDS_OPERATOR)
        strip(r);
    action_journal(a, s, journal);
    if (to == EXEC_NEEDS_OPERATOR)
        action_audit(a, s, "needs.operator");
    else
        action_audit_what(a, s, what);
}

void action_done(struct action *a, struct step *s, const char *message)
{
    struct err none = {0};
    struct buf b = {0};
    if (guest_check_has_failed(a)) {
        snprintf(none.cause, sizeof none.cause, CAUSE_GUEST_SILENT);
        buf_addf(&b,
                 "warning: the guest answered before the migration, but does not answer on %s%s",
                 a->record->to, message[0] != '\0' ? "; " : "");
    }
    if (a->type == PLAN_WAKE && !a->wake_sent)
        snprintf(none.cause, sizeof none.cause, "%s",
                 a->outcome.code == ERR_OK || a->cancelled ? CAUSE_WAKE_UNPROVEN
                                                           : CAUSE_WAKE_COMMAND_FAILED);
    buf_adds(&b, message);
    if (a->move.how.storage != MIGRATE_STORAGE_NONE)
        buf_addf(&b, "%sskein copies or skein leftovers lists any disk files that remain on %.200s",
                 b.len > 0 ? "; " : "", s->conf->host);
    if (a->changed[0] != '\0')
        buf_addf(&b, "%schanged by the migration: %s", b.len > 0 ? "; " : "", a->changed);
    struct err line; /* makes it one line of UTF-8 */
    err_set(&line, ERR_UNKNOWN, "%s", b.len > 0 ? b.data : "");
    snprintf(none.msg, sizeof none.msg, "%s", line.msg);
    buf_done(&b);
    action_end(a, s, EXEC_DONE, SKEIN__JOURNAL_STATE__JOURNAL_DONE, &none, "succeeded");
}

void action_undone(struct action *a, struct step *s, const struct err *err)
{
    struct err why = *err;
    bool begun = action_has_started(a);
    if (begun && a->type == PLAN_MIGRATE && a->move.how.storage != MIGRATE_STORAGE_NONE)
        err_set_cause(&why, err->code, err->cause,
                      "%s; skein copies or skein leftovers lists any incomplete disk copy that "
                      "remains on %.200s",
                      err->msg, a->record->to);
    action_end(a, s, EXEC_UNDONE, SKEIN__JOURNAL_STATE__JOURNAL_UNDONE, &why,
               begun ? "undone" : "failed");
}

void action_needs_operator(struct action *a, struct step *s, const char *why)
{
    action_needs_operator_for(a, s, a->outcome.cause, why);
}

void action_needs_operator_for(struct action *a, struct step *s, const char *cause, const char *why)
{
    struct err err = {0};
    const char *first = a->outcome.code != ERR_OK ? a->outcome.msg : "";
    err_set_cause(&err, ERR_UNKNOWN, cause, "%s%s%s", why,
                  first[0] != '\0' ? "; the first error was: " : "", first);
    action_end(a, s, EXEC_NEEDS_OPERATOR, SKEIN__JOURNAL_STATE__JOURNAL_NEEDS_OPERATOR, &err,
               "needs operator");
}

void action_await_acknowledgement(struct action *a, struct step *s)
{
    if (a->is_closed_by_leader)
        action_resolved(a, s, false, "the loss has been acknowledged");
    else /* only the answer to a report says whether it is closed */
        CODEC_SET(a->record, reported, 0);
}

void action_resolved(struct action *a, struct step *s, bool done, const char *now)
{
    Skein__JournalRecord *r = a->record;
    _cleanup_(freep) char *text =
        xasprintf("%s; the action previously needed an operator: %s", now, or_empty(r->message));
    action_goto(a, s, done ? EXEC_DONE : EXEC_UNDONE, now);
    replace_copy(&r->code, done ? "" : err_name(ERR_CONFLICT));
    replace_copy(&r->message, text);
    replace_copy(&r->cause, "");
    strip(r);
    CODEC_SET(r, reported, 0);
    a->tries = 0;
    action_journal(
        a, s, done ? SKEIN__JOURNAL_STATE__JOURNAL_DONE : SKEIN__JOURNAL_STATE__JOURNAL_UNDONE);
    action_audit(a, s, "operator.resolved");
}
