#include "agent/core/api/next_steps.h"

#include "agent/core/api/ha.h"
#include "agent/core/execution/voter_wake.h"
#include "agent/core/fleet/remembered.h"
#include "agent/core/fleet/view_thermal.h"
#include "agent/core/state/backoff.h"
#include "planner/core/plan/decision.h"
#include "proto/base/format.h"
#include "proto/base/shell.h"
#include "proto/json_read.h"
#include "proto/json_write.h"

#define DETAIL_SIZE 1024

#define RESTORE_COOLING "Restore the cooling."
#define SHED_LOAD "Restore the cooling, or shut down the VMs that you can spare."

/* ---- steps ---- */

static json_t *new_step(const char *code, const char *message, const char *command)
{
    return json_pack("{s:s, s:o, s:n, s:s?}", "code", code, "message", api_text(message), "detail",
                     "command", command);
}

/* Returns the step. */
static __attribute__((format(printf, 2, 3))) json_t *with_detail(json_t *step, const char *format,
                                                                 ...)
{
    char detail[DETAIL_SIZE];
    FORMAT_ARGS(detail, sizeof detail, format);
    json_object_set_new(step, "detail", api_text(detail));
    return step;
}

/* Names the plan, host or policy to which a display can link. Returns the step. */
static json_t *with_subject(json_t *step, const char *kind, const char *name)
{
    json_put_text(step, kind, name);
    return step;
}

static bool has_code(const json_t *finding, enum check check)
{
    return json_path_equals(finding, "code", health_check(check)->code);
}

/* ---- work that a policy must do ---- */

struct remedy {
    const char *purpose;
    enum work_kind kind;
    const char *noun;    /* what the policy's plan is */
    const char *verb;    /* what such a policy does */
    const char *install; /* the command that switches on the shipped policy */
};

static const struct remedy evacuation = {PURPOSE_HEAT, WORK_EMERGENCY, "evacuation",
                                         "relieves hot hosts", "skein policy auto thermal_relief"};
static const struct remedy relief = {PURPOSE_HEAT, WORK_THERMAL, "relief", "relieves hot hosts",
                                     "skein policy auto thermal_relief"};
static const struct remedy repair = {PURPOSE_RULES, WORK_SAFETY, "repair", "repairs rules",
                                     "skein policy manual enforce_rules"};

/* Returns the step for a state of the cluster in which no such plan starts, or else NULL. */
static json_t *find_cluster_obstacle(const struct api_context *c, const struct remedy *r)
{
    const Skein__Freeze *freeze = admin_freeze(state_admin(c->state), c->step->now.wall);
    struct err open;
    if (freeze != NULL && freeze->shutdown)
        return with_detail(new_step("FROZEN", "Start the cluster.", "skein cluster start"),
                           "No migration starts, because %s has shut the cluster down.",
                           freeze->vote->person);
    if (freeze != NULL) {
        json_t *step = new_step("FROZEN", "End the freeze.", "skein unfreeze");
        return with_detail(with_subject(step, "freeze", freeze->id),
                           "No migration starts, because %s has frozen the cluster until %s.",
                           freeze->vote->person, TIME_TEXT((msec)freeze->until_ms));
    }
    if (breaker_check(c->state, r->kind, c->step->now.wall, &open) < 0)
        return with_detail(
            new_step("BREAKER_OPEN", "Check why migrations fail.", "skein plan list"), "%s",
            open.msg);
    return NULL;
}

/* How well a policy's decision explains the matter, in ascending order. */
enum relevance {
    RELEVANCE_NONE,
    RELEVANCE_UNKNOWN_FAILS, /* the policy fails, so its purpose is unknown */
    RELEVANCE_UNKNOWN_NEW,   /* it has not answered yet */
    RELEVANCE_SAME_PURPOSE,
    RELEVANCE_TRIGGERED,
    RELEVANCE_NAMES_HOST,
};

static enum relevance rate_policy(const json_t *policy, const struct remedy *r, const json_t *hosts)
{
    const json_t *decision = json_at(policy, "decision");
    if (json_integer_at_path(policy, "failures") > 0 && text_at(decision, "purpose") == NULL)
        return RELEVANCE_UNKNOWN_FAILS;
    if (json_at(policy, "health.decision") == NULL)
        return RELEVANCE_UNKNOWN_NEW;
    if (!json_path_equals(decision, "purpose", r->purpose))
        return RELEVANCE_NONE;
    JSON_EACH (host, json_at(decision, "hosts"))
        if (json_object_get(hosts, or_empty(json_string_value(host))) != NULL)
            return RELEVANCE_NAMES_HOST;
    return text_at(decision, "trigger") != NULL ? RELEVANCE_TRIGGERED : RELEVANCE_SAME_PURPOSE;
}

static const json_t *choose_policy(const json_t *policies, const struct remedy *r,
                                   const json_t *hosts)
{
    const json_t *best = NULL;
    enum relevance best_rating = RELEVANCE_NONE;
    JSON_EACH (policy, policies) {
        enum relevance rating = rate_policy(policy, r, hosts);
        if (rating > best_rating) {
            best = policy;
            best_rating = rating;
        }
    }
    return best;
}

static json_t *describe_policy(const json_t *policy, const struct remedy *r)
{
    const char *name = text_of(policy, "name"), *command = text_at(policy, "decision.command");
    const json_t *decision = json_at(policy, "decision");
    enum decision_code code = decision_parse_code(text_at(decision, "code"));
    _cleanup_(freep) char *message = NULL;
    if (code == DECISION_AWAITING_APPROVAL)
        message = xasprintf("Approve the %s.", r->noun);
    else if (code == DECISION_PLAN_APPROVED || code == DECISION_POSTPONED)
        message = xasprintf("Wait for the %s.", r->noun);
    else
        message = xasprintf("Check why no %s is planned.", r->noun);

    json_t *step = new_step(text_of(decision, "code"), message, command);
    if (command == NULL)
        json_put_string(step, "command", SHELL("skein why policy/%s", name));
    with_subject(step, "policy", name);
    with_subject(step, "plan", text_at(decision, "plan"));
    return with_detail(step, "Policy %s: %s", name, text_of(decision, "message"));
}

/* hosts is the set of the hosts that need the remedy, or NULL. */
static json_t *explain_policies(const struct api_context *c, const json_t *policies,
                                const struct remedy *r, const json_t *hosts)
{
    const Skein__Vote *pause = library_get_policy_pause_command(state_library(c->state));
    const json_t *policy = choose_policy(policies, r, hosts);
    json_t *obstacle = find_cluster_obstacle(c, r);
    if (obstacle != NULL)
        return obstacle;
    if (pause != NULL)
        return with_detail(new_step(decision_code_to_string(DECISION_PAUSED),
                                    "Resume the policies.", "skein policy resume"),
                           "No policy acts, because %s paused the policies at %s.", pause->person,
                           TIME_TEXT((msec)pause->at_ms));

    enum relevance relevance = policy != NULL ? rate_policy(policy, r, hosts) : RELEVANCE_NONE;
    if (relevance == RELEVANCE_UNKNOWN_NEW) {
        json_t *step =
            new_step(decision_code_to_string(DECISION_NOT_EVALUATED),
                     "Wait until the policies have been evaluated.", "skein policy list");
        return with_subject(step, "policy", text_of(policy, "name"));
    }
    if (relevance >= RELEVANCE_SAME_PURPOSE)
        return describe_policy(policy, r);
    _cleanup_(freep) char *message = xasprintf("Switch on a policy that %s.", r->verb);
    json_t *step = new_step("NO_POLICY", message, r->install);
    if (policy != NULL)
        return with_detail(step, "No %s is planned, and policy %s fails: %s", r->noun,
                           text_of(policy, "name"), text_of(policy, "decision.message"));
    return with_detail(step, "No %s is planned, because no such policy is on.", r->noun);
}

json_t *next_step_for_rules(const struct api_context *c, const json_t *policies)
{
    return explain_policies(c, policies, &repair, NULL);
}

/* ---- heat ---- */

struct heat {
    const struct remedy *remedy;
    json_t *hosts; /* the set of hot hosts */
    size_t n_vms;
    const json_t *cooling; /* the figures of a cooling failure, or NULL */
};

/* Counts the plan's unfinished actions that take a VM's load off the hot hosts. */
static size_t count_relieving_actions(const struct plan *p, const json_t *hosts)
{
    size_t n = 0;
    for (size_t i = 0; i < p->body->n_moves; i++) {
        const struct plan_move *m = &p->body->moves[i];
        if (json_object_get(hosts, m->from) == NULL ||
            plan_action_ended(plan_item_state(&p->items[i])))
            continue;
        if (plan_move_stops(m))
            n++;
        else if (m->type == PLAN_MIGRATE)
            n += json_object_get(hosts, m->to) == NULL;
    }
    return n;
}

/* Any plan counts, such as a user's drain. One that needs an approval goes first. */
static const struct plan *find_relieving_plan(const struct state *state, const json_t *hosts)
{
    const struct plan *found = NULL;
    FOR_EACH_PLAN (p, state) {
        if (plan_state_ended(p->state) || count_relieving_actions(p, hosts) == 0)
            continue;
        if (plan_state_waits(p->state))
            return p;
        if (found == NULL || p->state == SKEIN__PLAN_STATE__PLAN_ONGOING)
            found = p;
    }
    return found;
}

static bool is_too_slow(const json_t *cooling)
{
    const json_t *left = json_at(cooling, "minutes_left");
    return left != NULL &&
           json_number_value(json_at(cooling, "evacuation_minutes")) > json_number_value(left);
}

static json_t *explain_waiting_plan(const struct heat *heat, const struct plan *p)
{
    size_t n_covered = count_relieving_actions(p, heat->hosts);
    _cleanup_(freep) char *message = xasprintf("Approve the %s.", heat->remedy->noun);
    json_t *step = new_step(decision_code_to_string(DECISION_AWAITING_APPROVAL), message,
                            SHELL("skein plan approve %s", p->body->id));
    if (heat->cooling == NULL)
        return with_detail(step, "Plan %s waits for approval: %s", p->body->id, p->body->reason);
    if (n_covered < heat->n_vms)
        return with_detail(step, "This plan covers only %zu of %zu VMs, so check again afterwards.",
                           n_covered, heat->n_vms);
    return with_detail(step, "Then restore the cooling.");
}

static json_t *explain_approved_plan(const struct api_context *c, const struct heat *heat,
                                     const struct plan *p)
{
    const struct shell_line why = shell_format_command("skein why %s", p->body->id);
    _cleanup_(freep) char *check = xasprintf("Check why the %s is waiting.", heat->remedy->noun);
    struct admission obstacle = {.verdict = ADMISSION_GO};
    size_t n_active = plan_count(p, SKEIN__ACTION_STATE__ACTION_RUNNING) +
                      plan_count(p, SKEIN__ACTION_STATE__ACTION_PERMITTED);
    if (n_active == 0)
        driver_find_obstacle(leader_get_driver(c->duty), c->step, c->view, c->state, p, &obstacle);

    if (p->state == SKEIN__PLAN_STATE__PLAN_PAUSED)
        return with_detail(new_step("PLAN_WAITS", check, why.text), "Plan %s is paused: %s",
                           p->body->id, p->reason);
    if (obstacle.verdict == ADMISSION_WAIT)
        return with_detail(new_step("PLAN_WAITS", check, why.text), "Plan %s waits: %s",
                           p->body->id, obstacle.why.msg);
    if (is_too_slow(heat->cooling))
        return with_detail(
            new_step("TOO_SLOW", SHED_LOAD, why.text),
            "Skein is evacuating, but will not finish before the air reaches its limit.");
    const char *message = heat->cooling != NULL ? RESTORE_COOLING : "Wait for the relief.";
    return with_detail(new_step(decision_code_to_string(DECISION_PLAN_APPROVED), message, why.text),
                       "Skein is moving VMs to cool hosts.");
}

static json_t *explain_empty_hosts(const struct heat *heat)
{
    long long n_unreachable = json_integer_at_path(heat->cooling, "unreachable_hosts");
    json_t *step = new_step("RESTORE_COOLING", RESTORE_COOLING, "skein cooling");
    if (n_unreachable > 0)
        return with_detail(step, "%lld host%s became unreachable in hot air.", n_unreachable,
                           n_unreachable == 1 ? "" : "s");
    return with_detail(step, "No VM runs there.");
}

static json_t *explain_heat(const struct api_context *c, const json_t *policies,
                            const struct heat *heat)
{
    if (heat->n_vms == 0)
        return explain_empty_hosts(heat);
    const struct plan *p = find_relieving_plan(c->state, heat->hosts);
    if (p != NULL && plan_state_waits(p->state))
        return with_subject(explain_waiting_plan(heat, p), "plan", p->body->id);
    if (p != NULL)
        return with_subject(explain_approved_plan(c, heat, p), "plan", p->body->id);
    if (heat->cooling != NULL && json_at(heat->cooling, "evacuation_minutes") == NULL)
        return with_detail(new_step("NO_COOL_HOST", SHED_LOAD, "skein cooling"),
                           "There is no cool host for them.");
    return explain_policies(c, policies, heat->remedy, heat->hosts);
}

static json_t *explain_cooling_failure(const struct api_context *c, const json_t *policies,
                                       const json_t *finding)
{
    _cleanup_json_ json_t *hosts = json_object();
    JSON_EACH (host, json_at(finding, "hosts"))
        json_put_flag(hosts, json_string_value(host), true);
    const struct heat heat = {&evacuation, hosts,
                              (size_t)json_integer_at_path(finding, "cooling.vms"),
                              json_at(finding, "cooling")};
    return explain_heat(c, policies, &heat);
}

/* Air that is only warm is a finding too, but no reason to move VMs. */
static bool needs_relief(const struct api_context *c, const json_t *finding)
{
    if (has_code(finding, CHECK_HOT_CPU))
        return true;
    if (!has_code(finding, CHECK_HOT_INLET))
        return false;
    const struct view_host *host = view_find(c->view, text_of(finding, "about"));
    const struct view_thermal *t = host != NULL ? view_thermal_of(host, false) : NULL;
    return t != NULL && t->presence == THERMAL_RUNNING && t->verdict.state == THERMAL_FAILING;
}

static json_t *explain_hot_host(const struct api_context *c, const json_t *policies,
                                const char *host)
{
    _cleanup_json_ json_t *hosts = json_pack("{s:b}", host, true);
    return explain_heat(c, policies, &(struct heat){&relief, hosts, api_host_vms(c, host), NULL});
}

/* ---- failed hosts ---- */

static bool is_about_failed_host(const struct api_context *c, const json_t *finding)
{
    static const enum check checks[] = {CHECK_HOST_SILENT, CHECK_HOST_LOST, CHECK_FENCE_BLOCKED,
                                        CHECK_VMS_DOWN};

    for (size_t i = 0; i < ARRAY_SIZE(checks); i++)
        if (has_code(finding, checks[i]))
            return remembered_host(view_find(c->view, text_of(finding, "about")), c->step->conf);
    return false;
}

/* The host has protected VMs, which wait for a proof that it is off. */
static json_t *explain_missing_proof(const struct api_context *c, const char *host,
                                     const json_t *findings)
{
    const json_t *loss = json_object_get(findings, health_check(CHECK_HOST_LOST)->code);
    _cleanup_json_ json_t *fencing = api_fencing_json(c, host);
    _cleanup_(freep) char *message = NULL;
    if (json_path_is_true(loss, "agent_stopped")) {
        message = xasprintf("Start the agent on %s.", host);
        return with_detail(new_step("START_AGENT", message, NULL),
                           "It was stopped, so the host and its VMs may still be running.");
    }
    bool has_fencer = json_array_size(json_at(json_array_get(fencing, 0), "fencers")) > 0;
    if (has_fencer && json_object_get(findings, health_check(CHECK_FENCE_BLOCKED)->code) == NULL) {
        message = xasprintf("Wait while Skein fences %s.", host);
        return with_detail(
            new_step("FENCING", message, "skein ha status"),
            "Its VMs then restart. If you know that the host is off, you need not wait.");
    }
    message = xasprintf("Check that %s is powered off, and confirm it.", host);
    return with_detail(new_step("CONFIRM_OFF", message, SHELL("skein ha confirm %s", host)),
                       "Skein then restarts its protected VMs on other hosts.");
}

/* findings maps each code to the host's finding. */
static json_t *explain_failed_host(const struct api_context *c, const char *host,
                                   const json_t *findings)
{
    if (json_object_get(findings, health_check(CHECK_HOST_LOST)->code) != NULL)
        return explain_missing_proof(c, host, findings);

    Skein__VmRecord *const *vms = NULL;
    size_t n_vms = ha_vms_of(state_ha(c->state), host, &vms);
    size_t n_restarting = 0, n_unprotected = 0;
    for (size_t i = 0; i < n_vms; i++) {
        const Skein__VmRecord *vm = vms[i];
        struct err why;
        if (!text_is(vm->host, host) || vm->state == HA_RECORD(STOPPED))
            continue;
        if (api_ha_restart_is_blocked(c, vm, &why)) {
            _cleanup_(freep) char *check = xasprintf("Check why %s is not restarting.", vm->name);
            return with_detail(new_step("RESTART_WAITS", check, "skein ha status"), "%s", why.msg);
        }
        n_unprotected += !vm->protect;
        n_restarting += vm->protect && vm->state == HA_RECORD(INTERRUPTED);
    }
    if (n_restarting > 0)
        return new_step("RESTARTING", "Wait while Skein restarts the VMs.", "skein ha status");

    _cleanup_(freep) char *message =
        xasprintf("Check the power, the network and the agent of %s.", host);
    if (n_unprotected == 0)
        return new_step("CHECK_HOST", message, NULL);
    return with_detail(
        new_step("UNPROTECTED", message, NULL),
        "High availability does not protect the remaining VMs, so Skein does not restart them.");
}

/* All findings about one host share one step. */
static void explain_failed_hosts(const struct api_context *c, json_t *health)
{
    _cleanup_json_ json_t *by_host = json_object();
    JSON_EACH (finding, health)
        if (is_about_failed_host(c, finding))
            json_object_set(json_put_object(by_host, text_of(finding, "about")),
                            text_of(finding, "code"), finding);
    JSON_EACH_MEMBER (host, findings, by_host) {
        _cleanup_json_ json_t *step = explain_failed_host(c, host, findings);
        with_subject(step, "host", host);
        JSON_EACH_MEMBER (code, finding, findings)
            json_object_set(finding, "next_step", step);
    }
}

/* ---- findings ---- */

static void explain_violation(const struct api_context *c, const json_t *policies, json_t *finding)
{
    json_t *step = next_step_for_rules(c, policies);
    if (json_path_equals(step, "code", "NO_POLICY"))
        json_object_set_new(
            finding, "remedy",
            json_sprintf("switch on the policy that repairs rules: %s", repair.install));
    json_object_set_new(finding, "next_step", step);
}

void next_steps_add(const struct api_context *c, const json_t *policies, json_t *health)
{
    JSON_EACH (finding, health) {
        if (has_code(finding, CHECK_COOLING_FAILURE))
            json_object_set_new(finding, "next_step",
                                explain_cooling_failure(c, policies, finding));
        else if (needs_relief(c, finding))
            json_object_set_new(finding, "next_step",
                                explain_hot_host(c, policies, text_of(finding, "about")));
        else if (has_code(finding, CHECK_RULE_VIOLATED))
            explain_violation(c, policies, finding);
    }
    explain_failed_hosts(c, health);
}

static json_t *explain_missing_leader(const struct api_context *c)
{
    _cleanup_(freep) char *wake = voter_wake_describe(c->voter_wake, c->step);
    const char *consequence = "Without a leader, Skein cannot move or restart any VM.";
    if (wake == NULL)
        return with_detail(new_step("NO_LEADER", "Bring a majority of the voters back.", NULL),
                           "%s", consequence);
    return with_detail(new_step("NO_LEADER", "The quorum needs the voter in standby.", NULL),
                       "%s. %s", wake, consequence);
}

void next_steps_add_without_leader(const struct api_context *c, json_t *health)
{
    JSON_EACH (finding, health)
        if (has_code(finding, CHECK_COOLING_FAILURE) || is_about_failed_host(c, finding))
            json_object_set_new(finding, "next_step", explain_missing_leader(c));
}
