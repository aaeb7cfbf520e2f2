/* restores.c - a restore is complete when the host reports, the drained VMs are back, and the VMs
 * that the drain has shut down run again. */
#include "agent/core/arbiter/claims.h"
#include "agent/core/model/held_vms.h"
#include "agent/core/needs/returns.h"
#include "agent/core/progress/progress.h"
#include "agent/core/state/desired.h"
#include "agent/core/state/hosts.h"
#include "agent/core/state/timeline.h"
#include "proto/json_read.h"

/* Returns an open plan that returns VMs to the host, or NULL. */
static const struct plan *find_return_plan(const struct state *state, const char *host)
{
    FOR_EACH_PLAN_NEWEST_FIRST (p, state)
        if (!plan_state_ended(p->state) && work_kind_of(p->body) == WORK_RESTORE &&
            FIND_BY_TEXT(p->body->moves, p->body->n_moves, to, host) != NULL)
            return p;
    return NULL;
}

/* A VM that was still leaving when the host was restored returns after that migration. The reports
 * can show a VM on its source for a moment after that. */
static const struct plan *find_plan_moving_departure(const struct progress_context *c,
                                                     const Skein__HostAdmin *order)
{
    for (struct running_cursor at = {0}; state_next_running_item(c->state, &at);) {
        const char *uuid = at.item->move->uuid;
        bool is_moving = plan_item_live(at.item) || term_has_just_migrated(c->s, at.item);
        if (is_moving &&
            FIND_POINTER_BY_TEXT(order->departures, order->n_departures, uuid, uuid) != NULL)
            return at.plan;
    }
    return NULL;
}

/* Returns a plan that has yet to migrate one of the drained VMs, and goes before their return. */
static const struct plan *find_plan_claiming_departure(const struct progress_context *c,
                                                       const Skein__HostAdmin *order)
{
    const struct arbiter a = planning_get_arbiter(c->planning, c->s, c->view, c->state);
    FOR_EACH_PLAN (p, c->state) {
        _cleanup_json_ json_t *claimed = claims_list_vms(&a, p, work_get(WORK_RESTORE)->priority);
        for (size_t i = 0; i < order->n_departures; i++)
            if (json_list_contains(claimed, order->departures[i]->uuid))
                return p;
    }
    return NULL;
}

/* Returns the time of the host's last restore, or 0 if the history no longer has it. */
static msec find_restore_time(const struct state *state, const char *host)
{
    Skein__TimelineRecord *const *records;
    for (size_t i = timeline_records(state_timeline(state), &records); i-- > 0;)
        if (text_is(records[i]->host, host) &&
            text_is(records[i]->event, admin_verb_name(ADMIN_RESTORE)))
            return (msec)records[i]->at_ms;
    return 0;
}

/* A rejection ends the departures, although the VMs have not returned. */
static const struct plan *find_rejected_return(const struct state *state, const char *host)
{
    FOR_EACH_PLAN_NEWEST_FIRST (p, state)
        if (p->state == SKEIN__PLAN_STATE__PLAN_REJECTED && work_kind_of(p->body) == WORK_RESTORE &&
            FIND_BY_TEXT(p->body->moves, p->body->n_moves, to, host) != NULL)
            return p->changed_at >= find_restore_time(state, host) ? p : NULL;
    return NULL;
}

/* Returns the VM's host, or NULL if the VM no longer exists. */
static const char *find_place(const struct progress_context *c, const char *uuid)
{
    const Skein__VmRecord *record = ha_vm(state_ha(c->state), uuid);
    const struct view_host *host = NULL;
    if (view_vm(c->view, uuid, &host) != NULL)
        return host->name;
    /* Only the definition remains of a VM that its host has lost, and that is not to run. */
    if (record == NULL || (record->missing && record->desired->target == DESIRED(OFF)))
        return NULL;
    return record->host;
}

/* The inventory keeps a VM that is down until a user gives it up, even if no host defines it. */
static bool is_missing(const struct progress_context *c, const char *uuid)
{
    const Skein__VmRecord *record = ha_vm(state_ha(c->state), uuid);
    if (record == NULL || view_vm(c->view, uuid, NULL) != NULL)
        return false;
    return record->missing || record->state == HA_RECORD(INTERRUPTED);
}

/* A user or a restart can bring a VM back without a plan that ends its departure. */
static bool has_returned(const struct progress_context *c, const Skein__HostAdmin *order,
                         const char *uuid, const char *place)
{
    const struct view_host *host = view_find(c->view, order->host);
    const Skein__VmRecord *record = ha_vm(state_ha(c->state), uuid);
    msec since = reports_since_wall(c->s, (msec)order->since_ms);
    if (!text_is(place, order->host))
        return false;
    /* Only the inventory tells a shut-off VM from a leftover definition. */
    if (record != NULL && text_is(record->host, order->host))
        return reports_has_vm(host, c->s, uuid, since) == TRI_YES;
    return reports_has_active_vm(host, c->s, uuid, since) == TRI_YES;
}

/* Returns the last attempt to plan the return, unless it has met holds that have changed since.
 * The next attempt can be far off, because it waits for other plans. */
static const json_t *find_valid_attempt(const struct progress_context *c,
                                        const Skein__HostAdmin *order)
{
    const json_t *attempt = needs_find_failed_return(c->needs, order);
    if (json_object_size(json_at(attempt, "held")) == 0)
        return attempt;
    _cleanup_json_ json_t *held = fleet_list_held_departures(c->view, c->state, &c->s->now, order);
    return json_equal(held, json_at(attempt, "held")) ? attempt : NULL;
}

/* For a host to which no further VM returns. */
static void describe_end(const struct progress_context *c, const char *host, struct progress *ret)
{
    const struct plan *rejected = find_rejected_return(c->state, host);
    if (rejected != NULL)
        progress_of_plan(c, rejected, ret);
    else
        progress_set(ret, PROGRESS_DONE, host, "%s is in service", host);
}

/* For a host whose remaining departures are held, deleted or back. */
static void describe_completion(const struct progress_context *c, const char *host,
                                const struct progress_names *held, struct progress *ret)
{
    struct err unready;
    /* Until the hosts have reported, a VM can look deleted or back. */
    if (term_check_can_plan(c->term, c->s, c->view, c->state, &unready) < 0)
        progress_set(ret, PROGRESS_PLANNING, host, "%s", unready.msg);
    else if (held->n > 0)
        progress_set(ret, PROGRESS_HELD, host, "%s %s to %s now, because of a hold", held->text,
                     held->n == 1 ? "does not return" : "do not return", host);
    else
        describe_end(c, host, ret);
}

static void describe_returns(const struct progress_context *c, const char *host,
                             struct progress *ret)
{
    const struct plan *p = find_return_plan(c->state, host);
    if (p != NULL) {
        progress_of_plan(c, p, ret);
        return;
    }
    const Skein__HostAdmin *order = admin_host(state_admin(c->state), host);
    if (order == NULL || order->n_departures == 0) {
        describe_end(c, host, ret);
        return;
    }

    p = find_plan_moving_departure(c, order);
    if (p != NULL) {
        progress_of_plan(c, p, ret);
        return;
    }

    const json_t *attempt = find_valid_attempt(c, order);
    struct progress_names away = {0}, held = {0};
    const char *source = NULL; /* a current one, if there is one */
    size_t n_missing = 0;
    for (size_t i = 0; i < order->n_departures; i++) {
        const Skein__Departure *vm = order->departures[i];
        const char *place = find_place(c, vm->uuid);
        if (place == NULL || has_returned(c, order, vm->uuid, place))
            continue;
        if (json_object_get(json_at(attempt, "held"), vm->uuid) != NULL) {
            progress_add_name(&held, vm->vm);
            continue;
        }
        progress_add_name(&away, vm->vm);
        n_missing += is_missing(c, vm->uuid);
        if (source == NULL || progress_judge_host(c, place) == CONDITION_CURRENT)
            source = place;
    }
    if (away.n == 0) {
        describe_completion(c, host, &held, ret);
        return;
    }
    if (progress_check_host(c, host, ret) || progress_check_host(c, source, ret))
        return;
    p = needs_find_plan_delaying_return(c->state, host);
    if (p == NULL && attempt != NULL)
        p = find_plan_claiming_departure(c, order);
    if (p != NULL) {
        progress_behind_plan(c, "restore", host, p, ret);
        return;
    }
    if (n_missing == away.n && attempt != NULL) {
        progress_set(ret, PROGRESS_UNMOVABLE, host,
                     "%s is in service, but %s %s down, and no host reports a definition", host,
                     away.text, away.n == 1 ? "is" : "are");
        ret->remedy =
            "start the VMs, or give them up with skein ha acknowledge; see: skein ha status";
        return;
    }
    if (!json_path_is_true(attempt, "is_refusal")) {
        progress_set(ret, PROGRESS_PLANNING, host, "the return of %s to %s is being planned%s%s",
                     away.text, host, attempt != NULL ? ": " : "", text_of(attempt, "reason"));
        return;
    }
    progress_set(ret, PROGRESS_UNMOVABLE, host, "%s is in service, but %s cannot return now: %s",
                 host, away.text, text_of(attempt, "reason"));
    ret->remedy = "fix the cause, or leave the VMs where they are: skein restore --no-return HOST";
}

static bool awaits_start(const struct progress_context *c, const struct governed_cursor *at,
                         const char *host)
{
    const Skein__DesiredState *stop = &at->desired;
    if (stop->source != DECIDED_BY(DRAIN) || !text_is(stop->by, host) ||
        !state_stop_has_ended(c->state, stop))
        return false;
    /* The host may not have reported the start to the inventory yet. An older list may still show
     * the VM as it was before its shutdown. */
    const struct view_host *on = NULL;
    const Skein__VmDetail *vm = view_vm(c->view, at->vm->uuid, &on);
    msec since = stop->confirmed ? reports_since_wall(c->s, (msec)stop->changed_ms) : 0;
    return vm == NULL || reports_has_active_vm(on, c->s, at->vm->uuid, since) != TRI_YES;
}

/* Returns the open start plan that has this VM, or NULL. */
static const struct plan *find_start_plan(const struct state *state, const char *uuid)
{
    FOR_EACH_PLAN_NEWEST_FIRST (p, state) {
        if (plan_state_ended(p->state) || work_kind_of(p->body) != WORK_START)
            continue;
        if (FIND_BY_TEXT(p->body->moves, p->body->n_moves, uuid, uuid) != NULL)
            return p;
    }
    return NULL;
}

/* Returns false if no VM waits for its start. */
static bool describe_starts(const struct progress_context *c, const char *host,
                            struct progress *ret)
{
    const Skein__VmRecord *first = NULL;
    struct governed_cursor failed = {0};
    const struct plan *p = NULL, *waking = state_find_plan_waking_for_starts(c->state);
    struct progress_names vms = {0};
    for (struct governed_cursor at = {0}; state_next_governed_vm(c->state, &at);) {
        if (!awaits_start(c, &at, host))
            continue;
        progress_add_name(&vms, at.vm->name);
        if (p == NULL)
            p = find_start_plan(c->state, at.vm->uuid);
        if (first == NULL)
            first = at.vm;
        if (at.desired.failed_starts > 0)
            failed = at;
    }
    if (first == NULL)
        return false;

    if (p != NULL)
        progress_of_plan(c, p, ret);
    else if (progress_check_host(c, first->host, ret))
        return true;
    else if (failed.vm != NULL)
        progress_set(ret, PROGRESS_START_FAILED, host, "the start of %s has failed: %s",
                     failed.vm->name, or_empty(failed.desired.failure));
    else if (waking != NULL)
        progress_behind_plan(c, "restore", host, waking, ret);
    else if (c->needs->start_obstacle != NULL)
        progress_set(ret, PROGRESS_START_FAILED, host, "%s cannot start: %s", vms.text,
                     c->needs->start_obstacle);
    else
        progress_set(ret, PROGRESS_PLANNING, host, "the start of %s is being planned", vms.text);
    return true;
}

/* The host must work even if it has no VMs to receive, because a script drains the next host as
 * soon as the restore has succeeded. Leaves `ret` unchanged if the host works. */
static void describe_unready_host(const struct progress_context *c, const char *name,
                                  struct progress *ret)
{
    const struct view_host *host = view_find(c->view, name);
    const Skein__HostStatus *status = state_host_status(c->state, name);
    bool enters_standby = status != NULL && status->phase == HOST_PHASE(ENTERING_STANDBY);
    /* A policy may already have put the empty host into standby. */
    if (enters_standby || progress_judge_host(c, name) == CONDITION_ASLEEP) {
        if (ret->code == PROGRESS_DONE)
            progress_set(ret, PROGRESS_DONE, name, "%s is restored, but is in standby", name);
        return;
    }
    /* A witness has no hypervisor. */
    if (reports_are_recent(host, c->s) && host->summary->witness)
        return;
    progress_check_host(c, name, ret);
}

void progress_of_restore(const struct progress_context *c, const char *host, struct progress *ret)
{
    Skein__HostState state = admin_host_state(state_admin(c->state), host);
    if (state != SKEIN__HOST_STATE__HOST_UP) {
        progress_set(ret, PROGRESS_NOT_ORDERED, host, "%s is not in service; its state is %s", host,
                     admin_state_name(state));
        ret->remedy = "run: skein restore HOST";
        return;
    }
    struct progress starts;
    describe_returns(c, host, ret);
    if (describe_starts(c, host, &starts) && progress_precedes(&starts, ret))
        *ret = starts;
    if (progress_get_state(ret) == PROGRESS_STATE_SUCCEEDED)
        describe_unready_host(c, host, ret);
}
