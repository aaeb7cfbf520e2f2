#include "agent/core/driving/facts.h"

#include "agent/core/fleet/reports.h"
#include "agent/core/state/disk_moves.h"
#include "agent/core/state/hosts.h"

bool facts_host_is_off(const struct view *view, const struct state *state, const char *host)
{
    /* The proof stays in the inventory for a moment after the host has returned. */
    const struct view_host *seen = view_find(view, host);
    return ha_is_proven_lost(ha_host(state_ha(state), host)) &&
           (seen == NULL || !view_reachable(seen));
}

bool facts_host_is_reachable(const struct drive *v, const char *host)
{
    if (strcmp(host, v->driver->term->conf->host) == 0)
        return true;
    const struct view_host *h = view_find(v->view, host);
    return h != NULL && view_reachable(h);
}

bool facts_hypervisor_works(const struct drive *v, const char *name)
{
    return facts_host_is_reachable(v, name) &&
           reports_hypervisor_works(view_find(v->view, name), v->s);
}

bool facts_hypervisor_is_down(const struct drive *v, const char *name)
{
    return facts_host_is_reachable(v, name) &&
           reports_hypervisor_is_down(view_find(v->view, name), v->s);
}

bool facts_vm_was_taken_to(const struct drive *v, const char *host, msec since)
{
    FOR_EACH_PLAN_NEWEST_FIRST (other, v->state) {
        if (other == v->p)
            continue;
        FOR_EACH_ITEM_OF_SUBJECT (item, other, v->i->move) {
            bool has_arrived = plan_item_state(item) == SKEIN__ACTION_STATE__ACTION_SUCCEEDED &&
                               strcmp(item->move->to, host) == 0;
            if (has_arrived && (msec)item->report->ended_at_ms > since)
                return true;
        }
    }
    return false;
}

static bool is_off(const struct drive *v, const char *host)
{
    return facts_host_is_off(v->view, v->state, host);
}

/* Returns why the host will take no further part in any action, to be freed, or NULL. */
static char *explain_absence(const struct drive *v, const char *host)
{
    if (state_host_is_removed(v->state, host))
        return xasprintf("%s has been removed from the cluster", host);
    return is_off(v, host) ? xasprintf("%s has failed and is powered off", host) : NULL;
}

static bool cancel_if_absent(const struct drive *v, const char *host)
{
    _cleanup_(freep) char *why = explain_absence(v, host);
    if (why == NULL)
        return false;
    driver_found(v, SKEIN__ACTION_STATE__ACTION_CANCELLED, ERR_UNAVAILABLE, why, "");
    return true;
}

/* High availability plans a restart only if no host can still be running the VM. */
static const struct plan *find_recovery_from(const struct drive *v, const char *host)
{
    FOR_EACH_PLAN_NEWEST_FIRST (newer, v->state) {
        if (newer == v->p)
            break;
        if (work_kind_of(newer->body) != WORK_RECOVERY)
            continue;
        FOR_EACH_ITEM_OF_SUBJECT (restart, newer, v->i->move)
            if (text_is(restart->move->previous, host))
                return newer;
    }
    return NULL;
}

static bool was_interrupted_on_source(const struct drive *v)
{
    return find_recovery_from(v, v->i->move->from) != NULL;
}

/* Returns why the action of a source that is off cannot have succeeded, or NULL if it may have. */
static const char *find_proof_of_failure(const struct drive *v)
{
    if (was_interrupted_on_source(v))
        return "high availability has taken over the VM";
    if (plan_move_is_in_place(v->i->move))
        return "the VM's host is off";
    const struct side *destination = &v->run->to;
    if (destination->known && !destination->present && !v->run->has_arrived)
        return "the VM is not on the destination";
    return NULL;
}

/* The definition from which the VM restarts decides which of the two images is in use. */
static bool end_disk_move_if_source_is_off(const struct drive *v)
{
    const char *source = v->i->move->from;
    if (!is_off(v, source))
        return false;
    if (disk_move_is_recorded(v->state, v->i)) {
        driver_found(v, SKEIN__ACTION_STATE__ACTION_SUCCEEDED, ERR_OK,
                     "the host failed after the move, so the old image may remain",
                     "the VM's stored definition names the copy");
        return true;
    }
    if (!was_interrupted_on_source(v))
        return false;
    _cleanup_(freep) char *why =
        xasprintf("%s failed during the action, and is powered off; the copy may remain", source);
    driver_found_cause(v, SKEIN__ACTION_STATE__ACTION_FAILED, ERR_UNAVAILABLE, CAUSE_HOST_AWAY, why,
                       "high availability restarts the VM from the old image");
    return true;
}

static bool end_if_source_is_off(const struct drive *v)
{
    if (v->i->move->type == PLAN_COPY_STORAGE)
        return end_disk_move_if_source_is_off(v);
    const char *source = v->i->move->from;
    const char *proof = is_off(v, source) ? find_proof_of_failure(v) : NULL;
    if (proof == NULL)
        return false;
    _cleanup_(freep) char *why =
        xasprintf("%s failed during the action, and is powered off", source);
    driver_found_cause(v, SKEIN__ACTION_STATE__ACTION_FAILED, ERR_UNAVAILABLE, CAUSE_HOST_AWAY, why,
                       proof);
    return true;
}

/* A VM that ran on the destination with its definition cannot vanish in a crash. If it is gone, it
 * was deleted or migrated again, which a source that has missed the arrival cannot know. */
static bool succeed_if_removed_after_arrival(const struct drive *v)
{
    const struct plan_move *m = v->i->move;
    const struct view_host *to = view_find(v->view, m->to);
    if (m->type != PLAN_MIGRATE)
        return false;
    enum tri is_on_destination = reports_has_vm(to, v->s, m->uuid, v->run->permit_since);
    const Skein__VmDetail *vm = view_vm_on(v->view, m->to, m->uuid);
    bool runs = is_on_destination == TRI_YES && vm->state == SKEIN__VM_STATE__VM_RUNNING;
    if (runs && vm->persistent && !vm->carried)
        v->run->has_arrived = true;
    if (!v->run->has_arrived || is_on_destination != TRI_NO)
        return false;
    const struct view_host *from = view_find(v->view, m->from);
    if (reports_has_vm(from, v->s, m->uuid, v->run->permit_since) != TRI_NO)
        return false;
    driver_found(v, SKEIN__ACTION_STATE__ACTION_SUCCEEDED, ERR_OK,
                 "the VM was removed from the destination after the migration",
                 "seen running and defined on the destination, and later on neither host");
    return true;
}

/* The source cannot confirm the arrival if the destination has failed right after it. The restart
 * does not prove an arrival either, because a user may have deleted the VM on the source. */
static bool end_if_interrupted_on_destination(const struct drive *v)
{
    const struct plan_move *m = v->i->move;
    bool is_undecided = plan_item_state(v->i) == SKEIN__ACTION_STATE__ACTION_UNKNOWN;
    if (m->type != PLAN_MIGRATE || !is_undecided || v->i->permit == NULL)
        return false;
    const struct plan *recovery = find_recovery_from(v, m->to);
    if (recovery == NULL || recovery->made_at < (msec)v->i->permit->issued_at_ms)
        return false;
    const char *evidence = "high availability has taken over the VM from the destination";
    if (v->run->has_arrived)
        driver_found(v, SKEIN__ACTION_STATE__ACTION_SUCCEEDED, ERR_OK,
                     "the destination failed after the migration", evidence);
    else
        driver_found_cause(v, SKEIN__ACTION_STATE__ACTION_FAILED, ERR_UNAVAILABLE, CAUSE_HOST_AWAY,
                           "the destination failed before it reported the VM's arrival", evidence);
    return true;
}

static bool end_standby_if_absent(const struct drive *v)
{
    const char *host = v->i->move->to;
    if (host_phase_explains_silence(host_record_phase(state_power(v->state, host))))
        return false;
    if (plan_item_state(v->i) == SKEIN__ACTION_STATE__ACTION_PENDING)
        return cancel_if_absent(v, host);
    _cleanup_(freep) char *why = explain_absence(v, host);
    if (why != NULL)
        driver_found_cause(v, SKEIN__ACTION_STATE__ACTION_FAILED, ERR_UNAVAILABLE, CAUSE_HOST_AWAY,
                           why, "");
    return why != NULL;
}

/* The source finds the VM on neither host if it was restarted on a third one meanwhile. */
static bool fail_if_restarted_elsewhere(const struct drive *v)
{
    const struct plan_move *m = v->i->move;
    const struct plan *recovery = find_recovery_from(v, m->from);
    const Skein__VmRecord *vm = ha_vm(state_ha(v->state), m->uuid);
    if (m->type != PLAN_MIGRATE || recovery == NULL || vm == NULL || v->i->permit == NULL)
        return false;
    bool is_elsewhere = !text_is(vm->host, m->from) && !text_is(vm->host, m->to);
    if (!is_elsewhere || recovery->made_at < (msec)v->i->permit->issued_at_ms)
        return false;
    driver_found_cause(v, SKEIN__ACTION_STATE__ACTION_FAILED, ERR_UNAVAILABLE, CAUSE_HOST_AWAY,
                       "the VM stopped during the migration",
                       "high availability has taken over the VM");
    return true;
}

bool facts_settle_action(const struct drive *v)
{
    const struct plan_move *m = v->i->move;
    if (m->type == PLAN_STANDBY)
        return end_standby_if_absent(v);
    /* Being off is normal for a wake-up, and the inventory decides about a restart. */
    if (plan_move_is_power(m) || m->definition_digest != NULL)
        return false;
    if (!plan_item_live(v->i))
        return cancel_if_absent(v, m->from) || cancel_if_absent(v, m->to);
    if (plan_item_state(v->i) == SKEIN__ACTION_STATE__ACTION_UNKNOWN &&
        fail_if_restarted_elsewhere(v))
        return true;
    return end_if_source_is_off(v) || succeed_if_removed_after_arrival(v) ||
           end_if_interrupted_on_destination(v);
}

bool facts_settle_late(const struct drive *v)
{
    if (v->i->move->type == PLAN_STANDBY)
        return end_standby_if_absent(v);
    if (v->i->move->type == PLAN_COPY_STORAGE)
        return end_disk_move_if_source_is_off(v);
    return was_interrupted_on_source(v) &&
           (end_if_source_is_off(v) || fail_if_restarted_elsewhere(v));
}
