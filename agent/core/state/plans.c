/* state/plans.c - plans enter the state and change; what a planner may make of one by its word. */
#include "agent/core/orders/spread_request.h"
#include "agent/core/orders/start_request.h"
#include "agent/core/plan/guest_return.h"
#include "agent/core/state/exclusion.h"
#include "agent/core/state/old_rules.h"
#include "agent/core/state/state_priv.h"
#include "proto/base/cause.h"

void state_set(struct state *st, struct plan *p, Skein__PlanState to, const char *reason)
{
    REQUIRE(plan_transition_allowed(p->state, to));
    p->state = to;
    p->changed_at = st->last.at;
    replace_copy(&p->reason, or_empty(reason));
    st->last.to = to;
}

static int check_put(const struct state *st, const Skein__PlanPut *put, struct err *err)
{
    size_t open = 0;
    for (size_t i = 0; i < st->n_plans; i++)
        open += !plan_state_ended(st->plans[i]->state);
    /* The leader divides this room among the kinds of work (needs/room.h). */
    if (open >= open_plans_max(st->last.with_reserves))
        return err_set(err, ERR_LIMIT, "the limit of %zu open plans has been reached", open);
    if (put->n_gates > GATES_MAX)
        return err_set(err, ERR_LIMIT, "the new plan is subject to more than %d approval rules",
                       GATES_MAX);
    if (state_find_plan(st, put->id) != NULL)
        return err_set(err, ERR_EXISTS, "plan %s already exists", put->id);
    if (!put->has_state || (put->state != SKEIN__PLAN_STATE__PLAN_RECOMMENDED &&
                            put->state != SKEIN__PLAN_STATE__PLAN_PENDING_APPROVAL))
        return err_set(err, ERR_INVALID,
                       "a new plan must be in state RECOMMENDED or PENDING_APPROVAL");
    if (!put->has_expires_at_ms || put->expires_at_ms > INT64_MAX ||
        (msec)put->expires_at_ms <= st->last.at)
        return err_set(err, ERR_EXPIRED, "the new plan has already expired");
    return 0;
}

/* The move of a plan that has taken this VM away from where it goes now. */
static bool has_moved(const struct plan *p, const struct plan_move *back)
{
    for (size_t i = 0; i < p->body->n_moves; i++)
        if (back->type == PLAN_MIGRATE && p->body->moves[i].type == PLAN_MIGRATE &&
            strcmp(p->body->moves[i].uuid, back->uuid) == 0 &&
            strcmp(p->body->moves[i].from, back->to) == 0 &&
            plan_item_state(&p->items[i]) == SKEIN__ACTION_STATE__ACTION_SUCCEEDED)
            return true;
    return false;
}

/* Every move undoes one of the plan rolled back, whose approvals come along as far as they say that
 * this is included. */
static int attach_rollback(struct state *st, struct plan *p, const Skein__RequestRecord *r,
                           struct err *err)
{
    struct plan *of;
    if (state_need_plan(st, r->rolls_back, &of, err) < 0)
        return -(int)err->code;
    for (size_t i = 0; i < p->body->n_moves; i++)
        if (!has_moved(of, &p->body->moves[i]))
            return err_set(err, ERR_DENIED,
                           "plan %s is not a rollback of plan %s: the original plan did not "
                           "migrate VM %s away from %s",
                           p->body->id, of->body->id, p->body->moves[i].vm, p->body->moves[i].to);
    if (gate_request_names_moves(st->conf->trust, st->conf->cluster_uuid, GATE_ROLLBACK, p->body,
                                 &r->vote->envelope, 1, st->last.at, err) < 0)
        return -(int)err->code;
    for (size_t i = 0; i < of->n_votes && p->n_votes < GATE_VOTES_MAX / 2; i++) {
        if (strcmp(of->votes[i]->verdict, gate_verb_name(GATE_APPROVE)) != 0 ||
            !of->votes[i]->rollback || of->votes[i]->plan != NULL)
            continue;
        Skein__Vote *copy = (Skein__Vote *)codec_copy(&of->votes[i]->base);
        copy->plan = xstrdup(of->body->id);
        copy->digest = xstrdup(of->body->digest);
        state_add_vote(p, copy);
    }
    return 0;
}

bool state_plan_matches_vm_group_request(const struct state *st, const Skein__RequestRecord *r,
                                         const struct plan_body *body, msec wall)
{
    _cleanup_(freep) struct gate_vote *vote = xcalloc(1, sizeof *vote);
    struct err ignored;
    return gate_read(st->conf->trust, st->conf->cluster_uuid, r->vote->envelope.data,
                     r->vote->envelope.len, wall, vote, &ignored) == 0 &&
           vote->n_with > 0 && gate_plan_matches_migration_request(vote, body);
}

static int check_asked(const struct state *st, const struct plan *p, const Skein__RequestRecord *r,
                       struct err *err)
{
    if (p->put->author == NULL || strcmp(p->put->author, r->vote->person) != 0)
        return err_set(err, ERR_DENIED, "plan %s must name the requester, %s, as its author",
                       p->body->id, r->vote->person);
    if ((msec)r->vote->expires_at_ms <= st->last.at)
        return err_set(err, ERR_EXPIRED, "the request of %s has expired", r->vote->person);
    if (r->rolls_back != NULL)
        return 0;
    if (spread_request_is(r->vote))
        return gate_request_names_moves(st->conf->trust, st->conf->cluster_uuid, GATE_SPREAD,
                                        p->body, &r->vote->envelope, 1, st->last.at, err);
    if (r->drill && gate_plan_matches_power_command(r->vote->verdict, p->body, r->to))
        return 0;
    if (start_request_matches(r->parameters, r->uuid, r->to, p->body))
        return 0;
    if (p->body->n_moves > 1 && state_plan_matches_vm_group_request(st, r, p->body, st->last.at))
        return 0;
    if (r->drill || start_request_concerns(r->parameters, p->body) || p->body->n_moves != 1 ||
        strcmp(p->body->moves[0].uuid, r->uuid) != 0 || strcmp(p->body->moves[0].to, r->to) != 0)
        return err_set(err, ERR_DENIED, "plan %s does not match the request of %s", p->body->id,
                       r->vote->person);
    const struct migration_choice *how = &p->body->moves[0].how;
    if (how->mode == MIGRATE_STORAGE && !gate_same_how(r->parameters, how))
        return err_set(err, ERR_DENIED,
                       "plan %s does not match the requested disk or the requested pool %s",
                       p->body->id, how->pool);
    struct migration_choice asked;
    gate_how(r->parameters, &asked);
    if ((asked.mode == MIGRATE_PREPARE) != (how->mode == MIGRATE_PREPARE))
        return err_set(err, ERR_DENIED, "plan %s does not match the request of %s", p->body->id,
                       r->vote->person);
    return 0;
}

/* What class of plan answers this request. */
static const char *class_for(const Skein__RequestRecord *r)
{
    if (r->rolls_back != NULL)
        return "rollback";
    return r->drill ? gate_plan_class_for_power_command(r->vote->verdict) : "user";
}

/* Such a class and a person's request belong together. */
static int attach_request(struct state *st, struct plan *p, struct err *err)
{
    bool rollback = strcmp(p->body->class, "rollback") == 0;
    Skein__RequestRecord *r = state_find_request(st, p->put->request);
    if (!plan_class_is_asked_for(p->body->class) && p->put->request == NULL)
        return 0;
    bool fits = r != NULL && strcmp(class_for(r), p->body->class) == 0;
    if (!fits || !state_request_open(r))
        return err_set(err, ERR_DENIED, "plan %s has class %s, but %s", p->body->id, p->body->class,
                       r == NULL ? "no matching request exists"
                       : !fits   ? "the matching request is for a different class of plan"
                                 : "the matching request was already answered");
    if (check_asked(st, p, r, err) < 0)
        return -(int)err->code;
    state_add_vote(p, (Skein__Vote *)codec_copy(&r->vote->base));
    if (rollback && attach_rollback(st, p, r, err) < 0)
        return -(int)err->code;
    struct err closed;
    if (rollback && state_judge(st, p, st->last.at, &closed) == 0) {
        p->state = SKEIN__PLAN_STATE__PLAN_APPROVED;
        free(p->reason);
        p->reason = xasprintf("rollback is included in the approval of plan %s", r->rolls_back);
    }
    r->plan = xstrdup(p->body->id);
    set_text(st->last.request, sizeof st->last.request, r->nonce);
    set_text(st->last.who, sizeof st->last.who, r->vote->person);
    return 0;
}

static bool has_interrupted_vm(const struct state *st)
{
    struct err err;
    Skein__VmRecord *const *vms = NULL;
    for (size_t i = ha_down_vms(st->ha, &vms); i-- > 0;)
        if (ha_check_restart(st->ha, vms[i], &err) == 0)
            return true;
    return false;
}

static int approve_recovery(const struct state *st, struct plan *p, struct err *err)
{
    struct err closed;
    if (!plan_class_is_ha(p->body->class))
        return 0;
    if (!plan_class_is_recovery(p->body->class) && !has_interrupted_vm(st))
        return err_set(err, ERR_DENIED, "plan %s: no VM is waiting for a restart", p->body->id);
    if (ha_consent(st->ha) == NULL)
        return err_set(err, ERR_DENIED, "plan %s: high availability is disabled", p->body->id);
    if (state_judge(st, p, st->last.at, &closed) < 0)
        return 0;
    p->state = SKEIN__PLAN_STATE__PLAN_APPROVED;
    free(p->reason);
    p->reason = xasprintf("%s enabled high availability", ha_consent_vote(st->ha)->person);
    return 0;
}

/* Only an approved plan can record a host as being in standby, or a VM as stopped, and that
 * approval covers the way back. A host that is off for another reason, such as fencing, is never
 * switched on like this. */
static int approve_way_back(const struct state *st, struct plan *p, struct err *err)
{
    struct err closed;
    bool starts_vms = work_kind_of(p->body) == WORK_START;
    if (!plan_class_is_wake(p->body->class) && !starts_vms)
        return 0;
    if (starts_vms && state_check_start_plan(st, p->body, err) < 0)
        return -(int)err->code;
    for (const struct plan_move *m = p->body->moves; m < p->body->moves + p->body->n_moves; m++) {
        const Skein__HostPower *power = state_power(st, m->to);
        if (m->type == PLAN_WAKE && (power == NULL || !power->asleep))
            return err_set(err, ERR_DENIED, "plan %s: Skein has not put %s into standby",
                           p->body->id, m->to);
    }
    if (state_judge(st, p, st->last.at, &closed) < 0)
        return 0;
    p->state = SKEIN__PLAN_STATE__PLAN_APPROVED;
    replace_copy(&p->reason, starts_vms ? "the approval of the shutdown covers the start"
                                        : "the approval of the standby covers the wake-up");
    return 0;
}

/* Returns the VM's last successful migration, or NULL. */
static const struct plan_item *find_last_migration(const struct state *st, const char *uuid)
{
    FOR_EACH_PLAN_NEWEST_FIRST (p, st) {
        for (size_t i = p->body->n_moves; i-- > 0;) {
            const struct plan_item *item = &p->items[i];
            if (item->move->type == PLAN_MIGRATE && text_is(item->move->uuid, uuid) &&
                plan_item_state(item) == SKEIN__ACTION_STATE__ACTION_SUCCEEDED)
                return item;
        }
    }
    return NULL;
}

/* Agents of 0.7.0 demand a signature for the return, so it waits for one until they are gone. */
static int approve_guest_return(const struct state *st, struct plan *p, struct err *err)
{
    struct err closed;
    if (!plan_is_plain_guest_return(p->body) || st->version < CLUSTER_VERSION_0_8)
        return 0;
    const struct plan_move *back = p->body->moves;
    const struct plan_item *last = find_last_migration(st, back->uuid);
    if (last == NULL || !text_is(last->report->cause, CAUSE_GUEST_SILENT) ||
        !text_is(last->move->from, back->to) || !text_is(last->move->to, back->from))
        return err_set(err, ERR_DENIED,
                       "plan %s: VM %s has not stopped answering after a migration from %s to %s",
                       p->body->id, back->vm, back->to, back->from);
    if (state_judge(st, p, st->last.at, &closed) < 0)
        return 0;
    p->state = SKEIN__PLAN_STATE__PLAN_APPROVED;
    replace_copy(&p->reason, "the approval of the migration covers the return");
    return 0;
}

int state_apply_put(struct state *st, const Skein__PlanPut *put, struct err *err)
{
    _cleanup_(plan_freep) struct plan *p = NULL;
    if (check_put(st, put, err) < 0 || plan_new(put, &p, err) < 0 ||
        old_rules_check_lock(st, p->body, err) < 0 || attach_request(st, p, err) < 0 ||
        approve_recovery(st, p, err) < 0 || approve_way_back(st, p, err) < 0 ||
        approve_guest_return(st, p, err) < 0)
        return -(int)err->code;
    p->changed_at = st->last.at;
    p->made_at = MAX(st->last.at, admin_newest_hold(st->admin));
    p->made_in_term = st->term;
    st->last.kind = STATE_PLAN_NEW;
    set_text(st->last.plan, sizeof st->last.plan, p->body->id);
    st->last.from = SKEIN__PLAN_STATE__PLAN_DRAFT;
    st->last.to = p->state;
    ARRAY_APPEND(st->plans, st->n_plans, st->cap_plans, TAKE_PTR(p));
    return 0;
}

static int check_end(const struct plan *p, Skein__PlanState to, struct err *err)
{
    if (plan_step(p) < p->body->n_steps)
        return err_set(err, ERR_CONFLICT, "plan %s has unfinished actions", p->body->id);
    if (plan_outcome(p) != to)
        return err_set(err, ERR_CONFLICT, "the actions of plan %s have a different outcome: %s",
                       p->body->id, plan_state_name(plan_outcome(p)));
    return 0;
}

/* What the planner may make of a plan by its own word; the rest is people's. */
static int check_change(const struct state *st, const struct plan *p, Skein__PlanState to,
                        struct err *err)
{
    struct err closed;
    switch (to) {
    case SKEIN__PLAN_STATE__PLAN_ONGOING:
        if (p->state != SKEIN__PLAN_STATE__PLAN_APPROVED) /* paused: people resume it */
            return err_set(err, ERR_DENIED, "plan %s is %s: only an operator can resume the plan",
                           p->body->id, plan_state_name(p->state));
        if (state_judge(st, p, st->last.at, err) < 0 ||
            state_gate_when(st, p, st->last.at, err) < 0)
            return -(int)err->code;
        return old_rules_check_lock(st, p->body, err);
    case SKEIN__PLAN_STATE__PLAN_EXPIRED:
        if (p->state == SKEIN__PLAN_STATE__PLAN_APPROVED
                ? state_judge(st, p, st->last.at, &closed) == 0
                : (msec)p->put->expires_at_ms > st->last.at)
            return err_set(err, ERR_CONFLICT, "plan %s has not expired", p->body->id);
        return 0;
    case SKEIN__PLAN_STATE__PLAN_SUCCEEDED:
    case SKEIN__PLAN_STATE__PLAN_PARTIAL:
    case SKEIN__PLAN_STATE__PLAN_FAILED:
    case SKEIN__PLAN_STATE__PLAN_CANCELLED:
        return check_end(p, to, err);
    case SKEIN__PLAN_STATE__PLAN_PENDING_APPROVAL:
    case SKEIN__PLAN_STATE__PLAN_SUPERSEDED:
        return 0;
    case SKEIN__PLAN_STATE__PLAN_DRAFT:
    case SKEIN__PLAN_STATE__PLAN_RECOMMENDED:
    case SKEIN__PLAN_STATE__PLAN_APPROVED:
    case SKEIN__PLAN_STATE__PLAN_REJECTED:
    case SKEIN__PLAN_STATE__PLAN_CANCELLING:
    case SKEIN__PLAN_STATE__PLAN_PAUSED:
    case SKEIN__PLAN_STATE__PLAN_ROLLING_BACK:
    case SKEIN__PLAN_STATE__PLAN_ROLLED_BACK:
    case _SKEIN__PLAN_STATE_IS_INT_SIZE:
        break;
    }
    return err_set(err, ERR_DENIED, "plan %s: the leader is not allowed to set the state %s",
                   p->body->id, plan_state_name(to));
}

int state_apply_change(struct state *st, const Skein__PlanChange *change, struct err *err)
{
    struct plan *p;
    if (state_need_plan(st, change->plan, &p, err) < 0)
        return -(int)err->code;
    if (!change->has_state || !plan_transition_allowed(p->state, change->state))
        return err_set(err, ERR_CONFLICT, "plan %s cannot change from %s to %s", p->body->id,
                       plan_state_name(p->state), plan_state_name(change->state));
    if (check_change(st, p, change->state, err) < 0)
        return -(int)err->code;
    st->last.kind = STATE_PLAN_CHANGED;
    set_text(st->last.plan, sizeof st->last.plan, p->body->id);
    st->last.from = p->state;
    state_set(st, p, change->state, change->reason);
    /* A drain may have resumed since the rollback was requested. */
    if (p->state == SKEIN__PLAN_STATE__PLAN_ONGOING)
        state_pause_site_drains(st, plan_rolls_back(p));
    return 0;
}
