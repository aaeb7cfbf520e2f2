#include "agent/core/needs/stopped_vms.h"

#include "agent/core/fleet/reports.h"
#include "agent/core/ha/single_copy.h"
#include "agent/core/needs/stopped_vms_0_7.h"
#include "agent/core/planning/start_order.h"
#include "agent/core/state/cluster.h"
#include "agent/core/state/desired.h"
#include "agent/core/state/disk_moves.h"
#include "agent/core/state/hosts.h"
#include "proto/json_read.h"
#include "proto/plan_classes.h"

#define PRODUCER "start"
#define RELEASE_KEY "release"
#define RELEASES_MAX 500   /* in one log entry */
#define REQUEST_MAX 1000   /* VMs; the worker skips those that cannot start */
#define DEAD_HOST_MS 30000 /* outlasts a restart of the host's agent */
#define RETRY_MS 10000
#define RETRY_MS_PER_HOST 30 /* a snapshot costs more in a large cluster */

/* ---- releases ---- */

struct releases {
    Skein__VmRelease items[RELEASES_MAX], *pointers[RELEASES_MAX];
    size_t n;
};

static void add_release(struct releases *list, const Skein__VmRecord *vm, const char *policy,
                        bool is_final)
{
    if (list->n == RELEASES_MAX)
        return;
    Skein__VmRelease *release = &list->items[list->n];
    skein__vm_release__init(release);
    release->uuid = vm->uuid;
    release->policy = (char *)policy;
    CODEC_SET(release, changed_ms, vm->desired->changed_ms);
    if (is_final)
        CODEC_SET(release, is_final, 1);
    list->pointers[list->n++] = release;
}

static void propose_releases(struct term *term, struct step *s, const char *key,
                             struct releases *list)
{
    Skein__VmReleases m = SKEIN__VM_RELEASES__INIT;
    m.vms = list->pointers;
    m.n_vms = list->n;
    if (m.n_vms > 0 && !term_is_busy(term, key))
        term_propose(term, s, key, LEADER_ENTRY(RELEASES, releases, &m));
}

/* Returns true if the guest has ignored the request to shut down, or has started again unnoticed.
 */
static bool still_runs(const struct needs_pass *pass, const Skein__VmRecord *vm)
{
    const Skein__DesiredState *stop = vm->desired;
    if (term_is_recent(pass->s, (msec)stop->changed_ms, stop->confirmed ? 0 : LATE_SHUTDOWN_MS))
        return false;
    if (!ha_vm_runs_on_its_host(vm))
        return false;
    msec since = reports_since_wall(pass->s, (msec)stop->changed_ms);
    return reports_has_active_vm(view_find(pass->view, vm->host), pass->s, vm->uuid, since) ==
           TRI_YES;
}

static bool is_host_dead(const struct needs_pass *pass, const char *name)
{
    enum host_condition condition = reports_judge_by_name(pass->view, pass->state, pass->s, name);
    if (condition == CONDITION_ASLEEP) {
        const Skein__HostPower *power = state_power(pass->state, name);
        return power != NULL && power->wake_failed_ms != 0;
    }
    if (condition != CONDITION_UNREACHABLE)
        return condition == CONDITION_OFF;
    const struct view_host *host = view_find(pass->view, name);
    msec silence = host != NULL ? view_silence(host, pass->s->now) : -1;
    if (silence < 0)
        silence = pass->s->now.mono - pass->needs->term->began;
    return silence >= timer_period(&pass->s->now, DEAD_HOST_MS);
}

/* Returns true if only high availability can start the VM. That needs no proof that the host is
 * off, because its start gate refuses a protected VM of which it is no holder. */
static bool needs_recovery(const struct needs_pass *pass, const Skein__VmRecord *vm)
{
    struct err ignored;
    if (!vm->protect || vm->n_holders > 0 || vm->missing || !is_host_dead(pass, vm->host))
        return false;
    /* A restart would override the hold. */
    if (admin_hold(state_admin(pass->state), vm->uuid, pass->s->now.wall) != NULL)
        return false;
    return disk_move_check_restart(pass->state, vm, &ignored) == 0;
}

static void release_vms(struct needs_pass *pass)
{
    struct releases list;
    list.n = 0;
    for (struct governed_cursor at = {0}; state_next_governed_vm(pass->state, &at);) {
        if (!desired_is_stopped_by_skein(&at.desired) && !desired_is_stopping(&at.desired))
            continue;
        bool is_due = state_stop_has_ended(pass->state, &at.desired);
        if (still_runs(pass, at.vm) || (is_due && needs_recovery(pass, at.vm)))
            add_release(&list, at.vm, NULL, false);
    }
    propose_releases(pass->needs->term, pass->s, RELEASE_KEY, &list);
}

void needs_release_for_policy(struct needs_pass *pass, const char *policy, const json_t *uuids)
{
    struct releases list;
    char key[LEADER_KEY_SIZE];
    if (state_cluster_version(pass->state) < CLUSTER_VERSION_0_8)
        return;
    list.n = 0;
    JSON_EACH (item, uuids) {
        const char *uuid = text_or(item, "retire", or_empty(json_string_value(item)));
        const Skein__VmRecord *vm = ha_vm(state_ha(pass->state), uuid);
        if (vm == NULL)
            continue;
        const Skein__DesiredState *desired = vm->desired;
        bool is_stopped = text_is(desired_get_policy(desired), policy);
        if (json_is_object(item)) {
            if (is_stopped)
                add_release(&list, vm, policy, true);
            continue;
        }
        if (is_stopped ? needs_recovery(pass, vm)
                       : texts_contain_n(desired->overrides, desired->n_overrides, policy))
            add_release(&list, vm, policy, false);
    }
    snprintf(key, sizeof key, RELEASE_KEY " %s", policy);
    propose_releases(pass->needs->term, pass->s, key, &list);
}

/* ---- starts ---- */

static bool awaits_start(const struct needs_pass *pass, const struct governed_cursor *at)
{
    const struct view_host *host;
    if (!state_stop_has_ended(pass->state, &at->desired) || at->vm->missing)
        return false;
    const Skein__VmDetail *vm = view_vm(pass->view, at->vm->uuid, &host);
    /* The last list of a failed host can still show the VM from before its restart elsewhere. */
    if (vm != NULL && vm->state != SKEIN__VM_STATE__VM_STOPPED && view_reachable(host))
        return false;
    return pass->s->now.wall >= state_get_start_retry_time(pass->state, &at->desired);
}

static bool is_host_in_service(const struct state *state, const char *host)
{
    if (state_get_cluster_shutdown_or_start(state) != NULL)
        return false;
    return !admin_drains(state_admin(state), host) &&
           admin_host_state(state_admin(state), host) != SKEIN__HOST_STATE__HOST_MAINTENANCE;
}

static bool is_coming(const struct state *state _unused_, const Skein__VmRecord *vm)
{
    return desired_awaits_own_host(vm);
}

/* Returns true if the VM's host works after the failure, and may start the VM now. */
static bool can_resume(const struct needs_pass *pass, const Skein__VmRecord *vm)
{
    const Skein__VmDetail *seen = NULL;
    struct err why;
    if (!desired_awaits_own_host(vm) || vm->n_holders > 0)
        return false;
    /* A VM that has crashed in a migration may have left its current disks on the other host. */
    if (vm->state == HA_RECORD(CRASHED) && vm->destination != NULL)
        return false;
    if (!is_host_in_service(pass->state, vm->host) ||
        pass->s->now.wall < state_get_start_retry_time(pass->state, vm->desired))
        return false;
    msec since = reports_since_wall(pass->s, (msec)vm->down_since_ms);
    if (reports_find_vm(view_find(pass->view, vm->host), pass->s, vm->uuid, since, &seen) !=
            TRI_YES ||
        seen->state != SKEIN__VM_STATE__VM_STOPPED)
        return false;
    if (single_copy_check_unattended_start(state_ha(pass->state), vm->uuid, vm->host, vm->disks,
                                           &why) < 0)
        return false;
    const struct start_order_context order = {pass->needs->planning->start_order, pass->s,
                                              pass->view, pass->state, is_coming};
    return start_order_check_dependencies_ready(&order, vm, seen, &why) == 0;
}

/* `planned` is that of list_planned_vms(), or NULL. */
static json_t *list_resuming_vms(const struct needs_pass *pass, const json_t *planned)
{
    json_t *uuids = json_array();
    Skein__VmRecord *const *down;
    size_t n = ha_down_vms(state_ha(pass->state), &down);
    for (size_t i = 0; i < n && json_array_size(uuids) < REQUEST_MAX; i++)
        if (json_object_get(planned, down[i]->uuid) == NULL && can_resume(pass, down[i]))
            json_array_append_new(uuids, json_string(down[i]->uuid));
    return uuids;
}

/* The hosts need a moment to report what an action has done. */
static bool is_open_or_recent(const struct step *s, const struct plan *p,
                              const struct plan_item *item)
{
    if (plan_state_ended(p->state))
        return term_is_recent(s, p->changed_at, 0);
    return !plan_action_ended(plan_item_state(item)) ||
           term_is_recent(s, (msec)item->report->ended_at_ms, 0);
}

/* Returns {UUID: true} for the VMs that earlier start plans take care of. */
static json_t *list_planned_vms(const struct needs_pass *pass)
{
    json_t *uuids = json_object();
    FOR_EACH_PLAN (p, pass->state) {
        if (work_kind_of(p->body) != WORK_START)
            continue;
        for (const struct plan_item *i = p->items; i < p->items + p->body->n_moves; i++)
            if (i->move->type != PLAN_WAKE && is_open_or_recent(pass->s, p, i))
                json_object_set_new(uuids, i->move->uuid, json_true());
    }
    return uuids;
}

static json_t *list_booting_hosts(const struct state *state)
{
    json_t *hosts = json_array();
    const struct plan *p = state_find_plan_waking_for_starts(state);
    for (size_t i = 0; p != NULL && i < p->body->n_moves; i++)
        if (p->body->moves[i].type == PLAN_WAKE)
            json_array_append_new(hosts, json_string(p->body->moves[i].to));
    return hosts;
}

static json_t *describe_end_of_stop(const Skein__DesiredState *stop)
{
    if (stop->source == DECIDED_BY(POLICY))
        return json_sprintf("policy %s is no longer on, so the VMs that it stopped start again",
                            stop->by);
    return json_sprintf("the drain of %s has ended, so the VMs that it stopped start again",
                        stop->by);
}

/* Returns NULL if every VM that should start has a plan. */
static json_t *make_request(const struct needs_pass *pass)
{
    _cleanup_json_ json_t *planned = list_planned_vms(pass);
    _cleanup_json_ json_t *interrupted = list_resuming_vms(pass, planned);
    _cleanup_json_ json_t *vms = json_copy(interrupted);
    json_t *reason = NULL;
    struct governed_cursor at = {0};
    while (json_array_size(vms) < REQUEST_MAX && state_next_governed_vm(pass->state, &at)) {
        if (json_object_get(planned, at.vm->uuid) != NULL || !awaits_start(pass, &at))
            continue;
        json_array_append_new(vms, json_string(at.vm->uuid));
        if (reason == NULL)
            reason = describe_end_of_stop(&at.desired);
    }
    if (json_array_size(vms) == 0)
        return NULL;
    return json_pack("{s:s, s:s, s:O, s:O, s:o, s:o*}", "kind", "start", "class", PLAN_CLASS_START,
                     "vms", vms, "interrupted", interrupted, "booting",
                     list_booting_hosts(pass->state), "reason", reason);
}

static msec plan_starts(struct needs_pass *pass, const struct need *need)
{
    if (!needs_can_plan_request(pass))
        return NEED_KEEPS_TURN;
    json_t *request = make_request(pass);
    if (request == NULL) {
        free(TAKE_PTR(pass->needs->start_obstacle));
        return NEED_KEEPS_TURN;
    }
    needs_plan_request(pass, need, "planner", request);
    return timer_period(&pass->s->now, RETRY_MS) + (msec)view_count(pass->view) * RETRY_MS_PER_HOST;
}

void needs_state_stopped_vms(struct needs_pass *pass)
{
    static const struct producer producer = {PRODUCER, plan_starts};
    if (!pass->can_plan)
        return;
    if (state_cluster_version(pass->state) >= CLUSTER_VERSION_0_8)
        release_vms(pass);
    else
        needs_0_7_forget_stopped_vms(pass);
    _cleanup_json_ json_t *resuming = list_resuming_vms(pass, NULL);
    bool is_needed = json_array_size(resuming) > 0;
    for (struct governed_cursor at = {0}; !is_needed && state_next_governed_vm(pass->state, &at);)
        is_needed = awaits_start(pass, &at);
    if (is_needed)
        need_queue_state(&pass->needs->queue, &producer, WORK_START, NULL, NULL);
    else
        free(TAKE_PTR(pass->needs->start_obstacle));
}

void needs_note_start_obstacle(struct needs *needs, const char *obstacle)
{
    if (strcmp(needs->requests.scope, PRODUCER) == 0)
        replace_copy(&needs->start_obstacle, obstacle);
}
