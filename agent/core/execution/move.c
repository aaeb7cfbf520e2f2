/* execution/move.c - the states of an action up to the start of its job, and the tidying after it.
 */
#include <stdio.h>

#include "agent/core/execution/action.h"
#include "agent/core/execution/guest_check.h"
#include "agent/core/execution/move_running.h"
#include "agent/core/execution/prepare.h"
#include "agent/core/execution/rekey_guard.h"
#include "agent/core/orders/storage.h"
#include "agent/core/permits/hook.h"
#include "agent/core/plan/cache.h"
#include "agent/core/sites/site_mapping.h"
#include "agent/core/state/state.h"
#include "planner/core/model/defects.h"
#include "proto/base/cause.h"
#include "proto/base/shell.h"
#include "proto/codec.h"

#define CONFIRM_PATIENCE 15000 /* ms to get the voters' word; the planner asks again */
#define WORD_FRESH 3000        /* ms that the voters' word is good for: see move_may_begin */

static void main_job(struct action *a, struct step *s, enum hv_kind kind)
{
    a->job = action_job(a, s, kind);
    a->job_mono = s->now.mono;
}

/* Errors that may be gone in a moment: nothing was started, a new permit may try again. */
static bool may_pass(enum err_code code)
{
    return code == ERR_UNAVAILABLE || code == ERR_TIMEOUT || code == ERR_LIMIT ||
           code == ERR_CONFLICT || code == ERR_STALE || code == ERR_UNKNOWN;
}

/* ---- CONFIRM ---- */

static void ask_voters(const struct exec *e, struct action *a, struct step *s)
{
    msec deadline = MIN(a->start_by_mono, s->now.mono + CONFIRM_PATIENCE);
    a->word_mono = s->now.mono;
    a->confirm = confirm_new(s, OWNER_EXEC, e->state, e->term, a->record->permit, deadline);
}

bool move_may_begin(const struct exec *e, struct action *a, struct step *s)
{
    if (s->now.mono - a->word_mono < WORD_FRESH)
        return true;
    ask_voters(e, a, s);
    return false;
}

void move_confirm(struct exec *e, struct action *a, struct step *s)
{
    const Skein__Permit *permit = a->record->permit;
    a->state = EXEC_CONFIRM;
    a->since_mono = s->now.mono;
    ask_voters(e, a, s);
    effect_trace(s, "exec %s/%s: CONFIRM: permit %s", a->record->plan, a->record->action,
                 permit->id);
}

/* 1: they confirm the permit; 0: they are still asked; negative: they do not, and a is forgotten.
 */
static int hear_voters(struct exec *e, struct action *a, struct step *s)
{
    struct err err = {0};
    enum confirm_outcome outcome = confirm_tick(a->confirm, s, e->state, e->term);
    if (outcome == CONFIRM_ASKING)
        return 0;
    int rc = confirm_why(a->confirm, outcome, &err);
    if (rc < 0) {
        action_forget(e, s, a, &err);
        return rc;
    }
    confirm_free(TAKE_PTR(a->confirm));
    return 1;
}

static bool tick_confirm(struct exec *e, struct action *a, struct step *s)
{
    if (prepare_make_way(e, a, s))
        return false;
    int heard = hear_voters(e, a, s);
    if (heard <= 0)
        return heard < 0;
    action_journal(a, s, SKEIN__JOURNAL_STATE__JOURNAL_RECEIVED);
    action_goto(a, s, EXEC_LOOK, "the voters confirmed the permit");
    action_answer_start(a, s, NULL);
    if (a->way == &power_way)
        power_confirmed(e, a, s);
    else
        main_job(a, s, a->way != NULL ? a->way->look : HV_LOOK);
    return false;
}

/* ---- LOOK, PRECHECK ---- */

static void prechecked(struct exec *e, struct action *a, struct step *s, const struct err *err);

/* A backup or dump ends by itself. The VM is looked at again for as long as the permit lasts. */
static void wait_for_job(const struct exec *e, struct action *a, struct step *s, const char *job)
{
    char phase[64];
    snprintf(phase, sizeof phase, "waiting for a %s job", job);
    err_set_cause(&a->outcome, ERR_CONFLICT,
                  strcmp(job, HV_JOB_BACKUP) == 0 ? "BACKUP" : "JOB_RUNS",
                  "a %s job is running on %s", job, a->record->vm);
    a->retry_mono = s->now.mono + EXEC_RETRY;
    action_progress(e, a, s, phase);
}

/* Decides how a VM without disk locks migrates. storage.unlocked requires a handover, which rules
 * out post-copy. An admin's exception also allows a migration without a handover. */
static int choose_lock_handling(const struct exec *e, struct action *a, const struct step *s,
                                const Skein__VmDetail *vm, const struct hv_seen *seen,
                                struct err *err)
{
    Skein__JournalRecord *r = a->record;
    bool runs = seen->state == SKEIN__VM_STATE__VM_RUNNING;
    bool postcopy = migrate_is_postcopy(a->move.how.mode);
    bool by_exception =
        admin_excepts(state_admin(e->state), r->uuid, ADMIN_WITHOUT_DISK_LOCK, s->now.wall);
    bool by_rule = vm->unlocked &&
                   storage_allows_migration_without_locks(s->conf->settings, NULL, vm, s->now.wall);
    if (by_rule && postcopy && !by_exception)
        return err_set_cause(err, ERR_INCOMPATIBLE, "NO_DISK_LOCK",
                             "NO_DISK_LOCK: %s has no disk locks, so it cannot use post-copy "
                             "without an exception (skein vm except)",
                             r->vm);
    r->has_unlocked = r->has_handover = 1;
    r->unlocked = a->move.unlocked = by_rule || by_exception;
    r->handover = a->move.handover = by_rule && runs && !postcopy;
    return 0;
}

/* May free a. */
static void looked(struct exec *e, struct action *a, struct step *s, const struct hv_seen *seen)
{
    struct err err = {0};
    if (!seen->present) {
        settle_begin(a, s, "the VM is not on this host");
        return;
    }
    if (seen->job && seen->job_name[0] != '\0' && !a->cancelled) {
        wait_for_job(e, a, s, seen->job_name);
        return;
    }
    if (!a->cancelled)
        a->outcome = (struct err){0};
    const Skein__VmDetail *vm;
    bool is_listed = action_recall_vm(e, a, s, &vm) == TRI_YES;
    if (!is_listed || (vm->pending && !a->cancelled)) { /* its disks and locks are not known yet */
        a->retry_mono = s->now.mono + EXEC_RETRY;
        return;
    }
    bool offline = a->move.how.mode == MIGRATE_OFFLINE;
    if (seen->job)
        err_set(&err, ERR_CONFLICT, "%s is already being migrated by another user or tool",
                a->record->vm);
    else if (offline && (seen->state != SKEIN__VM_STATE__VM_STOPPED || !seen->persistent))
        err_set(&err, ERR_CONFLICT,
                "%s is not shut off on the source, so it cannot be migrated offline",
                a->record->vm);
    else if (!offline && seen->state != SKEIN__VM_STATE__VM_RUNNING && !hv_paused_by_user(seen))
        err_set(&err, ERR_CONFLICT, "%s is not running on this host: it is %s%s%s%s", a->record->vm,
                settle_state_word(seen), seen->reason[0] != '\0' ? " (" : "", seen->reason,
                seen->reason[0] != '\0' ? ")" : "");
    if (err.code != ERR_OK || choose_lock_handling(e, a, s, vm, seen, &err) < 0) {
        action_undone(a, s, &err);
        return;
    }
    a->autostart = seen->autostart;
    a->record->has_paused = a->record->paused = hv_paused_by_user(seen);
    a->move.persistent = seen->persistent;
    a->move.keeps_copies = storage_move_keeps_copies(s, vm);
    CODEC_SET(a->record, persistent, seen->persistent);
    view_find_way(e->view, &a->move);
    guest_check_prepare(e, a, s, vm);
    action_goto(a, s, EXEC_PRECHECK,
                offline ? "the VM is defined on this host" : "the VM runs on this host");
    if (carry_choose(e, a, vm, &err) < 0 || carry_is(a)) /* its manager checks by itself */
        prechecked(e, a, s, &err);
    else
        main_job(a, s, HV_PRECHECK);
}

bool move_ask_hooks(const struct exec *e, struct action *a, struct step *s)
{
    struct err err;
    _cleanup_(plan_body_freep) struct plan_body *body = NULL;
    struct gate_facts facts = {.host = s->conf->own->capability};
    if (a->hooks_asked)
        return false;
    char *tagged_rules[GATES_MAX];
    /* Only a start can concern a VM that this host does not have yet. */
    bool is_unknown = action_recall_vm(e, a, s, &facts.vm) != TRI_YES && a->type != PLAN_START;
    verify_add_tagged_rules(s, &facts, is_unknown, tagged_rules);
    a->hooks_asked = true;
    if (plan_cache_parse(s->plans, &a->record->body, s->now.mono, &body, &err) < 0)
        return false; /* it was read before */
    const struct plan_move *move = plan_body_move(body, a->record->action);
    char *questions =
        hook_questions(s->conf, trust_gates(s->conf->trust), &facts, body, move, e->view);
    if (questions == NULL)
        return false;
    struct hv_job job = hook_job(questions, move);
    a->job = effect_job(s, OWNER_EXEC, &job);
    a->job_mono = s->now.mono;
    return true;
}

static void keep_baseline(Skein__JournalRecord *r, const struct baseline *b)
{
    action_forget_baseline(r);
    r->before = xcalloc(b->n + 1, sizeof *r->before);
    r->n_before = b->n;
    for (size_t i = 0; i < b->n; i++)
        r->before[i] = xstrdup(b->lines[i]);
}

/* The file may have vanished after the plan was made. */
static int check_ejection_is_approved(const struct action *a, struct err *err)
{
    static const char prefix[] = "run " BASELINE_VANISHED_MEDIUM "=";
    const Skein__JournalRecord *r = a->record;
    for (size_t i = 0; i < r->n_before && !a->ejects; i++)
        if (starts_with(r->before[i], prefix))
            return err_set_cause(err, ERR_INCOMPATIBLE, "MEDIUM",
                                 "MEDIUM: the file of a medium of VM %s is gone, and this plan "
                                 "does not eject it; request a new plan, or run: %s",
                                 r->vm,
                                 SHELL("virsh change-media %s %s --eject --live",
                                       shell_choose_vm_name_or_uuid(r->vm, r->uuid),
                                       r->before[i] + strlen(prefix)));
    return 0;
}

/* May free a. */
static void prechecked(struct exec *e, struct action *a, struct step *s, const struct err *err)
{
    struct err refusal;
    if (may_pass(err->code)) {
        action_forget(e, s, a, err);
    } else if (err->code != ERR_OK) {
        action_undone(a, s, err);
    } else if (check_ejection_is_approved(a, &refusal) < 0) {
        action_undone(a, s, &refusal);
    } else if (!move_ask_hooks(e, a, s)) {
        action_goto(a, s, EXEC_RESERVE, "it may leave");
        action_progress(e, a, s, "reserve");
        move_tick(e, a, s);
    }
}

/* ---- RESERVE ---- */

void move_request_dest_reservation(struct action *a, struct step *s, Skein__VmDetail *vm,
                                   const char *sources)
{
    Skein__Reserve reserve = SKEIN__RESERVE__INIT;
    if (!a->destination_has_plan)
        CODEC_SET(&reserve, body, a->record->body);
    reserve.n_approvals = a->record->n_approvals;
    reserve.approvals = a->record->approvals;
    reserve.permit = a->record->permit;
    reserve.vm = vm;
    reserve.has_handover = reserve.handover = a->move.handover;
    reserve.source_addresses = (char *)sources;
    Skein__Request request = SKEIN__REQUEST__INIT;
    request.kind_case = SKEIN__REQUEST__KIND_RESERVE;
    request.reserve = &reserve;
    verify_ask(s, OWNER_EXEC, a->record->to, &request, &a->request);
}

static void ask_reserve(struct exec *e, struct action *a, struct step *s)
{
    const Skein__VmDetail *vm;
    a->retry_mono = s->now.mono + EXEC_RETRY;
    if (action_recall_vm(e, a, s, &vm) != TRI_YES || !vm->has_memory_mib || vm->pending)
        return; /* it has not been examined yet */
    if (migrate_is_postcopy(a->move.how.mode) && !vm->postcopy_allowed) {
        struct err err;
        err_set(&err, ERR_DENIED, "%s does not allow post-copy (postcopy_allowed in its metadata)",
                a->record->vm);
        action_undone(a, s, &err);
        return;
    }
    if (site_mapping_verify_source(s->conf, e->view, vm, &a->move, &a->outcome) < 0)
        return; /* this host may receive newer settings while the permit lasts */

    Skein__VmDetail fresh = *vm; /* nothing tells when its autostart changes */
    fresh.has_persistent = fresh.has_autostart = 1;
    fresh.persistent = a->move.persistent;
    fresh.autostart = a->autostart;
    CODEC_SET(&fresh, keeps_copies, a->move.keeps_copies);
    fresh.home = (Skein__HostCapability *)view_find(e->view, s->conf->host)->capability;
    move_request_dest_reservation(a, s, &fresh, s->conf->source_addresses);
}

/* The destination may have been upgraded since the plan was made. */
static bool is_unrecoverable_postcopy(const struct exec *e, const struct action *a)
{
    const struct view_host *to = view_find(e->view, a->record->to);
    if (to == NULL || to->capability == NULL)
        return false;
    return migrate_is_postcopy(a->move.how.mode) &&
           defect_may_affect(LIBVIRT_POSTCOPY_RECOVERY, DEFECT_REPORTED_HOST(to->capability));
}

static void choose_connections(const struct exec *e, struct action *a, const struct step *s)
{
    const Skein__VmDetail *vm;
    action_recall_vm(e, a, s, &vm); /* the guard assumes the worst of an unknown VM */
    uint32_t n = rekey_guard_choose_connections(&a->move.how, vm, a->reached_record_budget);
    if (n == 0 && is_unrecoverable_postcopy(e, a))
        n = 2; /* parallel connections imply pre-copy */
    if (n == 0 || carry_is(a))
        return;
    CODEC_SET(a->record, parallel, n);
    rekey_use_connections(&a->move.how, n);
}

/* Journal first: the shell makes it durable before it gives the job to the hypervisor. */
static void start(struct exec *e, struct action *a, struct step *s)
{
    choose_connections(e, a, s);
    msec timeout = time_limit_for_estimate(s, a->estimate_ms);
    a->move.timeout_ms = (uint32_t)MIN(timeout, (msec)UINT32_MAX);
    time_limit_start(a, s);
    convergence_init(&a->ladder, a->move.how.downtime_ms, &a->move.how, a->run_until_mono);
    a->move.first_downtime_ms = a->ladder.downtime_ms;
    a->outcome = (struct err){0};
    CODEC_SET(a->record, started_at_ms, (uint64_t)s->now.wall);
    CODEC_SET(a->record, started_mono_ms, (uint64_t)s->now.mono);
    action_goto(a, s, EXEC_RUNNING, "the destination has reserved capacity for the VM");
    action_journal(a, s, SKEIN__JOURNAL_STATE__JOURNAL_STARTED);
    budget_spend(e->budget, s, &a->order, a->record->plan, a->record->action);
    action_audit(a, s, "move.started");
    if (carry_is(a)) /* its holder is asked from the next tick on */
        return;
    bandwidth_choose_initial(e, a, s);
    a->migrate = action_job(a, s, HV_MIGRATE);
    a->migrating = true;
    action_progress(e, a, s, a->move.how.mode == MIGRATE_OFFLINE ? "offline" : "pre-copy");
}

bool move_keep_reservation(struct action *a, struct step *s, const Skein__Reply *reply)
{
    struct err err = {0};
    a->request = 0;
    if (text_is(reply->cause, PLAN_BODY_NEEDED)) {
        a->destination_has_plan = false;
        a->retry_mono = s->now.mono;
        return false;
    }
    if (reply->code != NULL && reply->code[0] != '\0') {
        err_set_cause(&err, MAX(err_from_name(reply->code), ERR_INVALID),
                      cause_received(reply->cause), "%s refuses: %s", a->record->to,
                      reply->message != NULL ? reply->message : reply->code);
        if (err.code == ERR_EXISTS) /* it was seen running here: somebody moves it, or there are two
                                       copies. Nothing was done that may count as moved */
            err.code = ERR_CONFLICT;
        if (may_pass(err.code))
            a->outcome = err; /* should the permit run out meanwhile */
        else
            action_undone(a, s, &err);
        return false;
    }
    bool whole = reply->kind_case == SKEIN__REPLY__KIND_RESERVED && reply->reserved->id != NULL &&
                 reply->reserved->migration_address != NULL &&
                 (a->move.restarts || (msec)reply->reserved->expires_at_ms > s->now.wall);
    if (!whole) /* a late answer, or a defect: ask again */
        return false;
    replace_copy(&a->record->reservation, reply->reserved->id);
    const ProtobufCBinaryData *seal = &reply->reserved->address_seal;
    free(TAKE_PTR(a->address_seal));
    if (seal->len > 0)
        a->address_seal = xasprintf("%.*s", (int)seal->len, seal->data);
    CODEC_SET(a->record, reserved_until_ms, reply->reserved->expires_at_ms);
    action_journal(a, s, SKEIN__JOURNAL_STATE__JOURNAL_RESERVED);
    return true;
}

void move_reserved(struct exec *e, struct action *a, struct step *s, const Skein__Reply *reply)
{
    struct err err = {0};
    if (!move_keep_reservation(a, s, reply))
        return;
    const struct admin *admin = state_admin(e->state);
    const Skein__Freeze *freeze = admin_freeze(admin, s->now.wall);
    if (a->cancelled) {
        action_undone(a, s, &a->outcome);
    } else if (freeze != NULL) { /* since the voters confirmed: nothing has begun yet */
        err_set(&err, ERR_CANCELLED, "frozen by %s", freeze->vote->person);
        action_forget(e, s, a, &err);
    } else if (s->now.mono < a->start_by_mono) {
        view_set_way(&a->move, reply->reserved->migration_address,
                     reply->reserved->migration_ports);
        if (move_may_begin(e, a, s))
            start(e, a, s);
    } /* else too late: the next tick forgets it, and releases */
}

/* ---- TIDY ---- */

void move_tidy(struct action *a, struct step *s)
{
    action_goto(a, s, EXEC_TIDY, "the VM's old definition is still on this host");
    a->deadline_mono = s->now.mono + EXEC_TIDY_PATIENCE;
    main_job(a, s, HV_TIDY);
}

static void tick_tidy(struct action *a, struct step *s)
{
    char message[2 * HV_NAME_MAX];
    if (s->now.mono >= a->deadline_mono) {
        snprintf(message, sizeof message,
                 "the VM was migrated, but its old definition is still on %.200s", s->conf->host);
        action_done(a, s, message);
    } else if (a->job == 0 && s->now.mono >= a->retry_mono) {
        main_job(a, s, HV_TIDY);
    }
}

/* ---- routing ---- */

/* All was ready, but for the voters' word. True: forgotten. */
static bool tick_asked_again(struct exec *e, struct action *a, struct step *s)
{
    int heard = hear_voters(e, a, s);
    if (heard <= 0)
        return heard < 0;
    if (a->way != NULL)
        a->retry_mono = s->now.mono; /* another look, then */
    else if (move_may_begin(e, a, s))
        start(e, a, s);
    return false;
}

static bool tick_before_start(struct exec *e, struct action *a, struct step *s)
{
    struct err err = a->outcome;
    bool late = action_is_late(a, s); /* an earlier attempt had begun */
    if (a->state == EXEC_CONFIRM && !a->cancelled)
        return tick_confirm(e, a, s); /* its deadline is not later than the permit's */
    if (a->confirm != NULL && !a->cancelled && !late)
        return tick_asked_again(e, a, s);
    if (late && !a->cancelled)
        action_late(a, &err);
    if ((late || a->cancelled) && a->state != EXEC_CONFIRM) {
        action_undone(a, s, &err);
        return false;
    }
    if (s->now.mono >= a->start_by_mono && err.code == ERR_OK && a->state == EXEC_RESERVE)
        err_set(&err, ERR_EXPIRED, "permit %s expired while waiting for a reservation on %s",
                a->record->permit->id, a->record->to);
    if (s->now.mono >= a->start_by_mono && err.code == ERR_OK)
        err_set(&err, ERR_EXPIRED, "permit %s expired in state %s", a->record->permit->id,
                exec_state_name(a->state));
    if (a->cancelled || s->now.mono >= a->start_by_mono) {
        action_forget(e, s, a, &err);
        return true;
    }
    if (a->state == EXEC_LOOK && a->job == 0 && s->now.mono >= a->retry_mono)
        main_job(a, s, a->way != NULL ? a->way->look : HV_LOOK);
    if (a->state == EXEC_RESERVE && s->now.mono >= a->retry_mono)
        ask_reserve(e, a, s);
    return false;
}

bool move_tick(struct exec *e, struct action *a, struct step *s)
{
    if (carry_is(a) && (a->state == EXEC_RUNNING || a->state == EXEC_ADOPTED)) {
        carry_tick(a, s);
        return false;
    }
    switch (a->state) {
    case EXEC_CONFIRM:
    case EXEC_LOOK:
    case EXEC_PRECHECK:
    case EXEC_RESERVE:
        return tick_before_start(e, a, s);
    case EXEC_RUNNING:
        move_tick_running(e, a, s);
        break;
    case EXEC_ADOPTED:
        move_tick_adopted(e, a, s);
        break;
    case EXEC_TIDY:
        tick_tidy(a, s);
        break;
    case EXEC_ANNOUNCE: /* execution/power.c's */
    case EXEC_SETTLE:
    case EXEC_DONE:
    case EXEC_UNDONE:
    case EXEC_NEEDS_OPERATOR:
    case EXEC_STATE_COUNT:
        break;
    }
    return false;
}

/* The state's own job came back. May free a. */
static void job_done(struct exec *e, struct action *a, struct step *s,
                     const struct hv_result *result)
{
    a->job = 0;
    if (a->state == EXEC_PRECHECK && result->kind == HV_PRECHECK)
        keep_baseline(a->record, &result->baseline);
    if (a->state == EXEC_PRECHECK)
        prechecked(e, a, s, &result->err);
    else if (a->state == EXEC_TIDY && result->err.code == ERR_OK)
        action_done(a, s, "");
    else if (a->state == EXEC_LOOK && result->err.code == ERR_OK)
        looked(e, a, s, &result->seen);
    else
        a->retry_mono = s->now.mono + EXEC_RETRY;
}

bool move_hv(struct exec *e, struct action *a, struct step *s, const struct hv_result *result)
{
    if (move_running_hv(e, a, s, result))
        return true;
    if (a->job == 0 || a->job != result->job)
        return false;
    job_done(e, a, s, result);
    return true;
}
