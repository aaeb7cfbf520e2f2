#include "agent/core/api/why_host.h"

#include "agent/core/api/incidents.h"
#include "agent/core/api/power.h"
#include "agent/core/api/reasons.h"
#include "agent/core/model/snapshot.h"
#include "agent/core/planning/exported.h"
#include "planner/core/model/fleet_model.h"
#include "planner/core/plan/decision.h"
#include "proto/base/shell.h"
#include "proto/canon.h"
#include "proto/json_read.h"
#include "proto/json_write.h"

#define RECORDS_SEARCHED "200" /* of the host's history */

struct subject {
    const struct api_context *c;
    const char *name;
    const json_t *host;     /* an item of GET /v1/hosts */
    const json_t *policies; /* the items of GET /v1/policies */
    const json_t *status;
    json_t *answer;
};

/* ---- orders ---- */

/* A restore would return a half-updated host to service, so the update's remedies go first. */
static void add_failed_update(const struct subject *s)
{
    const json_t *turn =
        json_find_object_by_string(json_at(s->status, "roll.hosts"), "host", s->name);
    if (json_path_is_true(turn, "failed") && json_path_equals(s->status, "roll.state", "stopped"))
        reasons_add(s->answer, "update-failed", "skein roll show",
                    "The rolling update has stopped at %s: %s", s->name, text_of(turn, "message"));
}

static void add_order(const struct subject *s, const json_t *order)
{
    const json_t *plan = json_array_get(json_at(order, "plans"), 0);
    const char *reason = text_of(order, "reason");
    reasons_add(s->answer, "ordered", NULL, "%s set %s to %s at %s%s%s", text_of(order, "person"),
                s->name, text_of(order, "state"), text_of(order, "since"),
                reason[0] != '\0' ? ": " : "", reason);
    reasons_add_progress(s->answer, json_at(order, "progress"));
    if (plan != NULL) {
        const char *id = text_of(plan, "id");
        json_t *added =
            reasons_add(s->answer, "planned", SHELL("skein why %s", id),
                        "Plan %s, which moves its VMs, is %s.", id, text_of(plan, "state"));
        json_put_string(added, "plan", id);
    }
    reasons_add_refusals(s->answer, json_at(order, "blocked"));
    bool is_blocked = json_array_size(json_at(order, "blocked")) > 0;
    bool is_unfinished =
        json_path_equals(order, "state", "draining") && json_array_size(json_at(order, "vms")) > 0;
    if (is_blocked || is_unfinished)
        reasons_suggest(s->answer, SHELL("skein drain --dry-run %s", s->name));
    reasons_suggest(s->answer, SHELL("skein restore %s", s->name));
}

/* Names the VMs that were drained off the host, and have not returned since its restore. */
static void add_returns(const struct subject *s, const json_t *order)
{
    const json_t *away = json_at(order, "away"), *first = json_array_get(away, 0);
    if (first == NULL)
        return;
    const char *vm = shell_choose_vm_name_or_uuid(text_at(first, "vm"), text_at(first, "uuid"));
    reasons_add(s->answer, "returns", SHELL("skein why %s", vm),
                "%s has restored %s. Drained VMs that are due to return: %zu, such as %s.",
                text_of(order, "person"), s->name, json_array_size(away), text_of(first, "vm"));
    reasons_add_progress(s->answer, json_at(order, "progress"));
}

/* ---- heat ---- */

/* Adds the thermal state unless it is ok, and returns true if the host needs relief. */
static bool add_heat(const struct subject *s)
{
    const char *state = text_at(s->host, "thermal.state");
    if (state == NULL)
        return false;
    bool has_hot_air = json_path_equals(s->host, "thermal.air", "hot");
    reasons_add(s->answer, "heat", has_hot_air ? "skein cooling" : NULL, "%s is %s: %s.", s->name,
                state, text_of(s->host, "thermal.reason"));
    if (text_is(state, "failing") && text_at(s->host, "thermal.justifies") == NULL)
        reasons_add(s->answer, "heat", NULL,
                    "It is not powered off until two sensors show that its air is near the "
                    "critical threshold.");
    return text_is(state, "overheating") || text_is(state, "failing");
}

/* If holds keep a policy from relieving the host, names the VM that is the first to become free. */
static void add_first_free_vm(const struct subject *s, const char *decision)
{
    enum decision_code code = decision_parse_code(decision);
    if (code != DECISION_BLOCKED && code != DECISION_COOLDOWN)
        return;
    _cleanup_json_ json_t *vms = snapshot_vms(s->c->view, s->c->state, &s->c->step->now, s->name);
    _cleanup_json_ json_t *holds = api_list_holds(s->c, vms), *longest = json_object();
    JSON_EACH (hold, holds) {
        const char *uuid = text_of(hold, "uuid");
        if (json_path_equals(json_find_object_by_string(vms, "uuid", uuid), "state", "stopped"))
            continue;
        if (time_at(hold, "until") > time_at(json_object_get(longest, uuid), "until"))
            json_object_set(longest, uuid, hold);
    }
    const json_t *first = NULL;
    JSON_EACH_MEMBER (uuid, hold, longest)
        if (first == NULL || time_at(hold, "until") < time_at(first, "until"))
            first = hold;
    if (first == NULL)
        return;
    bool is_cooldown = json_path_equals(first, "source", "cooldown");
    const char *vm = shell_choose_vm_name_or_uuid(text_at(first, "vm"), text_at(first, "uuid"));
    reasons_add(s->answer, is_cooldown ? "cooldown" : "held", SHELL("skein vm release %s", vm),
                "Its VM %s %s until %.19sZ.", text_of(first, "vm"),
                is_cooldown ? "is in its cooldown" : "is held", text_of(first, "until"));
}

static void add_decision(const struct subject *s, const json_t *policy)
{
    _cleanup_(freep) char *words =
        xasprintf("Policy %s (%s)", text_of(policy, "name"), text_or(policy, "mode", "on"));
    reasons_add_decision(s->answer, words, json_at(policy, "run"));
}

/* Adds each policy that finds the host too hot by its own limit. Returns false if none does. */
static bool add_policy_limits(const struct subject *s)
{
    bool is_named = false;
    JSON_EACH (policy, s->policies) {
        if (!json_list_contains(json_at(policy, "run.decision.hosts"), s->name))
            continue;
        reasons_add(s->answer, "policy-limit", NULL, "Policy %s wants VMs to leave %s: %s",
                    text_of(policy, "name"), s->name, text_of(policy, "run.decision.trigger"));
        if (!is_named)
            reasons_add_freeze_and_pause(s->answer, s->c, s->status);
        add_first_free_vm(s, text_at(policy, "run.decision.code"));
        add_decision(s, policy);
        is_named = true;
    }
    return is_named;
}

/* A policy whose purpose is not known yet may be the one that relieves the host. */
static bool may_relieve_heat(const json_t *policy)
{
    if (!json_is_object(json_at(policy, "run")))
        return false;
    if (json_at(policy, "run.health.decision") != NULL)
        return json_path_equals(policy, "run.decision.purpose", PURPOSE_HEAT);
    return text_at(policy, "goal") == NULL || json_path_equals(policy, "purpose", PURPOSE_HEAT);
}

static void add_relieving_policies(const struct subject *s)
{
    bool is_any_on = false;
    JSON_EACH (policy, s->policies) {
        if (!may_relieve_heat(policy))
            continue;
        add_decision(s, policy);
        is_any_on = true;
    }
    if (!is_any_on)
        reasons_add(s->answer, "no-policy", "skein policy auto thermal_relief",
                    "No policy that relieves hot hosts is on.");
}

static const json_t *find_next_step(const struct subject *s)
{
    JSON_EACH (finding, json_at(s->status, "health")) {
        if (json_at(finding, "next_step") == NULL ||
            json_path_equals(finding, "code", "SKEIN_RULE_VIOLATED"))
            continue;
        if (json_path_equals(finding, "about", s->name) ||
            json_list_contains(json_at(finding, "hosts"), s->name))
            return json_at(finding, "next_step");
    }
    return NULL;
}

/* Says what is being done about a hot or failed host. */
static void add_next_step(const struct subject *s, bool needs_relief)
{
    const json_t *step = find_next_step(s);
    if (step != NULL) {
        add_first_free_vm(s, text_at(step, "code"));
        reasons_add_step(s->answer, step);
        return;
    }
    if (add_policy_limits(s) || !needs_relief)
        return;

    /* The leader regards the heat as routine. */
    if (!reasons_add_freeze_and_pause(s->answer, s->c, s->status))
        add_relieving_policies(s);
}

/* ---- power ---- */

/* Adds the host's last successful power action of this kind, if the history has one. */
static void add_last_event(const struct subject *s, const char *event, const char *code,
                           const char *words)
{
    _cleanup_json_ json_t *doc = NULL;
    _cleanup_(freep) char *query = xasprintf("limit=" RECORDS_SEARCHED "&host=%s", s->name);
    const json_t *last = NULL;
    api_show_timeline(s->c, &(struct api_request){.query = query}, &doc, &(struct err){0});
    JSON_EACH (record, json_at(doc, "records"))
        if (json_path_equals(record, "event", event) &&
            json_path_equals(record, "state", "SUCCEEDED"))
            last = record;
    if (last != NULL)
        reasons_add(s->answer, code, NULL, "%s at %.19sZ: %s", words, text_of(last, "at"),
                    text_of(last, "reason"));
}

static void add_awake(const struct subject *s)
{
    _cleanup_json_ json_t *power = NULL;
    struct err err;
    if (api_show_power(s->c, NULL, &power, &err) < 0) {
        reasons_add(s->answer, "awake", NULL, "It is not known why the host is awake: %s", err.msg);
        return;
    }
    const json_t *awake =
        json_at(json_find_object_by_string(json_at(power, "hosts"), "host", s->name), "awake");
    if (!json_is_object(awake))
        return;
    json_t *added = reasons_add(s->answer, "awake", text_at(awake, "command"),
                                "The host is awake because %s.", text_of(awake, "message"));
    json_put_text(added, "decision", text_at(awake, "code"));
    if (text_at(awake, "command") == NULL && text_at(awake, "remedy") != NULL)
        reasons_add(s->answer, "advice", NULL, "To change that, %s.", text_of(awake, "remedy"));
    add_last_event(s, "wake", "woken", "It was woken");
}

/* A standby has a fixed end only if a policy wakes all hosts in the morning. */
static void add_end_of_standby(const struct subject *s)
{
    const struct api_context *c = s->c;
    _cleanup_(fleet_model_freep) struct fleet_model *fleet =
        planning_export_fleet(leader_get_planning(c->duty), c->step, c->view, c->state, NULL);
    const struct model_host *host = FIND_BY_TEXT(fleet->hosts, fleet->n_hosts, name, s->name);
    if (host != NULL && text_is(model_tag(&host->tags, "standby"), "keep")) {
        reasons_add(s->answer, "standby", NULL,
                    "%s is in standby until you wake it, because of its tag standby=keep.",
                    s->name);
        return;
    }
    if (host != NULL && host->can_wake == TRI_NO) {
        reasons_add(s->answer, "standby", NULL,
                    "%s is in standby, and Skein does not count on it, because it is out of "
                    "service or its wake-up has failed or is late.",
                    s->name);
        return;
    }
    reasons_add(s->answer, "standby", NULL, "%s is in standby until the cluster needs it.",
                s->name);
    JSON_EACH (policy, s->policies) {
        const char *ends_at = text_at(policy, "run.decision.window_ends_at");
        if (json_path_is_true(policy, "run.decision.wakes_all") && ends_at != NULL)
            reasons_add(s->answer, "wakes-later", NULL,
                        "Policy %s wakes all hosts before its window ends, at %.19sZ.",
                        text_of(policy, "name"), ends_at);
    }
}

/* ---- the whole ---- */

static void add_load(const struct subject *s, const char *state, json_int_t vms)
{
    _cleanup_(buf_done) struct buf load = {0};
    reasons_describe_load(s->host, ": ", &load);
    reasons_add(s->answer, "host", NULL, "%s (%s) runs %lld VM%s%s.", s->name, state,
                (long long)vms, vms == 1 ? "" : "s", or_empty(load.data));
}

static void explain(const struct subject *s)
{
    const char *state = text_or(s->host, "state", "unknown");
    bool is_offline = text_is(state, "offline");
    bool is_hot = !is_offline && add_heat(s);
    if (json_path_equals(s->host, "phase", "booting")) {
        reasons_add(s->answer, "booting", "skein plan list",
                    "%s is being woken from standby, and is not ready yet.", s->name);
        return;
    }
    incidents_explain_cooling(s->c, s->name, s->answer);
    if (text_is(state, "standby")) {
        add_end_of_standby(s);
        add_last_event(s, "standby", "slept", "It entered standby");
        reasons_suggest(s->answer, SHELL("skein host wake %s", s->name));
        return;
    }

    json_int_t vms = MAX(json_integer_at_path(s->host, "vms"), 0);
    if (is_offline)
        reasons_add(s->answer, "offline", NULL, "%s is offline.", s->name);
    incidents_explain_failed_host(s->c, s->name, s->answer);
    add_next_step(s, is_hot && vms > 0);
    add_failed_update(s);
    reasons_add_findings(s->answer, s->status, s->name);

    _cleanup_json_ json_t *orders = api_show_maintenance(s->c);
    const json_t *order = json_find_object_by_string(json_at(orders, "hosts"), "host", s->name);
    if (json_path_equals(order, "state", "up"))
        add_returns(s, order);
    if (order != NULL && !json_path_equals(order, "state", "up"))
        add_order(s, order);
    else if (text_is(state, "up"))
        add_awake(s);
    if (!is_offline)
        add_load(s, state, vms);
    reasons_suggest(s->answer, SHELL("skein host show %s", s->name));
}

int why_host_explain(const struct api_context *c, const json_t *status, const char *name,
                     json_t *answer, struct err *err)
{
    _cleanup_json_ json_t *hosts = NULL;
    if (api_show_hosts(c, &(struct api_request){.query = ""}, &hosts, err) < 0)
        return -(int)err->code;
    const json_t *host = json_find_object_by_string(json_at(hosts, "hosts"), "name", name);
    if (host == NULL)
        return err_set(err, ERR_NOT_FOUND, "there is no host \"%.64s\"; try: skein host list",
                       name);
    _cleanup_json_ json_t *policies = api_show_policies(c);
    explain(&(struct subject){c, name, host, json_at(policies, "policies"), status, answer});
    return 0;
}
