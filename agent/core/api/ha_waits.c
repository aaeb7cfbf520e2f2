/* api/ha_waits.c - explains why a protected VM has not been restarted yet. */
#include "agent/core/api/ha.h"
#include "agent/core/ha/failures.h"
#include "agent/core/ha/whole.h"
#include "agent/core/state/disk_moves.h"
#include "proto/base/shell.h"

/* A holder that is not lost has claimed the VM in order to start it. */
static bool is_starting(const struct api_context *c, const Skein__VmRecord *vm,
                        const struct err *why)
{
    return why->code == ERR_UNAVAILABLE &&
           !ha_is_lost(ha_host(state_ha(c->state), vm->holders[0]->host));
}

static int explain_crash(const Skein__VmRecord *vm, struct err *err)
{
    const struct shell_line command = shell_format_command(
        "skein ha restart %s", shell_choose_vm_name_or_uuid(vm->name, vm->uuid));
    if (vm->missing)
        return err_set(err, ERR_DENIED,
                       "VM %s has disappeared from %s; if it runs nowhere else, run: %s", vm->name,
                       vm->host, command.text);
    if (ha_vm_is_missing(vm))
        return err_set(err, ERR_DENIED,
                       "no host has run VM %s since the restore or recovery; it was on %s, or has "
                       "been deleted; to start it, run: %s",
                       vm->name, vm->host, command.text);
    if (ha_vm_is_down_after_crash(vm))
        return err_set(err, ERR_DENIED,
                       "VM %s has crashed %zu times within an hour, so Skein no longer restarts "
                       "it; to start it, run: %s",
                       vm->name, vm->n_crashes_ms, command.text);
    return err_set(err, ERR_DENIED, "VM %s has crashed; to start it, run: %s", vm->name,
                   command.text);
}

static int explain_attempt(const struct api_context *c, const struct plan *p,
                           const struct plan_item *item, struct err *err)
{
    const struct plan_move *m = item->move;
    const Skein__Progress *progress =
        c->duty != NULL ? driver_progress_of(leader_get_driver(c->duty), p->body->id, m->id) : NULL;
    if (plan_state_waits(p->state))
        return err_set(err, ERR_DENIED, "VM %s waits for the approval of plan %s", m->vm,
                       p->body->id);
    if (progress != NULL && progress->phase != NULL &&
        strncmp(progress->phase, "waiting", strlen("waiting")) == 0)
        return err_set(err, ERR_UNAVAILABLE, "VM %s is %s on %s", m->vm, progress->phase, m->to);
    if (plan_item_state(item) == SKEIN__ACTION_STATE__ACTION_FAILED &&
        item->report->message != NULL)
        return err_set(err, ERR_UNAVAILABLE,
                       "the last start of VM %s on %s failed, and Skein tries again: %s", m->vm,
                       m->to, item->report->message);
    return 0;
}

/* Sets err from the most recent restart attempt of this outage that failed or was blocked. */
static int explain_attempts(const struct api_context *c, const Skein__VmRecord *vm, struct err *err)
{
    const struct plan_move subject = {.type = PLAN_START, .uuid = vm->uuid};
    FOR_EACH_PLAN_NEWEST_FIRST (p, c->state) {
        if (!plan_class_is_recovery(p->body->class))
            continue;
        for (const struct plan_move *m = NULL;
             (m = plan_body_next_of_subject(p->body, &subject, m)) != NULL;) {
            if (m->type == PLAN_START && m->down_since == (msec)vm->down_since_ms &&
                explain_attempt(c, p, &p->items[m - p->body->moves], err) < 0)
                return -(int)err->code;
        }
    }
    return 0;
}

bool api_ha_restart_is_blocked(const struct api_context *c, const Skein__VmRecord *vm,
                               struct err *ret_why)
{
    if (!vm->protect || (vm->state != HA_RECORD(INTERRUPTED) && vm->state != HA_RECORD(CRASHED)))
        return false;
    if (vm->state == HA_RECORD(CRASHED))
        return explain_crash(vm, ret_why) < 0;
    if (ha_check_restart(state_ha(c->state), vm, ret_why) < 0 && !is_starting(c, vm, ret_why))
        return true;
    if (disk_move_check_restart(c->state, vm, ret_why) < 0)
        return true;
    const char *why =
        c->duty != NULL ? needs_restart_waits(leader_get_needs(c->duty), vm->uuid) : NULL;
    if (why != NULL)
        return err_set(ret_why, ERR_CAPACITY, "VM %s waits: %s", vm->name, why) < 0;
    return explain_attempts(c, vm, ret_why) < 0;
}
