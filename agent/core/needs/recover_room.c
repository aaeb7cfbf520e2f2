/* needs/recover_room.c - frees capacity for restarts by waking hosts and migrating VMs.
 *
 * The migrations form a separate "make-room" plan. Holds, approval rules and the circuit breaker
 * therefore apply to these migrations as usual, without delaying any other restart. */
#include "agent/core/arbiter/claims.h"
#include "agent/core/ha/failures.h"
#include "agent/core/needs/recover_priv.h"
#include "agent/core/state/backoff.h"
#include "proto/plan_classes.h"

#define ROOM_KEY "make room"
#define AVOID_MS 600000   /* back-off after a failed wake-up or migration */
#define REJECTED_MS 60000 /* back-off after the plan checker has rejected the migrations */
/* A wake-up times out after this multiple of the host's measured wake time. */
#define WAKE_FACTOR 3
#define WAKE_LEAST_MS 30000
#define WAKE_UNMEASURED_MS 300000

/* ---- hosts in standby ---- */

static msec wake_timeout(const struct recovery_round *r, const char *host)
{
    const Skein__HostPower *power = state_power(r->state, host);
    if (power == NULL || !power->has_wake_ms)
        return WAKE_UNMEASURED_MS;
    return MAX(WAKE_FACTOR * (msec)power->wake_ms, (msec)WAKE_LEAST_MS);
}

/* Lists the hosts whose wake-up failed or timed out. A slow host may still come up later. */
json_t *recovery_list_unwakeable_hosts(const struct recovery_round *r)
{
    json_t *hosts = json_object(), *waking = json_object();
    for (size_t i, end = recovery_find_vm_restart_attempts(r, "", &i); i < end; i++) {
        const struct recovery_attempt *a = &r->attempts[i];
        const char *host = a->item->move->to;
        bool waker_failed =
            a->item->report != NULL && text_is(a->item->report->cause, CAUSE_HOST_AWAY);
        bool is_given_up =
            plan_item_state(a->item) != SKEIN__ACTION_STATE__ACTION_SUCCEEDED && !waker_failed &&
            recovery_time_is_recent(r, a->ended, timer_timeout(&r->s->now, AVOID_MS));
        if (a->open) {
            const json_t *known = json_object_get(r->needs->recovery.waking, host);
            msec since = known != NULL ? json_integer_value(known) : r->s->now.mono;
            json_object_set_new(waking, host, json_integer(since));
            is_given_up = r->s->now.mono - since >= wake_timeout(r, host);
        }
        if (is_given_up)
            json_object_set_new(hosts, host, json_true());
    }
    json_decref(r->needs->recovery.waking);
    r->needs->recovery.waking = waking;
    return hosts;
}

/* ---- migrations ---- */

static bool makes_room(const struct plan *p)
{
    return work_kind_of(p->body) == WORK_MAKE_ROOM;
}

static bool may_migrate(const struct recovery_round *r)
{
    struct err open;
    return r->s->now.mono >= r->needs->recovery.no_room_until &&
           admin_freeze(state_admin(r->state), r->s->now.wall) == NULL &&
           breaker_check(r->state, WORK_MAKE_ROOM, r->s->now.wall, &open) == 0;
}

json_t *recovery_list_unmovable_vms(const struct recovery_round *r)
{
    if (!may_migrate(r))
        return NULL;
    const struct arbiter a = planning_get_arbiter(r->needs->planning, r->s, r->view, r->state);
    json_t *vms = recovery_list_vms_of_cluster_start(r); /* they may not be running yet */
    FOR_EACH_PLAN_NEWEST_FIRST (p, r->state) {
        _cleanup_json_ json_t *claimed = claims_list_vms(&a, p, work_get(WORK_MAKE_ROOM)->priority);
        JSON_EACH (uuid, claimed)
            json_object_set_new(vms, json_string_value(uuid), json_true());
        bool has_ended_lately =
            makes_room(p) && plan_state_ended(p->state) &&
            recovery_time_is_recent(r, p->changed_at, timer_timeout(&r->s->now, AVOID_MS));
        for (size_t k = 0; k < p->body->n_moves; k++) {
            bool has_moved = plan_item_state(&p->items[k]) == SKEIN__ACTION_STATE__ACTION_SUCCEEDED;
            if (has_ended_lately && !has_moved)
                json_object_set_new(vms, p->body->moves[k].uuid, json_true());
        }
    }
    return vms;
}

static bool is_reachable(const struct recovery_round *r, const char *name)
{
    const struct view_host *host = view_find(r->view, name);
    return host != NULL && view_reachable(host);
}

static bool is_under_way(const struct recovery_round *r, const struct plan *p)
{
    bool is = p->state == SKEIN__PLAN_STATE__PLAN_ONGOING;
    for (size_t k = 0; is && k < p->body->n_moves; k++)
        is = is_reachable(r, p->body->moves[k].from) && is_reachable(r, p->body->moves[k].to);
    return is && may_migrate(r);
}

/* Postponing these VMs keeps a lower-priority VM from taking the capacity that is being freed. */
void recovery_postpone_vms_awaiting_capacity(struct recovery_round *r)
{
    FOR_EACH_PLAN_NEWEST_FIRST (p, r->state) {
        if (!makes_room(p) || !is_under_way(r, p))
            continue;
        for (struct restart_vm *vm = r->vms; vm < r->vms + r->n_vms; vm++) {
            if (vm->planned ||
                json_object_get(r->needs->recovery.short_of_room, vm->record->uuid) == NULL)
                continue;
            vm->postponed = true;
            free(TAKE_PTR(vm->host));
            err_set(&vm->why, ERR_CAPACITY, "plan %s is migrating other VMs to make room",
                    p->body->id);
        }
    }
}

/* Returns a make-room plan that is open, or that ended too recently to show in host reports. */
static const struct plan *find_open_plan(const struct recovery_round *r)
{
    FOR_EACH_PLAN_NEWEST_FIRST (p, r->state)
        if (makes_room(p) && (!plan_state_ended(p->state) ||
                              recovery_time_is_recent(r, p->changed_at, LEADER_SEEN_MS)))
            return p;
    return NULL;
}

void recovery_check_plan_to_free_capacity(struct recovery_round *r)
{
    struct evaluated answer = {0};
    struct err err;
    if (r->shortage.room != NULL &&
        (canon_dump(r->shortage.room, &answer.body, &answer.body_len, &err) < 0 ||
         question_check_plan(&r->question, &answer, moment_world(&r->s->now), &err) < 0))
        r->room_verdict = err;
    free(answer.body);
}

static int propose(const struct recovery_round *r, const struct question *q, const json_t *doc,
                   struct err *err)
{
    _cleanup_(freep) char *text = NULL;
    _cleanup_(plan_body_freep) struct plan_body *body = NULL;
    struct evaluated answer = {0};
    if (canon_dump(doc, &text, &answer.body_len, err) < 0)
        return -(int)err->code;
    answer.body = text;
    if (needs_body_read(r->s, q, "", "", NULL, &answer, &body, err) < 0)
        return -(int)err->code;
    return needs_store_plan(r->needs, r->s, r->view, r->state, q, &answer, body,
                            &(struct leader_origin){.key = ROOM_KEY, .author = "planner"}, err);
}

void recovery_propose_plan_to_free_capacity(struct recovery_round *r, const struct question *q,
                                            const json_t *doc)
{
    const struct plan *open = find_open_plan(r);
    struct err obstacle = {0};
    r->question.check = &r->room_verdict;
    if (open == NULL && propose(r, q, doc, &obstacle) < 0) {
        err_wrap(&obstacle, "no plan can make room");
        effect_trace(r->s, "duty: %s", obstacle.msg);
        r->needs->recovery.no_room_until = r->s->now.mono + timer_period(&r->s->now, REJECTED_MS);
    } else if (open != NULL && plan_state_waits(open->state)) {
        err_set(&obstacle, ERR_DENIED, "plan %s would make room, and waits for approval",
                open->body->id);
    }
    if (open == NULL) {
        json_decref(r->needs->recovery.short_of_room);
        r->needs->recovery.short_of_room = json_object();
    }
    for (struct restart_vm *vm = r->vms; vm < r->vms + r->n_vms; vm++) {
        if (vm->host != NULL || vm->why.code != ERR_CAPACITY)
            continue;
        if (open == NULL)
            json_object_set_new(r->needs->recovery.short_of_room, vm->record->uuid, json_true());
        if (vm->awaits_room && obstacle.code != ERR_OK)
            vm->why = obstacle;
    }
}
