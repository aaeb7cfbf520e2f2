#include "agent/core/api/why.h"

#include "agent/core/api/incidents.h"
#include "agent/core/api/listing.h"
#include "agent/core/api/reasons.h"
#include "agent/core/api/why_host.h"
#include "planner/core/model/shipped.h"
#include "planner/core/plan/decision.h"
#include "proto/base/shell.h"
#include "proto/canon.h"
#include "proto/json_read.h"

#define FINDINGS_SHOWN 7 /* of one health code */

/* Adds the reasons to the answer, or returns ERR_NOT_FOUND if nothing of its kind has the name. */
typedef int explain_function(const struct api_context *c, const json_t *status, const char *name,
                             json_t *answer, struct err *err);

/* ---- plans ---- */

static void add_plan_state(json_t *answer, const json_t *plan)
{
    const char *state = text_of(plan, "state"), *reason = text_of(plan, "state_reason");
    const char *policy = text_of(plan, "body.policy.name");
    if (starts_with(reason, state))
        reasons_add(answer, "state", NULL, "Plan %s is %s", text_of(plan, "id"), reason);
    else
        reasons_add(answer, "state", NULL, "Plan %s is %s%s%s", text_of(plan, "id"), state,
                    reason[0] != '\0' ? ": " : "", reason);
    reasons_add(answer, "origin", NULL, "%s%s proposed it: %s", policy[0] != '\0' ? "Policy " : "",
                policy[0] != '\0' ? policy : text_or(plan, "author", "The leader"),
                text_of(plan, "body.reason"));
}

static void add_plan_wait(const struct api_context *c, const json_t *status, const json_t *plan,
                          json_t *answer)
{
    if (json_at(plan, "gate") != NULL && json_array_size(json_at(status, "freezes")) > 0)
        reasons_add_freeze_and_pause(answer, c, status);
    else if (text_at(plan, "gate.delay.until") != NULL)
        reasons_add(answer, "plan-waits", NULL, "It cannot start before %.19sZ, because %s.",
                    text_at(plan, "gate.delay.until"), text_of(plan, "gate.delay.reason"));
    if (text_at(plan, "gate.blocked_by") != NULL)
        reasons_suggest(answer, SHELL("skein why %s", text_at(plan, "gate.blocked_by")));
    /* Before the approval, only the gate's message lists what the approval rules require. */
    bool has_progress = !json_path_equals(plan, "state", "PENDING_APPROVAL") &&
                        reasons_add_progress(answer, json_at(plan, "plan_progress"));
    if (!has_progress && text_at(plan, "gate.message") != NULL)
        reasons_add(answer, "plan-waits", NULL, "It waits: %s", text_at(plan, "gate.message"));
}

static void add_failed_actions(json_t *answer, const json_t *plan)
{
    size_t n = 0;
    JSON_EACH (result, json_at(plan, "results")) {
        if (json_path_equals(result, "state", "SUCCEEDED") || text_of(result, "message")[0] == '\0')
            continue;
        if (n++ < REASONS_DETAILS_MAX)
            reasons_add(answer, "action", NULL, "Action %s is %s: %s", text_of(result, "action"),
                        text_of(result, "state"), text_of(result, "message"));
    }
}

static int explain_plan(const struct api_context *c, const json_t *status, const char *name,
                        json_t *answer, struct err *err)
{
    _cleanup_json_ json_t *plan = NULL;
    if (!consists_of(name, "0123456789abcdef", HASH_HEX_SIZE - 1))
        return err_set(err, ERR_NOT_FOUND, "there is no plan \"%.64s\"; try: skein plan list",
                       name);
    if (api_show_plan(c, &(struct api_request){.id = name, .query = ""}, &plan, err) < 0)
        return -(int)err->code;
    const char *id = text_of(plan, "id");
    const char *change = json_string_value(json_array_get(json_at(plan, "differs"), 0));
    add_plan_state(answer, plan);
    add_plan_wait(c, status, plan, answer);
    if (change != NULL)
        reasons_add(answer, "changed", SHELL("skein plan show %s", id),
                    "Changed since it was made: %s", change);
    if (json_path_equals(plan, "state", "PENDING_APPROVAL"))
        reasons_suggest(answer, SHELL("skein plan approve %s", id));
    if (json_path_equals(plan, "state", "PAUSED"))
        reasons_suggest(answer, SHELL("skein plan resume %s", id));
    add_failed_actions(answer, plan);
    reasons_add_refusals(answer, json_at(plan, "body.refused"));
    reasons_suggest(answer, SHELL("skein plan show %s", id));
    return 0;
}

/* ---- policies ---- */

static void add_policy_level(json_t *answer, const json_t *policy)
{
    const char *name = text_of(policy, "name"), *mode = text_or(policy, "mode", "on");
    const char *reason = text_of(policy, "switched.reason");
    const struct shell_line manual = shell_format_command("skein policy manual %s", name);
    const char *remedy = text_is(mode, "off") || text_is(mode, "shadow") ? manual.text : NULL;
    if (text_at(policy, "switched.person") != NULL)
        reasons_add(answer, "level", remedy, "Policy %s is %s, set by %s at %s%s%s", name, mode,
                    text_at(policy, "switched.person"), text_of(policy, "switched.since"),
                    reason[0] != '\0' ? ": " : "", reason);
    else
        reasons_add(answer, "level", remedy, "Policy %s is %s.", name, mode);
}

static void add_policy_run(json_t *answer, const json_t *policy)
{
    const json_t *run = json_at(policy, "run");
    if (!json_is_object(run))
        run = json_at(policy, "shadow_run");
    if (!json_path_equals(policy, "mode", "off") || text_at(run, "outcome") != NULL)
        reasons_add_decision(answer, "Last evaluation", run);
    bool is_outside =
        decision_parse_code(text_at(run, "decision.code")) == DECISION_OUTSIDE_SCHEDULE;
    if (is_outside && text_at(run, "decision.window_opens_at") != NULL)
        reasons_add(answer, "window", NULL, "Its next window opens at %.19sZ.",
                    text_at(run, "decision.window_opens_at"));
    if (json_path_equals(policy, "state", "resting"))
        reasons_add(answer, "resting", NULL,
                    "It is evaluated only while it is needed, for example by a drain.");
    reasons_add_refusals(answer, json_at(run, "refused"));
}

static int explain_policy(const struct api_context *c, const json_t *status, const char *name,
                          json_t *answer, struct err *err)
{
    _cleanup_json_ json_t *policy = NULL;
    size_t len;
    if (api_show_policy(c, &(struct api_request){.id = name}, &policy, err) < 0) {
        if (ends_with(name, ".lua") || shipped_policy(name, &len) == NULL)
            return -(int)err->code;
        reasons_add(answer, "level", SHELL("skein policy shadow %s", name),
                    "Policy %s is off: it is shipped with Skein, but was never switched on.", name);
        return 0;
    }
    add_policy_level(answer, policy);
    reasons_add_freeze_and_pause(answer, c, status);
    reasons_add_findings(answer, status, name);
    add_policy_run(answer, policy);
    reasons_suggest(answer, SHELL("skein policy show %s", name));
    return 0;
}

/* Accepts thermal-relief and thermal_relief.lua for thermal_relief. */
static int explain_policy_file(const struct api_context *c, const json_t *status, const char *word,
                               json_t *answer, struct err *err)
{
    _cleanup_(freep) char *name = xstrdup(word);
    if (ends_with(name, ".lua"))
        *strrchr(name, '.') = '\0';
    if (library_find(state_library(c->state), name) == NULL)
        for (char *dash = name; (dash = strchr(dash, '-')) != NULL;)
            *dash = '_';
    return explain_policy(c, status, name, answer, err);
}

/* ---- rules and health codes ---- */

static int explain_rule(const struct api_context *c, const json_t *status, const char *name,
                        json_t *answer, struct err *err)
{
    _cleanup_json_ json_t *rules = api_show_rules(c);
    const json_t *rule = json_find_object_by_string(json_at(rules, "rules"), "name", name);
    if (rule == NULL)
        return err_set(err, ERR_NOT_FOUND, "there is no rule \"%.64s\"; try: skein rule list",
                       name);
    if (json_path_equals(rule, "state", "off")) {
        reasons_add(answer, "state", SHELL("skein rule set %s --on", name),
                    "Rule %s was switched off by %s until %s.", name, text_of(rule, "person"),
                    text_or(rule, "until", "further notice"));
        return 0;
    }
    reasons_add(answer, "state", NULL, "Rule %s (%s, %s): %s%s%s", name, text_of(rule, "mode"),
                text_of(rule, "rule.type"), text_of(rule, "state"),
                text_at(rule, "message") != NULL ? ": " : "", text_of(rule, "message"));
    const json_t *step = json_at(rule, "next_step");
    if (json_is_object(step)) {
        const json_t *run = json_find_object_by_string(json_at(status, "policies"), "name",
                                                       text_at(step, "policy"));
        reasons_add_step(answer, step);
        reasons_add_refusals(answer, json_at(run, "refused"));
    }
    reasons_suggest(answer, SHELL("skein rule show %s", name));
    return 0;
}

static int explain_code(const struct api_context *c, const json_t *status, const char *code,
                        json_t *answer, struct err *err)
{
    const json_t *first = json_find_object_by_string(json_at(status, "health"), "code", code);
    size_t n = 0;
    if (!starts_with(code, "SKEIN_") || !consists_of(code, LETTERS DIGITS "_", HV_NAME_MAX))
        return err_set(err, ERR_NOT_FOUND, "\"%.64s\" is not a health code", code);
    if (first == NULL) {
        reasons_add(answer, "state", NULL,
                    "The cluster does not report %s now; skein-agent(8) describes the codes.",
                    code);
        return 0;
    }
    JSON_EACH (finding, json_at(status, "health"))
        if (json_path_equals(finding, "code", code) && n++ < FINDINGS_SHOWN)
            reasons_add(answer, "finding", NULL, "%s", text_of(finding, "message"));
    if (json_at(first, "cooling") != NULL)
        incidents_explain_cooling(c, NULL, answer);
    reasons_add(answer, "advice", NULL, "Remedy: %s", text_of(first, "remedy"));
    if (json_at(first, "next_step") != NULL)
        reasons_add_step(answer, json_at(first, "next_step"));
    return 0;
}

/* ---- the route ---- */

/* A name without "KIND/" belongs to the first kind that has it. */
static const struct kind {
    const char *name;
    explain_function *explain;
} kinds[] = {{"host", why_host_explain},      {"policy", explain_policy}, {"rule", explain_rule},
             {"policy", explain_policy_file}, {"code", explain_code},     {"plan", explain_plan}};

/* Returns the name that `about` has for this kind, or NULL if it names another kind. */
static const char *get_name(const char *about, const char *kind)
{
    const char *slash = strchr(about, '/');
    if (slash == NULL)
        return about;
    return starts_with(about, kind) && about + strlen(kind) == slash ? slash + 1 : NULL;
}

static int write_answer(const struct api_context *c, const struct api_request *r, json_t **ret,
                        struct err *err)
{
    _cleanup_(freep) char *about = api_query_text(r->query, "about");
    for (const struct kind *kind = kinds; kind < kinds + ARRAY_SIZE(kinds); kind++) {
        const char *name = get_name(about, kind->name);
        _cleanup_json_ json_t *answer = json_pack("{s:s, s:n}", "kind", kind->name, "command");
        int rc = name != NULL ? kind->explain(c, r->facts, name, answer, err) : -ERR_NOT_FOUND;
        if (rc == 0)
            *ret = TAKE_PTR(answer);
        if (rc != -ERR_NOT_FOUND)
            return rc;
    }
    return err_set(err, ERR_NOT_FOUND, "there is no host, plan, policy or rule \"%.64s\"", about);
}

/* A waiting plan is explained with the policy's current objections, which a worker computes. */
static bool awaits_objections(struct api_context *c, const char *about)
{
    const char *id = get_name(about, "plan");
    const struct plan *plan = id != NULL ? state_plan(c->state, id) : NULL;
    return plan != NULL &&
           driver_preview(leader_get_driver(c->duty), c->step, c->view, c->state, plan);
}

int api_explain(struct api *api, struct api_context *c, const struct caller *caller,
                const struct api_request *r, struct err *err)
{
    _cleanup_(freep) char *about = api_query_text(r->query, "about");
    if (!is_nonempty(about))
        return err_set(err, ERR_INVALID, "\"about\" is missing; try: /v1/why?about=host/hv1");
    if (!api_leads(c))
        return api_hand_on(api, c, caller, r, false, err);
    if (api->n_listings >= API_LISTINGS_MAX || awaits_objections(c, about))
        return api_repeat_soon(api, c, caller, r, err);
    /* The status may start tasks of its own, so the task cannot compute it. */
    _cleanup_json_ json_t *status = api_status(c);
    struct api_request with_status = *r;
    with_status.facts = status;
    api_start_listing(api, c, caller, &with_status, NULL, write_answer);
    return 0;
}
