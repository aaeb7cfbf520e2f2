/* execution/disk.c - a disk of a VM that stays goes to another pool of its host.
 *
 * The copy is the hypervisor's work, and every call a short one. Its name is this attempt's alone
 * and follows from the journal: so there is one loop, for this life and for those before it, which
 * looks where the disk is and does what comes next. Once the VM uses the copy there is no way back,
 * and none is needed. What is left over, the old file or a copy that did not get whole, is removed
 * when nothing is seen to use it. */
#include <ctype.h>
#include <stdio.h>

#include "agent/core/base/copy_verdict.h"
#include "agent/core/execution/action.h"
#include "agent/core/state/disk_moves.h"
#include "proto/codec.h"

#define LOOK_EVERY 1000

static void order(struct action *a, struct step *s, enum hv_kind kind)
{
    if (a->job != 0 && s->now.mono - a->job_mono < EXEC_JOB_PATIENCE)
        return;
    a->job = action_job(a, s, kind);
    a->job_mono = s->now.mono;
}

/* "web1-vda-3f9c01d2a7b4" */
static void name_copy(struct action *a)
{
    char vm[64];
    snprintf(vm, sizeof vm, "%s", a->record->vm);
    for (char *c = vm; *c != '\0'; c++)
        if (!isalnum((unsigned char)*c) && *c != '.' && *c != '_')
            *c = '-';
    snprintf(a->move.copy, sizeof a->move.copy, "%s-%s-%.*s", vm, a->move.how.disks,
             DISK_MOVE_NAME_DIGITS, a->record->permit->id);
}

static void keep_evidence(struct action *a, const struct hv_disk *d)
{
    static const char *const places[] = {
        [HV_DISK_OLD] = "is at its old location",
        [HV_DISK_COPYING] = "is being copied",
        [HV_DISK_WHOLE] = "is copied, but the VM does not use the copy yet",
        [HV_DISK_NEW] = "is at its new location",
        [HV_DISK_BUSY] = "has a block job that Skein did not start"};

    _cleanup_(freep) char *text =
        xasprintf("%s: %s %s (%s)%s", a->record->from, a->move.how.disks, places[d->place], d->path,
                  d->running ? "" : "; the VM is not running");
    replace_copy(&a->record->evidence, text);
}

/* ---- before the order ---- */

/* Journal first, as for a move; with it the file that the disk is now. */
static void begin(struct exec *e, struct action *a, struct step *s, const char *path)
{
    Skein__JournalRecord *r = a->record;
    name_copy(a);
    r->before = xcalloc(1, sizeof *r->before);
    r->before[r->n_before++] = xstrdup(path);
    a->run_until_mono = a->deadline_mono = sat_add(s->now.mono, s->conf->action_timeout);
    action_set_running(e, a, s, "the disk can be copied");
    a->migrate = action_job(a, s, HV_DISK_COPY);
    a->migrating = true;
    a->round_mono = s->now.mono;
}

static void looked(struct exec *e, struct action *a, struct step *s, const struct hv_disk *d)
{
    struct err err = {0};
    keep_evidence(a, d);
    if (!d->running)
        err_set(&err, ERR_CONFLICT,
                "%s is not running; only the disk of a running VM can move to another pool",
                a->record->vm);
    else if (d->place != HV_DISK_OLD)
        err_set(&err, ERR_CONFLICT, "a block job is running on disk %s of %s", a->move.how.disks,
                a->record->vm);
    else if (d->path[0] == '\0')
        err_set(&err, ERR_UNSUPPORTED, "disk %s of %s is neither a file nor a block device",
                a->move.how.disks, a->record->vm);
    if (err.code != ERR_OK)
        action_undone(a, s, &err);
    else if (!move_ask_hooks(e, a, s) && action_may_begin(e, a, s))
        begin(e, a, s, d->path);
}

/* ---- the end ---- */

static void tidy(struct action *a, struct step *s, const char *why)
{
    if (a->state != EXEC_SETTLE)
        action_goto(a, s, EXEC_SETTLE, why);
    action_goto(a, s, EXEC_TIDY, why);
    snprintf(a->move.left, sizeof a->move.left, "%s",
             a->finished && a->record->n_before > 0 ? a->record->before[0] : "");
    a->deadline_mono = s->now.mono + EXEC_TIDY_PATIENCE;
    order(a, s, HV_DISK_TIDY);
}

/* kept: why a file is still there; "". */
static void finish(struct action *a, struct step *s, const char *kept)
{
    struct err err = a->outcome;
    if (a->finished) {
        action_done(a, s, kept);
        return;
    }
    if (err.code == ERR_OK && a->cancelled)
        err_set(&err, ERR_CANCELLED, "the plan was cancelled");
    else if (err.code == ERR_OK)
        err_set(&err, ERR_HYPERVISOR, "the disk copy did not complete");
    struct err whole = err;
    if (kept[0] != '\0')
        err_set_cause(&whole, err.code, err.cause, "%.300s; %.150s", err.msg, kept);
    action_undone(a, s, &whole);
}

static void tidied(struct action *a, struct step *s, const struct err *err)
{
    _cleanup_(freep) char *kept =
        err->code != ERR_OK ? xasprintf("a disk file was not deleted: %s", err->msg) : xstrdup("");
    if (copy_verdict_is_loss(err->cause))
        action_needs_operator_for(a, s, err->cause, err->msg);
    else if (err->code != ERR_UNAVAILABLE && err->code != ERR_TIMEOUT)
        finish(a, s, kept);
    else
        a->retry_mono = s->now.mono + EXEC_RETRY;
}

/* ---- after the order ---- */

static void arrived(struct action *a, struct step *s, const struct hv_disk *d)
{
    a->finished = true;
    CODEC_SET(a->record, transferred_mib, d->total_mib);
    action_journal(a, s, SKEIN__JOURNAL_STATE__JOURNAL_FINISHED);
    tidy(a, s, "the VM uses the copy");
}

static void note_progress(const struct exec *e, struct action *a, struct step *s,
                          const struct hv_disk *d)
{
    struct hv_progress *p = &a->progress;
    msec since = s->now.mono - a->progress_mono;
    if (a->progress_mono != 0 && since > 0 && d->done_mib >= p->transferred_mib)
        p->bandwidth_milli_mib_s =
            (uint32_t)MIN((uint64_t)sat_mul((int64_t)(d->done_mib - p->transferred_mib), 1000000) /
                              (uint64_t)since,
                          UINT32_MAX);
    p->running = true;
    p->total_mib = d->total_mib;
    p->transferred_mib = d->done_mib;
    p->remaining_mib = d->total_mib - MIN(d->done_mib, d->total_mib);
    p->elapsed_ms = (uint64_t)MAX(s->now.wall - (msec)a->record->started_at_ms, (msec)0);
    a->progress_mono = MAX(s->now.mono, (msec)1);
    time_limit_follow_progress(e, a, s);
    action_progress(e, a, s,
                    d->place == HV_DISK_WHOLE ? "switching to the copy" : "copying a disk");
}

static void copying(const struct exec *e, struct action *a, struct step *s, const struct hv_disk *d)
{
    if (a->state == EXEC_SETTLE) {
        action_goto(a, s, EXEC_ADOPTED,
                    "a disk copy that began before the agent restarted is still running");
        action_audit_what(a, s, "adopted");
    }
    note_progress(e, a, s, d);
    bool over = s->now.mono >= a->run_until_mono;
    if (over && a->outcome.code == ERR_OK)
        time_limit_explain(a, s, &a->outcome);
    if (over || a->cancelled)
        order(a, s, HV_DISK_ABORT);
    else if (d->place == HV_DISK_WHOLE)
        order(a, s, HV_DISK_PIVOT);
}

/* Nothing is copied, or not any more. An order of an earlier life may still be on its way. */
static void stayed(struct action *a, struct step *s)
{
    if (a->migrating)
        return;
    if (a->state != EXEC_SETTLE)
        action_goto(a, s, EXEC_SETTLE, "the disk copy is no longer running");
    if (a->agreed_mono == 0)
        a->agreed_mono = MAX(s->now.mono, (msec)1);
    msec patience = a->migrate != 0 ? EXEC_AGREE : EXEC_AGREE_ODD;
    if (s->now.mono - a->agreed_mono >= patience)
        tidy(a, s, "the disk is at its old location");
}

static void seen(const struct exec *e, struct action *a, struct step *s, const struct hv_disk *d)
{
    keep_evidence(a, d);
    a->deadline_mono = sat_add(s->now.mono, s->conf->action_timeout);
    if (d->place != HV_DISK_OLD && d->place != HV_DISK_BUSY)
        a->agreed_mono = 0;
    switch (d->place) {
    case HV_DISK_NEW:
        arrived(a, s, d);
        break;
    case HV_DISK_COPYING:
    case HV_DISK_WHOLE:
        copying(e, a, s, d);
        break;
    case HV_DISK_OLD:
    case HV_DISK_BUSY:
        stayed(a, s);
        break;
    }
}

static void seen_again(struct action *a, struct step *s, enum hv_disk_place place)
{
    _cleanup_(freep) char *uses =
        xasprintf("the VM uses the copy; its old file may still exist: %s",
                  a->record->n_before > 0 ? a->record->before[0] : "?");
    if (copy_verdict_is_loss(a->record->cause))
        action_await_acknowledgement(a, s);
    else if (place == HV_DISK_NEW)
        action_resolved(a, s, true, uses);
    else if (place == HV_DISK_OLD)
        action_resolved(a, s, false, "the disk is at its old location");
}

/* ---- driven by exec.c ---- */

static void disk_tick(struct exec *e _unused_, struct action *a, struct step *s)
{
    msec now = s->now.mono, since = now - a->round_mono;
    if (a->state == EXEC_TIDY) {
        if (now >= a->deadline_mono)
            finish(a, s, "a file may remain, because the hypervisor is not responding");
        else if (a->job == 0 && now >= a->retry_mono)
            order(a, s, HV_DISK_TIDY);
        return;
    }
    if (now >= a->deadline_mono) { /* not a word since */
        const char *cause = a->here.err.code == ERR_NOT_FOUND
                                ? "the VM, its disk or the pool is no longer on the host"
                                : "the hypervisor is not responding";
        _cleanup_(freep) char *why = xasprintf("%s, so the location of the disk is unknown", cause);
        if (a->state != EXEC_SETTLE)
            action_goto(a, s, EXEC_SETTLE, cause);
        action_needs_operator(a, s, why);
    } else if (since >= (a->look_job != 0 ? EXEC_JOB_PATIENCE : LOOK_EVERY)) {
        action_start_vm_state_query(a, s);
    }
}

static void disk_watch(struct action *a, struct step *s)
{
    name_copy(a); /* an earlier life may have given it up */
    action_query_vm_state_if_due(a, s);
}

static void disk_adopt(struct action *a, struct step *s)
{
    name_copy(a);
    a->run_until_mono = a->deadline_mono = sat_add(s->now.mono, s->conf->action_timeout);
}

/* No look is different from this one: there is no such disk, or no such pool. */
static bool is_final(enum err_code code)
{
    return code == ERR_NOT_FOUND || code == ERR_INVALID || code == ERR_UNSUPPORTED ||
           code == ERR_INCOMPATIBLE;
}

static void look_failed(struct action *a, struct step *s, const struct err *err)
{
    a->retry_mono = s->now.mono + EXEC_RETRY;
    if (is_final(err->code))
        action_undone(a, s, err);
}

static void job_ended(struct exec *e, struct action *a, struct step *s,
                      const struct hv_result *result)
{
    bool well = result->err.code == ERR_OK;
    a->job = 0;
    if (result->kind == HV_ASK)
        action_asked(e, a, s, &result->err);
    else if (a->state == EXEC_LOOK && well)
        looked(e, a, s, &result->disk);
    else if (a->state == EXEC_LOOK)
        look_failed(a, s, &result->err);
    else if (a->state == EXEC_TIDY)
        tidied(a, s, &result->err);
    else if (!well && result->kind == HV_DISK_PIVOT && !action_is_terminal(a))
        a->outcome = result->err; /* it is tried again; should it never succeed */
}

static bool disk_hv(struct exec *e, struct action *a, struct step *s,
                    const struct hv_result *result)
{
    if (a->job != 0 && a->job == result->job) {
        job_ended(e, a, s, result);
        return true;
    }
    if (a->migrating && a->migrate == result->job) {
        a->migrating = false;
        if (result->err.code == ERR_TIMEOUT || result->err.code == ERR_UNAVAILABLE)
            a->migrate = 0; /* it may still be on its way */
        if (result->err.code != ERR_OK && !action_is_terminal(a))
            a->outcome = result->err;
        return true;
    }
    if (a->look_job == 0 || a->look_job != result->job)
        return false;
    a->look_job = 0;
    bool begun = a->state == EXEC_RUNNING || a->state == EXEC_ADOPTED || a->state == EXEC_SETTLE;
    a->here.err = result->err;
    /* Waiting does not bring a deleted VM back. The next good answer restores the deadline. */
    if (result->err.code == ERR_NOT_FOUND && begun)
        a->deadline_mono = MIN(a->deadline_mono, s->now.mono + EXEC_AGREE_ODD);
    if (result->err.code == ERR_OK && begun)
        seen(e, a, s, &result->disk);
    else if (result->err.code == ERR_OK && a->state == EXEC_NEEDS_OPERATOR)
        seen_again(a, s, result->disk.place);
    return true;
}

const struct action_way disk_way = {.look = HV_DISK_LOOK,
                                    .adopt = disk_adopt,
                                    .tick = disk_tick,
                                    .watch = disk_watch,
                                    .hv = disk_hv};
