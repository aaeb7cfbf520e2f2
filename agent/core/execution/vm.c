/* execution/vm.c - a VM is shut down, or saved to disk, where it is: what a drain does with one
 * that can go nowhere, where people ordered that.
 *
 * The guest is asked, never killed: one that does not go down in time runs on, and the action is
 * undone. What became of it shows in the VM's own state, in nothing else. An agent that was
 * restarted looks, and asks no more, because a user may have started the VM again meanwhile. */
#include <stdio.h>

#include "agent/core/execution/action.h"

#define LOOK_EVERY 1000
/* A guest that is still booting misses the request to shut down, so the request is repeated. */
#define REPEAT_MS 10000
#define LAST_CHANCE_MS 30000 /* after a restart of the agent; most guests are off by then */

static bool is_suspend(const struct action *a)
{
    return a->type == PLAN_SUSPEND;
}

static void keep_evidence(struct action *a, const struct hv_seen *seen)
{
    _cleanup_(freep) char *text = xasprintf(
        "%s: %s%s%s%s", a->record->from,
        !seen->present                               ? "absent"
        : seen->state == SKEIN__VM_STATE__VM_STOPPED ? "shut off"
        : seen->state == SKEIN__VM_STATE__VM_RUNNING ? "running"
                                                     : "neither running nor shut off",
        seen->reason[0] != '\0' ? " (" : "", seen->reason, seen->reason[0] != '\0' ? ")" : "");
    replace_copy(&a->record->evidence, text);
}

/* Journal first, as for a move. */
static void begin(struct exec *e, struct action *a, struct step *s)
{
    msec patience = time_limit_for_estimate(s, a->estimate_ms);
    a->run_until_mono = sat_add(s->now.mono, patience);
    a->move.timeout_ms = (uint32_t)MIN(patience, (msec)UINT32_MAX);
    action_set_running(e, a, s, "the VM runs on this host");
    a->migrate = action_job(a, s, is_suspend(a) ? HV_SUSPEND : HV_SHUTDOWN);
    a->migrating = true;
    a->repeat_mono = is_suspend(a) ? 0 : s->now.mono + REPEAT_MS;
}

/* The job has no plan, because skein-hostd accepts a plan only once. */
static void repeat_request_if_due(struct action *a, struct step *s)
{
    if (a->repeat_mono == 0 || s->now.mono < a->repeat_mono)
        return;
    if (a->migrating || a->repeat_job != 0)
        return;
    struct hv_job job = {
        .kind = HV_SHUTDOWN, .move = a->move, .begin_by_mono = s->now.mono + REPEAT_MS};
    job.move.run = a->run;
    a->repeat_job = effect_job(s, OWNER_EXEC, &job);
    a->repeat_mono = s->now.mono + REPEAT_MS;
}

void vm_note_leader_query(struct action *a, const Skein__StartAction *query)
{
    if (!query->gives_way || action_is_terminal(a) || a->outcome.code != ERR_OK)
        return;
    if (action_has_started(a))
        err_set(&a->outcome, ERR_CANCELLED,
                "%s has not shut down yet, and other work cannot wait for it", a->record->vm);
}

/* Before the order. */
static void looked(struct exec *e, struct action *a, struct step *s, const struct hv_seen *seen)
{
    struct err err = {0};
    keep_evidence(a, seen);
    a->run = seen->run;
    if (!seen->present)
        err_set(&err, ERR_NOT_FOUND, "%s is no longer on this host", a->record->vm);
    else if (seen->state == SKEIN__VM_STATE__VM_STOPPED)
        err_set(&err, ERR_EXISTS, "%s is no longer running", a->record->vm);
    else if (seen->job)
        err_set(&err, ERR_CONFLICT, "another job is running on %s", a->record->vm);
    else if (seen->state != SKEIN__VM_STATE__VM_RUNNING)
        err_set(&err, ERR_CONFLICT, "%s is not running on this host", a->record->vm);
    else if (!seen->persistent)
        err_set(&err, ERR_CONFLICT, "%s is transient, so stopping it would delete it",
                a->record->vm);
    if (err.code != ERR_OK)
        action_undone(a, s, &err);
    else if (!move_ask_hooks(e, a, s) && action_may_begin(e, a, s))
        begin(e, a, s);
}

static void settle(struct action *a, struct step *s, const char *why)
{
    action_goto(a, s, EXEC_SETTLE, why);
    a->deadline_mono = s->now.mono + EXEC_JOB_PATIENCE;
    action_start_vm_state_query(a, s);
}

/* It runs on: because it was not asked, or because it does not listen. */
static void runs_on(struct action *a, struct step *s)
{
    struct err err = a->outcome;
    if (err.code == ERR_OK && a->cancelled)
        err_set(&err, ERR_CANCELLED,
                "the plan was cancelled; a guest that already received the request may still shut "
                "down");
    else if (err.code == ERR_OK && !is_suspend(a) && a->repeat_mono == 0)
        /* The guest may have missed the request, or may have been started again since. */
        err_set(&err, ERR_TIMEOUT, "the agent was restarted during the shutdown, and %s is running",
                a->record->vm);
    else if (err.code == ERR_OK)
        err_set_cause(&err, ERR_TIMEOUT, CAUSE_SHUTDOWN_IGNORED,
                      "%s is still running after the request to stop", a->record->vm);
    action_undone(a, s, &err);
}

/* The VM has stopped between two looks, and a user has started it again. */
static bool has_started_again(const struct action *a, const struct hv_seen *seen)
{
    return a->run != 0 && seen->run != 0 && seen->run != a->run;
}

/* The VM had a definition, so only a user or another tool can have taken it away. */
static void end_without_vm(struct action *a, struct step *s)
{
    struct err err;
    if (a->state == EXEC_RUNNING)
        action_goto(a, s, EXEC_SETTLE, "the VM has left this host");
    err_set(&err, ERR_CONFLICT, "%s was migrated or deleted outside Skein before it had stopped",
            a->record->vm);
    action_undone(a, s, &err);
}

/* After the order. */
static void seen_after(struct action *a, struct step *s, const struct hv_seen *seen)
{
    bool over = s->now.mono >= a->run_until_mono || a->cancelled || a->outcome.code != ERR_OK;
    keep_evidence(a, seen);
    if (seen->present && seen->state == SKEIN__VM_STATE__VM_STOPPED) {
        if (a->state == EXEC_RUNNING)
            action_goto(a, s, EXEC_SETTLE, "the VM is shut off");
        action_done(a, s, "");
    } else if (has_started_again(a, seen)) {
        if (a->state == EXEC_RUNNING)
            action_goto(a, s, EXEC_SETTLE, "the VM has been shut off");
        action_done(a, s, "the VM has stopped, and was started again outside Skein");
    } else if (!seen->present) {
        end_without_vm(a, s);
    } else if (a->state == EXEC_SETTLE && over && !seen->job) {
        runs_on(a, s);
    } else if (a->state == EXEC_RUNNING && over && !a->migrating) {
        settle(a, s, a->outcome.code != ERR_OK ? a->outcome.msg : "the action has timed out");
    } else if (a->state == EXEC_RUNNING && !over && seen->state == SKEIN__VM_STATE__VM_RUNNING) {
        repeat_request_if_due(a, s);
    }
}

static void seen_again(struct action *a, struct step *s, const struct hv_seen *seen)
{
    keep_evidence(a, seen);
    if (seen->present && seen->state == SKEIN__VM_STATE__VM_STOPPED)
        action_resolved(a, s, true, "the VM is shut off");
    else if (seen->present && seen->state == SKEIN__VM_STATE__VM_RUNNING && !seen->job)
        action_resolved(a, s, false, "it runs on");
    else if (!seen->present)
        action_resolved(a, s, false, "the VM was migrated or deleted outside Skein");
}

/* A save runs for as long as it advances. Aborting a stalled save resumes the guest. */
static void follow_save(const struct exec *e, struct action *a, struct step *s,
                        const struct hv_progress *progress)
{
    a->progress = *progress;
    time_limit_follow_progress(e, a, s);
    a->deadline_mono = MAX(a->deadline_mono, a->run_until_mono);
    action_progress(e, a, s, "saving the memory");
    if (s->now.mono < a->run_until_mono)
        return;
    if (a->outcome.code == ERR_OK)
        time_limit_explain(a, s, &a->outcome);
    if (a->migrating) /* after a restart of the agent, the job may be a user's */
        move_abort(a, s);
}

static void vm_tick(struct exec *e _unused_, struct action *a, struct step *s)
{
    msec since = s->now.mono - a->round_mono;
    if (a->state != EXEC_RUNNING && a->state != EXEC_SETTLE)
        return;
    if (is_suspend(a))
        move_poll_progress(a, s);
    if (a->look_job != 0 && since >= EXEC_JOB_PATIENCE)
        a->look_job = 0;
    if (a->state == EXEC_SETTLE && s->now.mono >= sat_add(a->deadline_mono, EXEC_ABORT_GRACE)) {
        action_needs_operator(a, s, "the hypervisor does not report the VM's state");
        return;
    }
    if (a->state == EXEC_RUNNING && a->migrating &&
        s->now.mono >= sat_add(a->run_until_mono, EXEC_ABORT_GRACE)) {
        a->migrating = false;
        settle(a, s, "the hypervisor did not respond to the request to stop the VM");
    } else if (a->look_job == 0 && since >= LOOK_EVERY) {
        action_start_vm_state_query(a, s);
    }
}

static void vm_adopt(struct action *a, struct step *s)
{
    time_limit_start(a, s);
    /* The guest is not asked again, so it gets only the rest of its time. */
    msec elapsed = MAX(sat_sub(s->now.wall, (msec)a->record->started_at_ms), (msec)0);
    msec rest = MAX(a->run_until_mono - s->now.mono - elapsed, (msec)LAST_CHANCE_MS);
    if (!is_suspend(a))
        a->run_until_mono = MIN(a->run_until_mono, s->now.mono + rest);
    a->deadline_mono = a->run_until_mono; /* it may still be on its way down */
}

static bool vm_hv(struct exec *e, struct action *a, struct step *s, const struct hv_result *result)
{
    bool well = result->err.code == ERR_OK;
    if (a->migrate != 0 && a->migrate == result->job) {
        a->migrate = 0;
        a->migrating = false;
        if (!action_is_terminal(a) && !well && a->abort_mono == 0)
            a->outcome = result->err;
        return true;
    }
    if (a->repeat_job != 0 && a->repeat_job == result->job) {
        a->repeat_job = 0; /* if it has failed, the first request still stands */
        return true;
    }
    if (a->progress_job != 0 && a->progress_job == result->job) {
        a->progress_job = 0;
        if (well && result->progress.running && !action_is_terminal(a))
            follow_save(e, a, s, &result->progress);
        return true;
    }
    if (a->job != 0 && a->job == result->job) { /* LOOK, before the order */
        a->job = 0;
        if (a->state == EXEC_LOOK && result->kind == HV_ASK)
            action_asked(e, a, s, &result->err);
        else if (a->state == EXEC_LOOK && well)
            looked(e, a, s, &result->seen);
        else
            a->retry_mono = s->now.mono + EXEC_RETRY;
        return true;
    }
    if (a->look_job == 0 || a->look_job != result->job)
        return false;
    a->look_job = 0;
    if (well && !action_is_terminal(a))
        seen_after(a, s, &result->seen);
    else if (well && a->state == EXEC_NEEDS_OPERATOR)
        seen_again(a, s, &result->seen);
    return true;
}

const struct action_way vm_way = {.look = HV_LOOK,
                                  .adopt = vm_adopt,
                                  .tick = vm_tick,
                                  .watch = action_query_vm_state_if_due,
                                  .hv = vm_hv};
