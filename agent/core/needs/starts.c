#include "agent/core/needs/starts.h"

#include "agent/core/fleet/reports.h"
#include "agent/core/needs/recover_priv.h"
#include "agent/core/planning/start_order.h"
#include "agent/core/state/desired.h"
#include "agent/core/state/starts.h"
#include "proto/plan_classes.h"

#define PRODUCER "start"
#define REQUEST_MAX 1000 /* VMs; the worker skips those that cannot start */
#define RETRY_MS 10000
#define RETRY_MS_PER_HOST 30 /* a snapshot costs more in a large cluster */

/* ---- the VMs that start from their own definitions ---- */

static bool is_coming(const struct state *state _unused_, const Skein__VmRecord *vm)
{
    return desired_awaits_own_host(vm);
}

/* Returns true if the VM's host works after the failure, and the start order allows the start. */
static bool is_ready_in_place(const struct needs_pass *pass, const Skein__VmRecord *vm)
{
    const Skein__VmDetail *seen = NULL;
    struct err why;
    msec since = reports_since_wall(pass->s, (msec)vm->down_since_ms);
    enum tri is_defined =
        reports_find_vm(view_find(pass->view, vm->host), pass->s, vm->uuid, since, &seen);
    if (is_defined != TRI_YES || seen->state != SKEIN__VM_STATE__VM_STOPPED)
        return false;
    const struct start_order_context order = {pass->needs->planning->start_order, pass->s,
                                              pass->view, pass->state, is_coming};
    return start_order_check_dependencies_ready(&order, vm, seen, &why) == 0;
}

static bool is_seen_running(const struct needs_pass *pass, const Skein__VmRecord *vm)
{
    const struct view_host *host;
    const Skein__VmDetail *seen = view_vm(pass->view, vm->uuid, &host);
    /* The last list of a failed host can still show the VM from before its restart elsewhere. */
    return seen != NULL && seen->state != SKEIN__VM_STATE__VM_STOPPED && view_reachable(host);
}

/* Visits the VMs that the planner can start now. Initialise it with zeros. */
struct due_cursor {
    size_t next_down;
    struct governed_cursor governed;
    const Skein__VmRecord *vm;
    enum start_method method;
};

static bool next_due_vm(const struct needs_pass *pass, struct due_cursor *at)
{
    Skein__VmRecord *const *down;
    size_t n_down = ha_down_vms(state_ha(pass->state), &down);
    while (at->next_down < n_down) {
        at->vm = down[at->next_down++];
        if (at->vm->protect) /* spares a large recovery the second judgement of each VM */
            continue;
        at->method = state_choose_start_method(pass->state, at->vm, pass->s->now.wall);
        if (at->method == START_METHOD_IN_PLACE && is_ready_in_place(pass, at->vm))
            return true;
    }
    while (state_next_governed_vm(pass->state, &at->governed)) {
        at->vm = at->governed.vm;
        at->method = state_choose_start_method(pass->state, at->vm, pass->s->now.wall);
        if (at->method == START_METHOD_AFTER_STOP && !is_seen_running(pass, at->vm))
            return true;
    }
    return false;
}

/* ---- the request to the planner ---- */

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
    _cleanup_json_ json_t *vms = json_array(), *interrupted = json_array();
    json_t *reason = NULL;
    struct due_cursor at = {0};
    while (json_array_size(vms) < REQUEST_MAX && next_due_vm(pass, &at)) {
        if (json_object_get(planned, at.vm->uuid) != NULL)
            continue;
        json_array_append_new(vms, json_string(at.vm->uuid));
        if (at.method == START_METHOD_IN_PLACE)
            json_array_append_new(interrupted, json_string(at.vm->uuid));
        else if (reason == NULL)
            reason = describe_end_of_stop(&at.governed.desired);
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

void needs_state_starts(struct needs_pass *pass)
{
    static const struct producer recovery = {RECOVERY_KEY, recovery_plan_round};
    static const struct producer planner = {PRODUCER, plan_starts};
    if (recovery_is_round_due(pass))
        need_queue_state(&pass->needs->queue, &recovery, WORK_RECOVERY, NULL, NULL);
    if (!pass->can_plan)
        return;
    if (next_due_vm(pass, &(struct due_cursor){0}))
        need_queue_state(&pass->needs->queue, &planner, WORK_START, NULL, NULL);
    else
        free(TAKE_PTR(pass->needs->start_obstacle));
}

void needs_note_start_obstacle(struct needs *needs, const char *obstacle)
{
    if (strcmp(needs->requests.scope, PRODUCER) == 0)
        replace_copy(&needs->start_obstacle, obstacle);
}
