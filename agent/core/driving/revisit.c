/* revisit.c - ends the actions that needed an operator, once their outcome is known. */
#include <stdio.h>

#include "agent/core/base/copy_verdict.h"
#include "agent/core/driving/driver.h"
#include "agent/core/driving/facts.h"
#include "agent/core/fleet/reports.h"
#include "agent/core/state/disk_moves.h"
#include "agent/core/state/hosts.h"

#define SUCCEEDED SKEIN__ACTION_STATE__ACTION_SUCCEEDED
#define FAILED SKEIN__ACTION_STATE__ACTION_FAILED
#define NEEDS_OPERATOR SKEIN__ACTION_STATE__ACTION_NEEDS_OPERATOR

/* An outcome that needed an operator is decided only by a host that has just reported. */
static bool has_current_vms(const struct step *s, const struct view_host *host)
{
    return reports_are_current(host, s) && view_was_heard_within(host, s->now, LEADER_SEEN_MS);
}

static bool is_asleep(const struct state *state, const char *host)
{
    return host_record_phase(state_power(state, host)) == HOST_PHASE(STANDBY);
}

/* Is this end of a move known not to have the VM? One that was forgotten has nothing; to a planner
 * that has just begun, hosts are only not known yet. */
static bool is_clear(const struct driver *driver, const struct step *s, const struct view *view,
                     const struct state *state, const char *end, const char *uuid)
{
    /* Only an empty host enters standby. */
    if (is_asleep(state, end) || facts_host_is_off(view, state, end))
        return true;
    const struct view_host *host = view_find(view, end);
    if (host == NULL)
        return s->now.mono - driver->term->began >= LEADER_HELD_UP_MS;
    return has_current_vms(s, host) && reports_has_vm(host, s, uuid, REPORTS_ANY_TIME) == TRI_NO;
}

/* A source that reports an outcome itself also reports when that changes. Its report includes
 * evidence, unlike that of a leader on the same host. */
static bool was_reported_by_source(const struct plan_item *item)
{
    return text_is(item->report->reporter, item->move->from) && is_nonempty(item->report->evidence);
}

/* Returns true if the host has no action in progress, and has had time to report those that have
 * ended. That takes both a link and a leader, and the leader's own host has no link. */
static bool is_idle(const struct driver *driver, const struct step *s, const struct view *view,
                    const char *name)
{
    const struct view_host *host = view_find(view, name);
    if (host == NULL || host->summary == NULL || host->summary->in_flight > 0)
        return false;
    return s->now.mono - driver->term->began >= LEADER_HELD_UP_MS &&
           view_time_since(host, VIEW_LINK_CHANGED, s->now) >= LEADER_HELD_UP_MS;
}

/* A source has no record of the migration if it was reinstalled or its journal was lost. It is
 * then idle, and has not reported an intact VM on the destination although it has had time to.
 * A source in standby reports nothing either, although its last summary counts that action. */
static bool source_may_report_arrival(const struct driver *driver, const struct step *s,
                                      const struct view *view, const struct state *state,
                                      const struct plan_item *item, const Skein__VmDetail *vm)
{
    const struct view_host *source = view_find(view, item->move->from);
    if (source == NULL)
        return false;
    if (was_reported_by_source(item))
        return true;
    bool is_intact =
        vm->state == SKEIN__VM_STATE__VM_RUNNING && vm->persistent && vm->n_lost_items == 0;
    bool is_finished =
        is_asleep(state, item->move->from) || is_idle(driver, s, view, item->move->from);
    return !is_intact || !is_finished;
}

/* The one host where the VM of a move that needed an operator runs now; NULL: not known, or its
 * source, which sees both ends, will tell. */
static const char *runs_at_last(const struct driver *driver, const struct step *s,
                                const struct view *view, const struct state *state,
                                const struct plan_item *item)
{
    const struct plan_move *m = item->move;
    const struct view_host *host;
    const Skein__VmDetail *vm = view_vm(view, m->uuid, &host);
    bool runs = driver_vm_is_live(vm) && has_current_vms(s, host);
    if (m->type != PLAN_MIGRATE || !runs)
        return NULL;
    bool at_source = strcmp(host->name, m->from) == 0, arrived = strcmp(host->name, m->to) == 0;
    if ((at_source && was_reported_by_source(item)) ||
        (arrived && source_may_report_arrival(driver, s, view, state, item, vm)))
        return NULL;
    return (at_source || is_clear(driver, s, view, state, m->from, m->uuid)) &&
                   (arrived || is_clear(driver, s, view, state, m->to, m->uuid))
               ? host->name
               : NULL;
}

/* Returns the user who has cancelled the plan after its end, or NULL. */
static const char *find_late_canceller(const struct plan *p)
{
    if (!plan_state_ended(p->state) || p->n_votes == 0)
        return NULL;
    const Skein__Vote *last = p->votes[p->n_votes - 1];
    bool is_late = (msec)last->at_ms > p->changed_at;
    return is_late && text_is(last->verdict, gate_verb_name(GATE_CANCEL)) ? last->person : NULL;
}

/* The source reports a deletion itself, unless it has lost its journal or runs an older version. */
static bool end_if_deleted(const struct drive *v)
{
    const struct plan_move *m = v->i->move;
    if (m->type != PLAN_MIGRATE || migrate_is_postcopy(m->how.mode))
        return false;
    msec since = reports_since_wall(v->s, (msec)v->i->report->ended_at_ms);
    if (reports_has_vm(view_find(v->view, m->from), v->s, m->uuid, since) != TRI_NO ||
        reports_has_vm(view_find(v->view, m->to), v->s, m->uuid, since) != TRI_NO)
        return false;
    if (view_vm(v->view, m->uuid, NULL) != NULL)
        return false; /* it is on a third host */
    driver_found_cause(v, driver_get_state_for_ended_vm(v->p), ERR_NOT_FOUND, CAUSE_VM_ENDED,
                       "the VM no longer exists", "the VM is on neither host");
    return true;
}

/* If post-copy may have lost the VM, or if one of the hosts is off, a user decides. */
static bool end_if_deletion_is_confirmed(const struct drive *v)
{
    const struct plan_move *m = v->i->move;
    const char *user = find_late_canceller(v->p);
    if (user == NULL || plan_move_is_power(m))
        return false;
    /* The end of a disk move would let high availability start the VM from the old image. */
    const Skein__VmRecord *vm = ha_vm(state_ha(v->state), m->uuid);
    bool awaits_restart = vm != NULL && vm->protect && vm->state == HA_RECORD(INTERRUPTED);
    if (awaits_restart && disk_move_check_restart(v->state, vm, &(struct err){0}) < 0)
        return false;
    if (!is_clear(v->driver, v->s, v->view, v->state, m->from, m->uuid) ||
        !is_clear(v->driver, v->s, v->view, v->state, m->to, m->uuid))
        return false;
    _cleanup_(freep) char *why = xasprintf("%s has confirmed that the VM was deleted", user);
    driver_found(v, SKEIN__ACTION_STATE__ACTION_CANCELLED, ERR_CANCELLED, why,
                 "the VM is on neither host");
    return true;
}

/* The destination may be unable to verify that the image was saved, so a user can decide. */
static bool end_if_lost_image_is_accepted(const struct drive *v)
{
    const char *user = find_late_canceller(v->p);
    if (user == NULL || !copy_verdict_is_loss(v->i->report->cause))
        return false;
    _cleanup_(freep) char *why = xasprintf("%s has acknowledged the lost disk image", user);
    driver_found(v, SKEIN__ACTION_STATE__ACTION_CANCELLED, ERR_CANCELLED, why,
                 "the destination has not verified the VM's images");
    return true;
}

/* A source that never began the migration reports nothing. */
static bool fail_if_shut_off_on_source(const struct drive *v)
{
    const struct plan_move *m = v->i->move;
    if (m->type != PLAN_MIGRATE || was_reported_by_source(v->i))
        return false;
    /* The VM of an offline migration is also shut off while its source is still copying it. */
    if (m->how.mode == MIGRATE_OFFLINE && !is_idle(v->driver, v->s, v->view, m->from))
        return false;
    const Skein__VmDetail *vm = view_vm_on(v->view, m->from, m->uuid);
    bool is_shut_off = vm != NULL && vm->state == SKEIN__VM_STATE__VM_STOPPED &&
                       has_current_vms(v->s, view_find(v->view, m->from));
    if (!is_shut_off || !is_clear(v->driver, v->s, v->view, v->state, m->to, m->uuid))
        return false;
    _cleanup_(freep) char *why =
        xasprintf("the VM was not migrated, and is shut off on %s", m->from);
    driver_found(v, FAILED, ERR_CONFLICT, why, "the VM is not on the destination");
    return true;
}

/* A host that never began its start, stop or disk move, or lost its journal, reports nothing. */
static bool end_if_forgotten(const struct drive *v)
{
    const struct plan_move *m = v->i->move;
    if (!plan_move_is_in_place(m) || was_reported_by_source(v->i))
        return false;
    if (!has_current_vms(v->s, view_find(v->view, m->from)) ||
        !is_idle(v->driver, v->s, v->view, m->from))
        return false;
    const Skein__VmDetail *vm = view_vm_on(v->view, m->from, m->uuid);
    if (plan_move_stops(m) && vm != NULL && vm->state == SKEIN__VM_STATE__VM_STOPPED) {
        driver_found(v, SUCCEEDED, ERR_OK, "", "the VM is shut off");
        return true;
    }
    if (m->type == PLAN_START && vm != NULL && vm->state != SKEIN__VM_STATE__VM_STOPPED) {
        if (!driver_vm_is_live(vm))
            return false; /* QEMU may still be starting */
        driver_found(v, SUCCEEDED, ERR_OK, "", "the VM is running");
        return true;
    }
    _cleanup_(freep) char *why = xasprintf("%s has no record of the action", m->from);
    driver_found(v, FAILED, ERR_UNKNOWN, why, "the source has no action in progress");
    return true;
}

/* A source that never began this action will not report that another one has done its work. */
static bool skip_if_migrated_by_another_plan(const struct drive *v)
{
    const struct plan_move *m = v->i->move;
    if (m->type != PLAN_MIGRATE || v->i->permit == NULL || was_reported_by_source(v->i) ||
        !facts_vm_was_taken_to(v, m->to, (msec)v->i->permit->issued_at_ms) ||
        !is_clear(v->driver, v->s, v->view, v->state, m->from, m->uuid))
        return false;
    _cleanup_(freep) char *why = xasprintf("another plan has migrated the VM to %s", m->to);
    driver_found(v, SKEIN__ACTION_STATE__ACTION_SKIPPED, ERR_OK, why, "");
    return true;
}

void driver_revisit(struct driver *driver, struct step *s, const struct view *view,
                    const struct state *state, const struct plan *p)
{
    for (size_t i = 0; i < p->body->n_moves; i++) {
        const struct plan_item *item = &p->items[i];
        struct drive v = {driver, s, view, state, p, item, NULL, NULL};
        if (plan_item_state(item) != NEEDS_OPERATOR || facts_settle_late(&v) ||
            end_if_deleted(&v) || end_if_deletion_is_confirmed(&v) ||
            fail_if_shut_off_on_source(&v) || skip_if_migrated_by_another_plan(&v) ||
            end_if_forgotten(&v) || end_if_lost_image_is_accepted(&v))
            continue;
        if (copy_verdict_is_loss(item->report->cause)) /* the VM may run without its data */
            continue;
        const char *host = runs_at_last(driver, s, view, state, item);
        if (host == NULL)
            continue;
        char text[2 * HV_NAME_MAX];
        bool stayed = strcmp(host, item->move->from) == 0;
        snprintf(text, sizeof text,
                 stayed ? "the VM still runs on %s, as before" : LEADER_MOVED_BY_HAND, host);
        if (strcmp(host, item->move->to) == 0)
            driver_found(&v, SUCCEEDED, ERR_OK, "",
                         "the VM runs on the destination; the source can no longer report");
        else
            driver_found(&v, FAILED, ERR_CONFLICT, text, "");
    }
}
