/* execution/start.c - the start action: define a VM on this host if necessary, and start it.
 *
 * The host reads the VM's size and tags from the definition itself, and reserves capacity in the
 * same way as for an incoming migration. The action succeeds only if the VM is then seen running,
 * whatever the start call returned. After a failure, a definition that the action created is
 * removed. A restarted agent observes the VM and does not repeat the start call. */
#include <stdio.h>

#include "agent/core/execution/action.h"
#include "agent/core/orders/freeze.h"
#include "agent/core/state/state.h"

#define LOOK_EVERY 250
#define START_TIMEOUT 150000 /* longer than the shell waits for the start call */
#define SLOW_START_TIMEOUT 3600000
#define LOCK_RETRY 2000
/* A restart waits this long for the storage to release a dead host's disk lock. CephFS needs 300 s.
 */
#define LOCK_TIMEOUT 330000

static bool is_active(const struct hv_seen *seen)
{
    return seen->present && seen->state != SKEIN__VM_STATE__VM_STOPPED;
}

static void keep_evidence(struct action *a, const struct hv_seen *seen)
{
    _cleanup_(freep) char *text =
        xasprintf("%s: %s", a->record->to, seen->present ? settle_state_word(seen) : "not defined");
    replace_copy(&a->record->evidence, text);
}

static void call_start(struct action *a, struct step *s)
{
    a->outcome = a->cancelled ? a->outcome : (struct err){0};
    a->deadline_mono = s->now.mono + START_TIMEOUT;
    a->retry_mono = 0;
    a->migrate = action_job(a, s, HV_START);
}

/* ---- before the start ---- */

void start_continue(struct exec *e, struct action *a, struct step *s)
{
    if (a->cancelled || a->confirm != NULL || (a->move.restarts && !restart_claim(e, a, s)) ||
        !action_may_begin(e, a, s))
        return;
    a->run_until_mono = s->now.mono + LOCK_TIMEOUT;
    action_set_running(e, a, s, "capacity is reserved");
    action_progress(e, a, s, "starting");
    call_start(a, s);
}

static int check_described(const struct action *a, const struct hv_result *result, struct err *err)
{
    const Skein__JournalRecord *r = a->record;
    const Skein__VmDetail *vm = result->vm;
    if (is_active(&result->seen))
        return err_set(err, ERR_EXISTS, "VM %s is already active on %s", r->vm, r->to);
    if (result->seen.present && a->definition != NULL && !a->move.restarts)
        return err_set(err, ERR_CONFLICT,
                       "VM %s is already defined on %s; start it without a definition, or undefine "
                       "it first",
                       r->vm, r->to);
    if (vm->uuid == NULL || strcmp(vm->uuid, r->uuid) != 0 ||
        (a->definition != NULL && (vm->name == NULL || strcmp(vm->name, r->vm) != 0)))
        return err_set(err, ERR_INVALID,
                       "the definition has another name or UUID than VM %s (%s) of the plan", r->vm,
                       r->uuid);
    if (vm->manager != NULL)
        return err_set(err, ERR_DENIED,
                       "MANAGED: VM \"%s\" is managed by %s, so Skein does not start it", r->vm,
                       vm->manager);
    return 0;
}

static void described(struct exec *e, struct action *a, struct step *s,
                      const struct hv_result *result)
{
    struct err err = result->err;
    a->retry_mono = s->now.mono + EXEC_RETRY;
    if (err.code == ERR_UNAVAILABLE || err.code == ERR_TIMEOUT)
        return;
    if (err.code != ERR_OK || check_described(a, result, &err) < 0) {
        action_undone(a, s, &err);
        return;
    }
    a->record->has_persistent = 1;
    a->record->persistent = result->seen.present; /* the definition is not this action's */
    if (a->restart.in_place && result->seen.present)
        free(TAKE_PTR(a->definition));
    if (move_ask_hooks(e, a, s))
        return;
    if (a->record->reservation == NULL)
        move_request_dest_reservation(a, s, result->vm, NULL);
    else
        start_continue(e, a, s);
}

bool start_reply(struct exec *e, struct action *a, struct step *s, const char *from,
                 const Skein__Reply *reply)
{
    if (a->way != &start_way || a->state != EXEC_LOOK || a->request == 0 ||
        a->request != reply->id || strcmp(from, a->record->to) != 0)
        return false;
    if (move_keep_reservation(a, s, reply))
        start_continue(e, a, s);
    return true;
}

/* ---- after the start call ---- */

static void settle(struct action *a, struct step *s, const char *why)
{
    action_goto(a, s, EXEC_SETTLE, why);
    a->deadline_mono = s->now.mono + START_TIMEOUT;
    action_start_vm_state_query(a, s);
}

static void start_returned(const struct exec *e, struct action *a, struct step *s,
                           const struct err *err)
{
    bool locked = err->code != ERR_OK && strcmp(err->cause, CAUSE_DISK_LOCK) == 0;
    if (err->code != ERR_OK)
        a->outcome = *err;
    if (locked && a->move.restarts && !a->cancelled && s->now.mono < a->run_until_mono) {
        action_progress(e, a, s, "waiting for the disk lock");
        a->retry_mono = s->now.mono + LOCK_RETRY;
    } else {
        settle(a, s, err->code == ERR_OK ? "the start call succeeded" : err->msg);
    }
}

static void did_not_start(struct action *a, struct step *s, const struct hv_seen *seen)
{
    struct err err = a->outcome;
    if (seen->present && !a->record->persistent && !a->finished) {
        a->finished = true; /* one attempt: the VM is observed again afterwards */
        a->look_job = action_job(a, s, HV_TIDY);
        return;
    }
    if (err.code == ERR_OK)
        err_set(&err, ERR_HYPERVISOR, "VM %s is not running on %s after the start", a->record->vm,
                a->record->to);
    if (err.code == ERR_EXISTS) /* that code would report the action as skipped */
        err.code = ERR_CONFLICT;
    action_undone(a, s, &err);
}

static void started(struct action *a, struct step *s)
{
    char text[96] = "";
    msec outage = MAX(s->now.wall - a->restart.down_since, (msec)0);
    if (a->restart.down_since > 0)
        snprintf(text, sizeof text, "restarted %lld.%lld s after the failure was detected",
                 (long long)(outage / 1000), (long long)(outage % 1000 / 100));
    action_done(a, s, text);
}

/* QEMU is still starting, which takes minutes if it allocates or pins the memory of a large VM. */
static void wait_for_qemu(struct action *a, const struct step *s)
{
    if (s->now.mono - a->since_mono < SLOW_START_TIMEOUT)
        a->deadline_mono = s->now.mono + START_TIMEOUT;
}

static void seen_after(struct action *a, struct step *s, const struct hv_seen *seen)
{
    bool runs = seen->present && seen->state == SKEIN__VM_STATE__VM_RUNNING;
    keep_evidence(a, seen);
    if (a->state == EXEC_NEEDS_OPERATOR && (runs || !is_active(seen)))
        action_resolved(a, s, runs, runs ? "the VM is running" : "the VM is not running");
    else if (a->state == EXEC_SETTLE && (runs || hv_paused_by_user(seen)))
        started(a, s);
    else if (a->state == EXEC_SETTLE && !is_active(seen))
        did_not_start(a, s, seen);
    else if (a->state == EXEC_SETTLE && seen->job && seen->state == SKEIN__VM_STATE__VM_INCOMING)
        wait_for_qemu(a, s);
}

static void start_tick(struct exec *e, struct action *a, struct step *s)
{
    msec since = s->now.mono - a->round_mono;
    if (a->state == EXEC_RUNNING && a->migrate == 0) { /* it waits for a disk lock */
        if (a->cancelled)
            settle(a, s, "the plan was cancelled");
        else if (s->now.mono >= a->retry_mono &&
                 admin_find_freeze_blocking_ha(state_admin(e->state), s->now.wall) == NULL)
            call_start(a, s);
    } else if (a->state == EXEC_RUNNING && s->now.mono >= a->deadline_mono) {
        settle(a, s, "the hypervisor did not respond to the start call");
    } else if (a->state == EXEC_SETTLE && s->now.mono >= a->deadline_mono) {
        action_needs_operator(a, s, "the VM is neither running nor shut off after the start");
    } else if (a->state == EXEC_SETTLE &&
               since >= (a->look_job != 0 ? EXEC_JOB_PATIENCE : LOOK_EVERY)) {
        action_start_vm_state_query(a, s);
    }
}

static void start_adopt(struct action *a, struct step *s)
{
    a->deadline_mono = s->now.mono + START_TIMEOUT;
    a->round_mono = s->now.mono + EXEC_AGREE; /* libvirt may just have received the call */
    err_set(&a->outcome, ERR_UNAVAILABLE, "the agent of %s was restarted while it started VM %s",
            a->record->to, a->record->vm);
}

static bool start_hv(struct exec *e, struct action *a, struct step *s,
                     const struct hv_result *result)
{
    if (result->job == a->migrate) {
        a->migrate = 0;
        if (a->state == EXEC_RUNNING)
            start_returned(e, a, s, &result->err);
    } else if (result->job == a->job) {
        a->job = 0;
        if (result->kind == HV_ASK)
            action_asked(e, a, s, &result->err);
        else if (!a->cancelled && a->confirm == NULL)
            described(e, a, s, result);
    } else if (result->job == a->look_job) {
        a->look_job = 0;
        if (result->kind == HV_LOOK && result->err.code == ERR_OK)
            seen_after(a, s, &result->seen);
    } else {
        return false;
    }
    return true;
}

const struct action_way start_way = {.look = HV_DESCRIBE,
                                     .adopt = start_adopt,
                                     .tick = start_tick,
                                     .watch = action_query_vm_state_if_due,
                                     .hv = start_hv};
