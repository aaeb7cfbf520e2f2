#include "agent/core/api/decisions.h"

#include "planner/core/plan/decision.h"
#include "proto/base/shell.h"
#include "proto/json_read.h"
#include "proto/json_write.h"

/* A plan that waits for approval goes first, because it needs a user. */
static const struct plan *find_open_plan(const struct state *state, const char *policy)
{
    const struct plan *approved = NULL;
    FOR_EACH_PLAN (p, state) {
        if (plan_state_ended(p->state) || !text_is(p->body->policy, policy))
            continue;
        if (plan_state_waits(p->state))
            return p;
        approved = p;
    }
    return approved;
}

static void set_code(json_t *decision, enum decision_code code, const char *command)
{
    json_put_string(decision, "code", decision_code_to_string(code));
    json_put_text(decision, "command", command);
}

static void set_plan(json_t *decision, const struct plan *p)
{
    const char *id = p->body->id;
    bool waits = plan_state_waits(p->state);
    _cleanup_(freep) char *message = xasprintf(
        "plan %s %s: %s", id, waits ? "waits for approval" : "is approved", p->body->reason);
    json_object_set_new(decision, "message", api_text(message));
    json_put_string(decision, "plan", id);
    if (waits)
        set_code(decision, DECISION_AWAITING_APPROVAL, SHELL("skein plan approve %s", id));
    else
        set_code(decision, DECISION_PLAN_APPROVED, SHELL("skein why %s", id));
}

static bool is_paused(const struct api_context *c, const char *policy)
{
    if (library_get_policy_pause_command(state_library(c->state)) == NULL)
        return false;
    return !text_is(planning_get_drain_policy(leader_get_planning(c->duty)), policy);
}

static json_t *make_decision(const struct api_context *c, const json_t *run, bool in_shadow)
{
    const char *name = text_of(run, "name");
    const struct plan *plan = in_shadow ? NULL : find_open_plan(c->state, name);
    enum decision_code code = decision_parse_code(text_at(run, "health.decision.code"));
    json_t *decision = json_pack("{s:n, s:n, s:n}", "purpose", "plan", "command");
    json_object_update(decision, json_at(run, "health.decision"));
    json_put_string(decision, "message", text_or(run, "outcome", "not evaluated yet"));

    if (is_paused(c, name))
        set_code(decision, DECISION_PAUSED, "skein policy resume");
    else if (plan != NULL)
        set_plan(decision, plan);
    else if (json_integer_at_path(run, "failures") > 0)
        set_code(decision, DECISION_FAILED, SHELL("skein policy show %s", name));
    else if (code == DECISION_UNKNOWN)
        set_code(decision, DECISION_NOT_EVALUATED, NULL);
    /* The leader holds the proposal back, or has not evaluated the policy since its plan ended. */
    else if (code == DECISION_PROPOSED && !in_shadow)
        set_code(decision, DECISION_POSTPONED, NULL);
    return decision;
}

void decisions_add(const struct api_context *c, json_t *duty)
{
    JSON_EACH (run, json_at(duty, "policies"))
        json_object_set_new(run, "decision", make_decision(c, run, false));
    JSON_EACH (run, json_at(duty, "shadows"))
        json_object_set_new(run, "decision", make_decision(c, run, true));
}
