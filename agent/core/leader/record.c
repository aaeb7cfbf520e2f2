/* leader/record.c - what the voters agreed on enters the planner's audit. */
#include <stdio.h>

#include "agent/core/leader/leader_priv.h"
#include "agent/core/state/cluster.h"

static void audit_plan(struct step *s, const struct plan *p, const struct state_change *c)
{
    if (c->kind == STATE_PLAN_NEW) {
        effect_audit(s, "plan.made", "{s:s, s:s, s:s, s:s, s:s, s:s?, s:i}", "plan", p->body->id,
                     "digest", p->body->digest, "class", p->body->class, "policy", p->body->policy,
                     "reason", p->body->reason, "who", p->put->author, "actions",
                     (int)p->body->n_moves);
        return;
    }
    char event[64];
    snprintf(event, sizeof event, "plan.%s", plan_state_name(c->to));
    effect_audit(s, event, "{s:s, s:s, s:s}", "plan", p->body->id, "from", plan_state_name(c->from),
                 "reason", p->reason);
}

static void audit_vote(struct step *s, const struct plan *p, const struct state_change *c)
{
    static const char *const events[] = {
        [GATE_APPROVE] = "plan.approved",        [GATE_REJECT] = "plan.rejected",
        [GATE_CANCEL] = "plan.cancelled",        [GATE_MIGRATE] = "move.requested",
        [GATE_ORDER] = "plan.approved_by_order", [GATE_PAUSE] = "plan.paused",
        [GATE_RESUME] = "plan.resumed",          [GATE_ROLLBACK] = "rollback.requested",
        [GATE_DRILL] = "drill.requested",        [GATE_WAKE] = "wake.requested",
        [GATE_STANDBY] = "standby.requested",    [GATE_SPREAD] = "spread.requested"};
    effect_audit(s, events[c->verb], "{s:s, s:s, s:s, s:s, s:s?, s:o*}", "plan", p->body->id,
                 "digest", p->body->digest, "who", c->who, "state", plan_state_name(p->state),
                 "reason", c->reason, "one_person", c->one_person ? json_true() : NULL);
}

static const char *report_event(Skein__ActionState s)
{
    static const char *const events[] = {
        [SKEIN__ACTION_STATE__ACTION_RUNNING] = "move.started",
        [SKEIN__ACTION_STATE__ACTION_SUCCEEDED] = "move.succeeded",
        [SKEIN__ACTION_STATE__ACTION_FAILED] = "move.failed",
        [SKEIN__ACTION_STATE__ACTION_SKIPPED] = "move.skipped",
        [SKEIN__ACTION_STATE__ACTION_CANCELLED] = "move.cancelled",
        [SKEIN__ACTION_STATE__ACTION_NEEDS_OPERATOR] = "needs.operator",
        [SKEIN__ACTION_STATE__ACTION_PENDING] = "move.returned",
    };

    return (size_t)s < ARRAY_SIZE(events) && events[s] != NULL ? events[s] : "move.unknown";
}

static void audit_action(struct step *s, const struct plan *p, const struct state_change *c)
{
    const struct plan_item *i = plan_item(p, c->action);
    const struct plan_move *m = i->move;
    if (c->kind == STATE_PERMIT) {
        effect_audit(s, "permit.issued", "{s:s, s:s, s:s, s:s, s:s, s:s, s:s, s:I, s:i}", "plan",
                     p->body->id, "action", m->id, "vm", m->vm, "uuid", m->uuid, "from", m->from,
                     "to", m->to, "permit", i->permit->id, "term", (json_int_t)i->permit->term,
                     "attempt", (int)i->permit->attempt);
    } else if (!c->repeated) {
        const Skein__ActionReport *r = i->report;
        effect_audit(s, report_event(r->state),
                     "{s:s, s:s, s:s, s:s, s:s, s:s, s:s?, s:s?, s:s?, s:s?}", "plan", p->body->id,
                     "action", m->id, "vm", m->vm, "uuid", m->uuid, "from", m->from, "to", m->to,
                     "code", r->code, "reason", r->message, "evidence", r->evidence, "reporter",
                     r->reporter);
    }
}

static void audit_request(struct step *s, const struct state *state, const struct state_change *c)
{
    const Skein__RequestRecord *r = state_request(state, c->request);
    if (r == NULL)
        return;
    effect_audit(s, r->message != NULL ? "request.closed" : "request.made",
                 "{s:s, s:s, s:s, s:s, s:s, s:s?}", "request", r->nonce, "who", r->vote->person,
                 "vm", r->vm, "uuid", r->uuid, "to", r->to, "reason",
                 r->message != NULL ? r->message : r->vote->reason);
}

/* "host.drain", "vm.hold", "cluster.freeze" */
static void audit_admin(struct step *s, const struct state_change *c)
{
    bool vm = c->admin == ADMIN_HOLD || c->admin == ADMIN_RELEASE ||
              c->admin == ADMIN_RELEASE_ALL || c->admin == ADMIN_EXCEPT ||
              c->admin == ADMIN_INCLUDE;
    bool whole = c->admin == ADMIN_FREEZE || c->admin == ADMIN_UNFREEZE;
    char event[64];
    snprintf(event, sizeof event, "%s.%s",
             vm      ? "vm"
             : whole ? "cluster"
                     : "host",
             admin_verb_name(c->admin));
    effect_audit(s, event, "{s:s, s:s, s:s, s:o*}", "who", c->who, "about", c->about, "reason",
                 c->reason, "forced", c->is_forced ? json_true() : NULL);
}

/* A command that changes a policy's level can also bring a new version. */
static void audit_new_version(struct step *s, const struct state *state,
                              const struct state_change *c)
{
    Skein__PolicyRecord *const *records;
    for (size_t i = 0, n = library_records(state_library(state), &records); i < n; i++) {
        const Skein__PolicyRecord *r = records[i];
        bool is_active = r->active != NULL && text_is(r->active->digest, c->digest);
        if (is_active || (r->shadow != NULL && text_is(r->shadow->digest, c->digest)))
            effect_audit(s, is_active ? "policy.promoted" : "policy.shadowed",
                         "{s:s, s:s, s:s, s:s}", "policy", r->name, "digest", c->digest, "who",
                         c->who, "reason", c->reason);
    }
}

static void audit_policy(struct step *s, const struct state *state, const struct state_change *c)
{
    static const char *const events[] = {
        [LIBRARY_SHADOW] = "policy.shadowed", [LIBRARY_PROMOTE] = "policy.promoted",
        [LIBRARY_REVERT] = "policy.reverted", [LIBRARY_SWITCH] = "policy.switched",
        [LIBRARY_PAUSE] = "policy.paused",    [LIBRARY_RESUME] = "policy.resumed",
    };

    const Skein__PolicyRecord *r = library_find(state_library(state), c->about);
    const char *to = NULL;
    if (r != NULL && c->policy == LIBRARY_SWITCH) {
        to = r->switched_to != NULL ? r->switched_to : "on";
        audit_new_version(s, state, c);
    }
    if (c->stage != NULL)
        to = c->stage;
    if (c->command)
        effect_audit(s, events[c->policy], "{s:s, s:s, s:s*, s:s, s:s}", "policy", c->about,
                     "digest", c->digest, "to", to, "who", c->who, "reason", c->reason);
    else
        effect_audit(s, "policy.known", "{s:s, s:s, s:s}", "policy", c->about, "digest", c->digest,
                     "who", "planner");
}

static void audit_rule(struct step *s, const struct state_change *c)
{
    static const char *const events[] = {[RULEBOOK_ADD] = "rule.added",
                                         [RULEBOOK_REMOVE] = "rule.removed",
                                         [RULEBOOK_SET] = "rule.changed"};
    effect_audit(s, events[c->rule], "{s:s, s:s, s:s, s:o*}", "who", c->who, "rule", c->about,
                 "reason", c->reason, "forced", c->is_forced ? json_true() : NULL);
}

static void audit_roll(struct step *s, const struct state *state, const struct state_change *c)
{
    static const char *const events[] = {[ROLL_START] = "roll.started",
                                         [ROLL_PAUSE] = "roll.paused",
                                         [ROLL_RESUME] = "roll.resumed",
                                         [ROLL_CANCEL] = "roll.cancelled"};
    const Skein__Roll *r = state_roll(state);
    if (c->kind == STATE_ROLL)
        effect_audit(s, events[c->roll], "{s:s, s:s, s:s, s:s}", "roll", r->id, "who", c->who,
                     "program", state_roll_terms(state)->program, "reason", c->reason);
    else
        effect_audit(s, c->stage != NULL ? "roll.host" : "roll.stopped", "{s:s, s:o*, s:s*, s:o*}",
                     "roll", r->id, "about", json_string(c->about), "stage", c->stage, "reason",
                     json_string(c->reason));
    if (r->state == ROLL_STATE(DONE))
        effect_audit(s, "roll.done", "{s:s}", "roll", r->id);
}

static void audit_refused(struct step *s, const struct state_change *c)
{
    if (c->command)
        effect_audit(s, "approval.refused", "{s:s, s:s, s:s, s:s}", "plan", c->plan, "who", c->who,
                     "code", err_name(c->err.code), "reason", c->err.msg);
    else
        effect_trace(s, "duty: entry %llu refused: %s", (unsigned long long)c->index, c->err.msg);
}

/* Approval rules divide an evacuation into plans, of which only one can wait for approval. */
static bool may_release_next_part(const struct state *state, const struct plan *p)
{
    const struct gate_rules *rules = state_gates(state);
    return p->body->emergency && p->state == SKEIN__PLAN_STATE__PLAN_APPROVED && rules != NULL &&
           rules->n > 0;
}

void leader_applied(struct leader *d, struct step *s, const struct state *state,
                    const struct state_change *change)
{
    d->term->explain_at = 0;
    if (!d->term->leads)
        return;
    if (change->kind == STATE_RULE || change->kind == STATE_SETTINGS ||
        change->kind == STATE_ADMIN || change->kind == STATE_LOST || change->kind == STATE_POLICY ||
        change->policy == LIBRARY_SWITCH)
        d->driver->constraints_version++;
    const struct plan *p = change->plan[0] != '\0' ? state_plan(state, change->plan) : NULL;
    if (p != NULL && may_release_next_part(state, p))
        planning_evaluate_policy_now(d->planning, p->body->policy);
    switch (change->kind) {
    case STATE_PLAN_NEW:
    case STATE_PLAN_CHANGED:
        if (p != NULL) /* else retention took it at once */
            audit_plan(s, p, change);
        break;
    case STATE_APPROVAL:
        if (p != NULL)
            audit_vote(s, p, change);
        break;
    case STATE_PERMIT:
    case STATE_REPORT:
        if (p != NULL)
            audit_action(s, p, change);
        break;
    case STATE_COMMAND:
        audit_request(s, state, change);
        break;
    case STATE_ADMIN:
        audit_admin(s, change);
        break;
    case STATE_ORDER:
        effect_audit(s, change->verb == GATE_ORDER ? "order.given" : "order.removed",
                     "{s:s, s:s, s:s}", "who", change->who, "order", change->about, "reason",
                     change->reason);
        if (change->policy == LIBRARY_SWITCH) { /* the order has also activated the policy */
            audit_new_version(s, state, change);
            planning_update_policies(d->planning, s, state);
        }
        break;
    case STATE_RULE:
        audit_rule(s, change);
        json_object_del(d->rule_states, change->about);
        d->rules_at = 0;
        planning_evaluate_now(d->planning);
        break;
    case STATE_ALARM:
        effect_audit(s, change->stage, "{s:s, s:s, s:s}", "who", change->who, "about",
                     change->about, "reason", change->reason);
        break;
    case STATE_SETTINGS:
        effect_audit(s, "config.changed", "{s:s, s:s, s:s}", "who", change->who, "about",
                     change->about, "reason", change->reason);
        planning_evaluate_now(d->planning);
        d->rules_at = 0; /* tags may have changed */
        break;
    case STATE_TOKEN:
        effect_audit(s, tokens_event(change->token), "{s:s, s:s, s:s, s:s*}", "who", change->who,
                     "token", change->digest, "of", change->about, "reason",
                     change->token != TOKENS_USE ? change->reason : NULL);
        break;
    case STATE_ROOTS:
        effect_audit(s, "roots.agreed", "{s:s}", "roots", change->about);
        if (state_get_state_loss_time(state) == change->at)
            effect_audit(s, "cluster.state_lost", "{}");
        break;
    case STATE_POLICY:
        audit_policy(s, state, change);
        if (change->command) /* a placement may arrive before the next tick */
            planning_update_policies(d->planning, s, state);
        if (change->command && change->policy == LIBRARY_RESUME)
            planning_evaluate_now(d->planning);
        break;
    case STATE_ROLL:
    case STATE_ROLL_STEP:
        audit_roll(s, state, change);
        break;
    case STATE_SHUTDOWN:
        effect_audit(
            s, admin_drains(state_admin(state), change->about) ? "host.shutdown" : "host.back",
            "{s:s}", "about", change->about);
        break;
    case STATE_ALERTS:
        if (change->repeated)
            break;
        effect_audit(s, "alert.fired", "{s:s, s:s}", "who", change->who, "about", change->about);
        planning_evaluate_now(d->planning);
        break;
    case STATE_INVENTORY:
    case STATE_LOST:
    case STATE_HA:
        leader_inventory_audit(s, state, change);
        break;
    case STATE_CLUSTER:
        if (change->stage != NULL)
            effect_audit(s, change->stage, "{s:s, s:s, s:s}", "who", change->who, "about",
                         change->about, "reason", change->reason);
        break;
    case STATE_VERSION:
        if (!change->repeated)
            effect_audit(s, "cluster.upgraded", "{s:s}", "about", change->about);
        break;
    case STATE_RESERVATIONS:
    case STATE_HOSTS:
    case STATE_STOPPED_VMS:
    case STATE_NIGHT:
    case STATE_POLICY_FACTS:
    case STATE_FENCE:  /* fence_applied() records it */
    case STATE_TOLD:   /* the log of whoever sent it says so */
    case STATE_MANUAL: /* the host that reported it has a record */
    case STATE_VOTERS: /* every host does, when it learns of it */
    case STATE_HEAD:   /* a record of it would want a new head */
        break;
    case STATE_REFUSED:
        audit_refused(s, change);
        break;
    }
}
