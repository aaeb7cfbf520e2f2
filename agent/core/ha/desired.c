#include "agent/core/ha/desired.h"

#include "agent/core/ha/ha_priv.h"
#include "agent/core/ha/protection.h"
#include "agent/core/ha/records_0_7.h"
#include "agent/core/orders/library.h"
#include "planner/core/model/power_policies.h"
#include "proto/base/texts.h"

/* ---- queries ---- */

Skein__DesiredState desired_of(const Skein__VmRecord *vm)
{
    return vm->desired != NULL ? *vm->desired : records_0_7_derive_desired(vm);
}

Skein__ClusterTurn desired_get_turn(const Skein__VmRecord *vm)
{
    return desired_of(vm).turn;
}

bool desired_awaits_recovery(const Skein__VmRecord *vm)
{
    if (desired_get_turn(vm) != CLUSTER_TURN(START))
        return false;
    return vm->protect && ha_vm_is_down(vm);
}

bool desired_awaits_own_host(const Skein__VmRecord *vm)
{
    if (vm->interrupted_on == NULL || !text_is(vm->interrupted_on, vm->host))
        return false;
    if (vm->protect || vm->missing || text_is(vm->obstacle, HA_OBSTACLE_MANAGED))
        return false;
    return desired_of(vm).target == DESIRED(RUNNING);
}

static bool is_by_policy_or_drain(const Skein__DesiredState *desired)
{
    return desired->source == DECIDED_BY(POLICY) || desired->source == DECIDED_BY(DRAIN);
}

bool desired_is_stopped_by_skein(const Skein__DesiredState *desired)
{
    return desired->target == DESIRED(OFF_UNTIL) && is_by_policy_or_drain(desired);
}

bool desired_is_stopping(const Skein__DesiredState *desired)
{
    return desired->target != DESIRED(RUNNING) && is_by_policy_or_drain(desired) &&
           !desired->confirmed;
}

bool desired_is_governed(const Skein__DesiredState *desired)
{
    if (desired_is_stopped_by_skein(desired) || desired_is_stopping(desired))
        return true;
    return desired->n_overrides > 0 || desired->until_ms != 0;
}

const char *desired_get_policy(const Skein__DesiredState *desired)
{
    if (desired->target != DESIRED(OFF_UNTIL) || desired->source != DECIDED_BY(POLICY))
        return NULL;
    return desired->by;
}

const char *desired_target_name(Skein__DesiredTarget target)
{
    static const char *const names[] = {"off", "running", "off-until"};
    return (size_t)target < ARRAY_SIZE(names) ? names[target] : "unknown";
}

const char *desired_source_name(Skein__DesiredSource source)
{
    static const char *const names[] = {"host", "user", "policy", "drain", "cluster", "autostart"};
    return (size_t)source < ARRAY_SIZE(names) ? names[source] : "unknown";
}

/* ---- changes ---- */

Skein__DesiredState desired_make(Skein__DesiredTarget target, Skein__DesiredSource source,
                                 const char *by)
{
    Skein__DesiredState desired = SKEIN__DESIRED_STATE__INIT;
    HA_SET(&desired, target, target);
    HA_SET(&desired, source, source);
    desired.by = (char *)by;
    return desired;
}

void desired_set(Skein__VmRecord *vm, Skein__DesiredState next, struct ha_time now)
{
    if (!now.keeps_desired)
        return;
    HA_SET(&next, changed_ms, (uint64_t)now.at);
    Skein__DesiredState *copy = CODEC_COPY(&next);
    skein__desired_state__free_unpacked(vm->desired, NULL);
    vm->desired = copy;
}

void desired_keep_precedence(Skein__DesiredState *next, const Skein__DesiredState *previous)
{
    next->overrides = previous->overrides;
    next->n_overrides = previous->n_overrides;
    HA_SET(next, until_ms, previous->until_ms);
}

/* Returns the running state that follows a stop. */
static Skein__DesiredState make_resumed(const Skein__DesiredState *stop)
{
    Skein__DesiredState next = desired_make(DESIRED(RUNNING), stop->source, stop->by);
    desired_keep_precedence(&next, stop);
    return next;
}

/* A policy that is switched on after the start is the newer decision. */
static void add_override(Skein__DesiredState *desired, const char *policy, struct ha_time now)
{
    if (policy == NULL || now.library == NULL || !library_is_on(now.library, policy))
        return;
    if (!texts_contain_n(desired->overrides, desired->n_overrides, policy))
        ARRAY_PUSH(desired->overrides, desired->n_overrides, xstrdup(policy));
}

void desired_note_start(Skein__VmRecord *vm, Skein__DesiredState next,
                        const Skein__VmReport *report, struct ha_time now)
{
    if (!now.keeps_desired)
        return;
    _cleanup_(freep) char *stopped_by = copy_or_null(desired_get_policy(vm->desired));
    desired_set(vm, next, now);
    skein__desired_state__free_unpacked(TAKE_PTR(vm->starting), NULL);
    bool is_by_user = next.source == DECIDED_BY(USER) || next.source == DECIDED_BY(HOST);
    if (!is_by_user || next.until_ms != 0)
        return;

    add_override(vm->desired, stopped_by, now);
    struct power_policies allowed;
    power_policies_parse(report != NULL ? report->power_policy : NULL, &allowed);
    for (size_t i = 0; i < allowed.n; i++)
        add_override(vm->desired, allowed.names[i], now);
}

static bool has_permitted_start(const Skein__VmRecord *vm, struct ha_time now)
{
    return vm->starting != NULL && now.at - (msec)vm->starting->changed_ms < DESIRED_PENDING_MS;
}

static void follow_start(Skein__VmRecord *vm, const Skein__VmReport *report, struct ha_time now)
{
    const Skein__DesiredState *desired = vm->desired;
    /* Until its turn, the cluster's shutdown or start decides about the VM. */
    if (desired->turn == CLUSTER_TURN(WAIT) || desired->turn == CLUSTER_TURN(STOP))
        return;
    if (has_permitted_start(vm, now)) {
        desired_note_start(vm, *vm->starting, report, now);
        return;
    }
    if (desired->turn == CLUSTER_TURN(START)) {
        desired_set(vm, make_resumed(desired), now);
        return;
    }
    if (desired->target == DESIRED(RUNNING) && desired->failed_starts > 0)
        desired_set(vm, make_resumed(desired), now); /* forgets the failures */
    desired = vm->desired;
    /* A restart fulfils the wish. The report of an earlier start can follow a shutdown's permit. */
    if (desired->target == DESIRED(RUNNING) || desired_is_stopping(desired))
        return;
    bool is_autostart = report != NULL && report->by_autostart;
    Skein__DesiredSource source = is_autostart ? DECIDED_BY(AUTOSTART) : DECIDED_BY(HOST);
    desired_note_start(vm, desired_make(DESIRED(RUNNING), source, vm->host), report, now);
}

static void confirm_stop(Skein__VmRecord *vm, struct ha_time now)
{
    HA_SET(vm->desired, confirmed, 1);
    HA_SET(vm->desired, changed_ms, (uint64_t)now.at);
}

static bool has_presence(const Skein__VmReport *report, Skein__VmPresence presence)
{
    return report != NULL && report->presence == presence;
}

static void follow_shutdown(Skein__VmRecord *vm, const Skein__VmReport *report, struct ha_time now)
{
    if (vm->desired->target != DESIRED(RUNNING))
        confirm_stop(vm, now);
    else if (vm->desired->keeps_cause && has_presence(report, HA_PRESENCE(STOPPED)))
        desired_end_stop(vm, now); /* the guest has obeyed a request that is no longer in force */
    else
        desired_set(vm, desired_make(DESIRED(OFF), DECIDED_BY(HOST), vm->host), now);
}

void desired_note_stop(Skein__VmRecord *vm, struct ha_time now)
{
    /* A stop that Skein has asked for keeps its cause. */
    if (vm->desired->target == DESIRED(RUNNING) && !vm->desired->keeps_cause)
        desired_set(vm, desired_make(DESIRED(OFF), DECIDED_BY(HOST), vm->host), now);
}

/* Returns true if a holder runs the VM in spite of desired_note_stop(). */
static bool runs_after_stop(const Skein__VmRecord *vm, const Skein__VmReport *report)
{
    if (vm->state != HA_RECORD(RUNNING) || !has_presence(report, HA_PRESENCE(RUNS)))
        return false;
    return vm->desired->target == DESIRED(OFF) && vm->desired->source == DECIDED_BY(HOST);
}

static void follow_failure(Skein__VmRecord *vm, Skein__RecordState before, struct ha_time now)
{
    Skein__DesiredState *desired = vm->desired;
    if (desired->target == DESIRED(RUNNING) || desired->source == DECIDED_BY(CLUSTER))
        return;
    /* The VM was about to stop, so it is not restarted. The fallback "restart" of a drain only
     * stands in for a migration, so a restart serves a protected VM better. Any other VM stays
     * stopped by the drain, and starts when that ends. */
    bool is_unwanted =
        desired->target == DESIRED(OFF) || desired->source == DECIDED_BY(POLICY) || !vm->protect;
    if (before == HA_RECORD(RUNNING) && is_unwanted && vm->n_holders == 0) {
        ha_set_state(vm, HA_RECORD(STOPPED), now.at);
        HA_SET(desired, keeps_cause, 1);
        confirm_stop(vm, now);
        return;
    }
    /* A host had claimed the VM in order to start it, or the VM may have survived a migration. */
    desired_set(vm, make_resumed(desired), now);
}

/* The host has released a VM that it was starting. */
static void notice_failed_start(Skein__VmRecord *vm, struct ha_time now)
{
    if (vm->desired->target != DESIRED(RUNNING))
        return;
    if (vm->state == HA_RECORD(STOPPED) && vm->n_holders == 0)
        ha_set_state(vm, HA_RECORD(CRASHED), now.at);
}

void desired_follow_state(Skein__VmRecord *vm, Skein__RecordState before,
                          const Skein__VmReport *report, struct ha_time now)
{
    if (!now.keeps_desired)
        return;
    if (vm->state != before) {
        vm->has_stopped_ms = vm->state == HA_RECORD(STOPPED) && report != NULL;
        vm->stopped_ms = vm->has_stopped_ms ? (uint64_t)now.at : 0;
    }
    if (vm->desired->target == DESIRED(RUNNING) && has_presence(report, HA_PRESENCE(RUNS)))
        vm->desired->has_keeps_cause = vm->desired->keeps_cause = 0;
    if (vm->state == before && !runs_after_stop(vm, report))
        notice_failed_start(vm, now);
    else if (vm->state == HA_RECORD(RUNNING))
        follow_start(vm, report, now);
    else if (vm->state == HA_RECORD(STOPPED))
        follow_shutdown(vm, report, now);
    else
        follow_failure(vm, before, now);
}

void desired_make_stop_final(Skein__VmRecord *vm, const char *policy, struct ha_time now)
{
    if (!now.keeps_desired || policy == NULL || !text_is(desired_get_policy(vm->desired), policy))
        return;
    Skein__DesiredState next = desired_make(DESIRED(OFF), DECIDED_BY(POLICY), policy);
    HA_SET(&next, confirmed, vm->desired->confirmed);
    desired_set(vm, next, now);
}

void desired_end_stop(Skein__VmRecord *vm, struct ha_time now)
{
    bool is_held = ha_holder(vm, vm->host) != NULL;
    bool was_asked_to_stop = vm->desired->turn == CLUSTER_TURN(STOP);
    desired_set(vm, make_resumed(vm->desired), now);

    /* A silent host may not have reported the shutdown yet. The cluster's request therefore
     * explains a shutdown until the host has reported again that the VM runs. */
    if (is_held && was_asked_to_stop && vm->state == HA_RECORD(RUNNING)) {
        HA_SET(vm->desired, keeps_cause, 1);
        ha_doubt_holders(vm);
    }
    if (!is_held && !ha_vm_is_down(vm)) {
        /* The VM may have been deleted, or may run outside the cluster, so an operator decides. */
        if (vm->missing)
            ha_set_state(vm, HA_RECORD(CRASHED), now.at);
        else
            ha_schedule_restart(vm, now);
    }
    /* Such a VM starts when its host is available again. */
    if (!vm->protect && vm->state == HA_RECORD(INTERRUPTED) && vm->destination == NULL)
        replace_copy(&vm->interrupted_on, vm->host);
}
