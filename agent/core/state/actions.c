/* state/actions.c - permits, what a voter confirms of them, and what sources report. */
#include "agent/core/ha/restart.h"
#include "agent/core/state/backoff.h"
#include "agent/core/state/exclusion.h"
#include "agent/core/state/hosts.h"
#include "agent/core/state/starts.h"
#include "agent/core/state/state_priv.h"

/* ---- permits ---- */

static int check_permit_form(const struct state *st, const Skein__Permit *t, struct err *err)
{
    if (!is_hex(t->id, 32) || t->plan == NULL || t->digest == NULL || t->action == NULL ||
        t->source == NULL || t->destination == NULL || !t->has_term || !t->has_issued_at_ms ||
        !t->has_expires_at_ms || !t->has_attempt)
        return err_set(err, ERR_INVALID, "permit: a field is missing");
    if (t->term != st->term)
        return err_set(err, ERR_STALE,
                       "the permit was issued in leader term %llu, but the current term is %llu",
                       (unsigned long long)t->term, (unsigned long long)st->term);
    uint64_t at = (uint64_t)st->last.at;
    if (t->issued_at_ms > at || t->expires_at_ms <= at ||
        t->expires_at_ms - t->issued_at_ms > STATE_PERMIT_MAX_MS)
        return err_set(
            err, ERR_EXPIRED,
            "permit: the issue and expiry times are inconsistent with the log entry's timestamp");
    const struct plan *p;
    const struct plan_item *i;
    if (state_find_permit(st, t->id, &p, &i) != NULL)
        return err_set(err, ERR_EXISTS, "permit %s was already issued", t->id);
    return 0;
}

static int check_permit_plan(const struct state *st, const struct plan *p,
                             const struct plan_item *i, const Skein__Permit *t, struct err *err)
{
    if (p->state != SKEIN__PLAN_STATE__PLAN_ONGOING)
        return err_set(err, ERR_CONFLICT, "plan %s is %s, not ONGOING", p->body->id,
                       plan_state_name(p->state));
    if (state_judge(st, p, st->last.at, err) < 0 || state_gate_when(st, p, st->last.at, err) < 0 ||
        state_gate_canary(st, p, i, st->last.at, err) < 0)
        return -(int)err->code;
    if (strcmp(t->digest, p->body->digest) != 0 ||
        !plan_move_permits(i->move, t->source, t->destination))
        return err_set(err, ERR_INVALID, "the permit does not match plan %s, action %s",
                       p->body->id, i->move->id);
    if (i->move->step != plan_step(p))
        return err_set(err, ERR_CONFLICT, "plan %s: action %s is not part of the current step",
                       p->body->id, i->move->id);
    if (state_check_start_despite_cordon(st, i->move, err) < 0)
        return -(int)err->code;
    return admin_check_move(st->admin, p->body, i->move, p->made_at, st->last.at, err);
}

/* A permit from a clock that was ahead must not block its action until that date has passed. */
static bool is_permit_valid(const struct state *st, const Skein__Permit *permit)
{
    uint64_t now = (uint64_t)st->last.at;
    if (st->last.with_claims && permit->issued_at_ms > now)
        return false;
    return permit->expires_at_ms > now;
}

static int check_permit_action(const struct state *st, const struct plan_item *i,
                               const Skein__Permit *t, struct err *err)
{
    Skein__ActionState s = plan_item_state(i);
    if (s != SKEIN__ACTION_STATE__ACTION_PENDING && s != SKEIN__ACTION_STATE__ACTION_PERMITTED)
        return err_set(err, ERR_CONFLICT, "action %s is %s", i->move->id, plan_action_name(s));
    if (i->permit != NULL && is_permit_valid(st, i->permit) &&
        !plan_item_returned(i)) /* used up: no source takes one twice */
        return err_set(err, ERR_EXISTS, "action %s already has a valid permit", i->move->id);
    if (t->attempt != (i->permit != NULL ? i->permit->attempt : 0) + 1)
        return err_set(err, ERR_STALE, "action %s: attempt %u is out of sequence", i->move->id,
                       t->attempt);
    return 0;
}

int state_apply_permit(struct state *st, const Skein__Permit *t, struct err *err)
{
    struct plan *p;
    if (check_permit_form(st, t, err) < 0 || state_need_plan(st, t->plan, &p, err) < 0)
        return -(int)err->code;
    struct plan_item *i = plan_item(p, t->action);
    if (i == NULL)
        return err_set(err, ERR_NOT_FOUND, "plan %s has no action %s", p->body->id, t->action);
    if (check_permit_plan(st, p, i, t, err) < 0 || check_permit_action(st, i, t, err) < 0)
        return -(int)err->code;
    if (st->last.with_claims && claim_check(exclusion_find_permit(st, p, i->move), err) < 0)
        return -(int)err->code;
    if (plan_item_returned(i))
        skein__action_report__free_unpacked(TAKE_PTR(i->report), NULL);
    skein__permit__free_unpacked(i->permit, NULL);
    i->permit = CODEC_COPY(t);
    state_desired_permitted(st, p, i);
    st->last.kind = STATE_PERMIT;
    set_text(st->last.plan, sizeof st->last.plan, p->body->id);
    set_text(st->last.action, sizeof st->last.action, i->move->id);
    st->last.from = st->last.to = p->state;
    return 0;
}

static bool same_permit(const Skein__Permit *a, const Skein__Permit *b)
{
    return text_is(a->plan, b->plan) && text_is(a->digest, b->digest) &&
           text_is(a->action, b->action) && text_is(a->source, b->source) &&
           text_is(a->destination, b->destination) && a->term == b->term &&
           a->issued_at_ms == b->issued_at_ms && a->expires_at_ms == b->expires_at_ms &&
           a->attempt == b->attempt;
}

int state_confirm(const struct state *st, const Skein__Permit *permit, msec wall, struct err *err)
{
    const struct plan *p;
    const struct plan_item *i;
    const Skein__Permit *known = state_find_permit(st, permit->id, &p, &i);
    if (known == NULL)
        return err_set(err, ERR_NOT_FOUND,
                       "the permit is not in the replicated state (log index %llu)",
                       (unsigned long long)st->index);
    if (!same_permit(known, permit))
        return err_set(err, ERR_DENIED,
                       "permit %s differs from the permit that the voters committed", known->id);
    if (known->term != st->term)
        return err_set(err, ERR_STALE,
                       "the permit was issued in leader term %llu, but the current term is %llu",
                       (unsigned long long)known->term, (unsigned long long)st->term);
    if ((msec)known->expires_at_ms <= wall && ha_permit_uses_wall_clock(p->body, i->move))
        return err_set(err, ERR_EXPIRED, "permit %s has expired", known->id);
    if (p->state != SKEIN__PLAN_STATE__PLAN_ONGOING)
        return err_set(err, ERR_CANCELLED, "plan %s is %s", p->body->id, plan_state_name(p->state));
    if (plan_action_ended(plan_item_state(i)) || plan_item_returned(i))
        return err_set(err, ERR_CONFLICT, "action %s is %s", i->move->id,
                       plan_action_name(plan_item_state(i)));
    if (i->move->type == PLAN_WAKE && state_check_power_on(st, i->move->to, p, err) < 0)
        return -(int)err->code;
    if (i->move->definition_digest != NULL &&
        ha_check_start(st->ha, i->move->uuid, i->move->to, i->move->definition_digest, err) < 0)
        return -(int)err->code;
    if (admin_check_move(st->admin, p->body, i->move, p->made_at, wall, err) < 0 ||
        breaker_check(st, work_kind_of(p->body), wall, err) < 0)
        return -(int)err->code;
    if (state_gate_when(st, p, wall, err) < 0 || state_gate_canary(st, p, i, wall, err) < 0)
        return -(int)err->code;
    return state_judge(st, p, wall, err);
}

/* ---- reports ---- */

static int check_report(const struct state *st, const struct plan *p, const struct plan_item *i,
                        const Skein__ActionReport *r, struct err *err)
{
    Skein__ActionState to = r->state;
    Skein__ActionState from = plan_item_state(i);
    if (plan_report_is_stale(i, r))
        return err_set(err, ERR_STALE, "action %s: the report belongs to an earlier attempt",
                       i->move->id);
    if (to == SKEIN__ACTION_STATE__ACTION_PENDING &&
        (r->permit == NULL || (p->state != SKEIN__PLAN_STATE__PLAN_ONGOING &&
                               p->state != SKEIN__PLAN_STATE__PLAN_PAUSED)))
        return err_set(err, ERR_CONFLICT, "action %s cannot be retried", i->move->id);
    bool late = from == SKEIN__ACTION_STATE__ACTION_NEEDS_OPERATOR && plan_state_ended(p->state);
    if (!plan_state_running(p->state) && !late)
        return err_set(err, ERR_CONFLICT, "plan %s is %s", p->body->id, plan_state_name(p->state));
    if (!plan_report_allowed(from, to))
        return err_set(err, ERR_CONFLICT, "action %s cannot change from %s to %s", i->move->id,
                       plan_action_name(from), plan_action_name(to));
    bool not_begun =
        to == SKEIN__ACTION_STATE__ACTION_CANCELLED || to == SKEIN__ACTION_STATE__ACTION_SKIPPED;
    if (from == SKEIN__ACTION_STATE__ACTION_PENDING && not_begun && i->move->step > plan_step(p))
        return err_set(err, ERR_CONFLICT, "action %s is not part of the current step", i->move->id);
    if (from == SKEIN__ACTION_STATE__ACTION_PERMITTED && not_begun &&
        is_permit_valid(st, i->permit))
        return err_set(err, ERR_CONFLICT, "action %s still has a valid permit and may yet start",
                       i->move->id);
    return 0;
}

static Skein__ActionReport *keep_report(const struct state *st, const Skein__ActionReport *r,
                                        const struct plan_item *i)
{
    Skein__ActionReport *copy = CODEC_COPY(r);
    if (copy->host != NULL) /* kept elsewhere */
        skein__host_detail__free_unpacked(TAKE_PTR(copy->host), NULL);
    if (!copy->has_started_at_ms && i->report != NULL && i->report->has_started_at_ms)
        CODEC_SET(copy, started_at_ms, i->report->started_at_ms);
    if (!copy->has_ended_at_ms || copy->ended_at_ms == 0) {
        copy->has_ended_at_ms = 1; /* until it ends: when it was last heard of */
        copy->ended_at_ms = (uint64_t)st->last.at;
    }
    return copy;
}

/* Returns true if the failure or cancellation of this migration shows that its VM has stayed on the
 * source. Several plans may have a migration for one VM, and only one of them carries it out. */
static bool proves_vm_stayed(const struct state *st, const struct plan *p,
                             const struct plan_item *i)
{
    if (!state_follows_0_7_rules(st)) /* older voters accept any migration */
        return true;
    /* An action can also fail late, because its VM has moved on to a third host. */
    const Skein__VmRecord *vm = ha_vm(st->ha, i->move->uuid);
    if (state_cluster_version(st) >= CLUSTER_VERSION_0_8 && vm != NULL &&
        !text_is(vm->host, i->move->from) && !text_is(vm->host, i->move->to))
        return false;
    return i->permit != NULL && exclusion_find_permit(st, p, i->move).holder == NULL;
}

int state_apply_report(struct state *st, const Skein__ActionReport *r, struct err *err)
{
    struct plan *p;
    if (state_need_plan(st, r->plan, &p, err) < 0)
        return -(int)err->code;
    struct plan_item *i = r->action != NULL ? plan_item(p, r->action) : NULL;
    if (i == NULL || !r->has_state)
        return err_set(err, ERR_NOT_FOUND, "plan %s has no action %s", p->body->id,
                       r->action != NULL ? r->action : "(no ID)");
    set_text(st->last.plan, sizeof st->last.plan, p->body->id);
    set_text(st->last.action, sizeof st->last.action, i->move->id);
    st->last.kind = STATE_REPORT;
    st->last.from = st->last.to = p->state;
    st->last.repeated =
        i->report != NULL && i->report->state == r->state && !plan_report_is_stale(i, r);
    if (st->last.repeated)
        return 0;
    if (check_report(st, p, i, r, err) < 0)
        return -(int)err->code;
    Skein__ActionReport *kept = keep_report(st, r, i);
    skein__action_report__free_unpacked(i->report, NULL);
    i->report = kept;
    if (r->state == SKEIN__ACTION_STATE__ACTION_SUCCEEDED && i->move->type == PLAN_MIGRATE)
        admin_moved(st->admin, p, i->move);
    else if ((r->state == SKEIN__ACTION_STATE__ACTION_FAILED ||
              r->state == SKEIN__ACTION_STATE__ACTION_CANCELLED) &&
             i->move->type == PLAN_MIGRATE && proves_vm_stayed(st, p, i))
        admin_stayed(st->admin, i->move);
    if (r->state == SKEIN__ACTION_STATE__ACTION_SUCCEEDED && i->move->type == PLAN_MIGRATE) {
        if (st->last.with_claims)
            admin_note_takeover(st->admin, p, i->move);
        if (state_follows_0_7_rules(st))
            admin_confirm_departure(st->admin, i->move);
        state_roll_moved(st, i->move);
    }
    /* A VM that starts on the host that it had left has no return to make. */
    if (r->state == SKEIN__ACTION_STATE__ACTION_SUCCEEDED && i->move->type == PLAN_START &&
        st->last.with_claims)
        admin_moved(st->admin, p, i->move);
    state_power_reported(st, p->body, i->move, r);
    state_record_power_result(st, i);
    state_desired_reported(st, i);
    return 0;
}
