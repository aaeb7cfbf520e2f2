/* skein why: explains the current state of a VM, host, plan, policy or rule. */
#include "agent/ctl/common/declare.h"
#include "agent/ctl/common/dispatch.h"
#include "agent/ctl/common/progress_watch.h"
#include "agent/ctl/common/shipped.h"
#include "agent/ctl/common/subject.h"
#include "agent/ctl/inspect/why.h"
#include "agent/ctl/plan/plan_view.h"
#include "agent/ctl/policy/policy_values.h"
#include "agent/ctl/show/local_time.h"
#include "planner/core/plan/decision.h"
#include "proto/base/format.h"
#include "proto/base/remedy.h"

#define REASONS_MAX 9   /* the output has ten lines, including the suggested command */
#define DETAILS_MAX 3   /* maximum lines from one list, such as a plan's refusals */
#define RECORDS_MAX 200 /* number of history records that are searched */

/* ---- the answer ---- */

void why_add_line(struct why *w, const char *format, ...)
{
    char line[1024];
    FORMAT_ARGS(line, sizeof line, format);
    text_cut(line, sizeof line - 8);
    if (json_array_size(w->lines) < REASONS_MAX)
        json_array_append_new(w->lines, json_string(line));
}

void why_format_host_load(const json_t *host, char ret[WHY_LOAD_SIZE])
{
    milli temperature = milli_at(host, "temperature.cpu_celsius");
    int n = snprintf(ret, WHY_LOAD_SIZE, "%s of %s cores in use, %s of %s memory allocated",
                     MILLI_TEXT(milli_at(host, "cpu.used_cores")),
                     MILLI_TEXT(milli_at(host, "cpu.cores")),
                     MIB_TEXT(number_at(host, "memory.allocated_mib")),
                     MIB_TEXT(number_at(host, "memory.capacity_mib")));
    if (temperature != QUANTITY_UNKNOWN)
        snprintf(ret + n, WHY_LOAD_SIZE - (size_t)n, ", CPU at %s C", MILLI_TEXT(temperature));
}

void why_suggest_command(struct why *w, const char *command)
{
    if (w->command == NULL)
        w->command = xstrdup(command);
}

/* Suggests the skein command that a remedy's text contains after a colon or in parentheses. */
static void suggest_from(struct why *w, const char *remedy)
{
    _cleanup_(freep) char *command = remedy_find_command(remedy);
    if (command != NULL)
        why_suggest_command(w, command);
}

void why_note_code(struct why *w, const char *code, const char *policy)
{
    _cleanup_json_ json_t *entry = json_pack("{s:s, s:s?}", "code", code, "policy", policy);
    JSON_EACH (known, w->codes)
        if (json_equal(known, entry))
            return;
    if (entry != NULL)
        json_array_append(w->codes, entry);
}

bool why_add_progress(struct why *w, const json_t *progress)
{
    if (text_at(progress, "code") == NULL)
        return false;
    _cleanup_(freep) char *line = progress_describe(progress);
    why_add_line(w, "Progress: %s", line);
    return true;
}

void why_add_step(struct why *w, const json_t *step)
{
    const char *detail = text_at(step, "detail");
    why_add_line(w, "%s%s%s", text_of(step, "message"), detail != NULL ? " " : "",
                 or_empty(detail));
    why_note_code(w, text_at(step, "code"), text_at(step, "policy"));
    if (text_at(step, "command") != NULL)
        why_suggest_command(w, text_at(step, "command"));
}

static const char *describe_decision(struct why *w, const json_t *run)
{
    const char *name = text_at(run, "name");
    why_note_code(w, text_at(run, "decision.code"), name);
    if (text_at(run, "decision.command") != NULL)
        why_suggest_command(w, text_at(run, "decision.command"));
    return text_or(run, "decision.message", "not evaluated yet");
}

static bool policy_is_on(const json_t *policy)
{
    return json_is_object(json_at(policy, "run"));
}

void why_add_decision(struct why *w, const json_t *policy)
{
    why_add_line(w, "Policy %s (%s): %s", text_of(policy, "name"), text_or(policy, "mode", "on"),
                 describe_decision(w, json_at(policy, "run")));
}

bool why_policy_serves(const struct why *w, json_t *policy, const char *purpose)
{
    if (!policy_is_on(policy))
        return false;
    if (json_at(policy, "run.health.decision") != NULL)
        return json_path_equals(policy, "run.decision.purpose", purpose);
    /* The policy has not answered. */
    if (text_at(policy, "goal") == NULL) {
        _cleanup_json_ json_t *list = json_pack("[O]", policy);
        policy_values_add(w->cli, list);
    }
    return json_path_equals(policy, "purpose", purpose);
}

bool why_add_decisions(struct why *w, const char *purpose)
{
    bool is_any_on = false;
    JSON_EACH (policy, json_at(w->policies, "policies")) {
        if (!why_policy_serves(w, policy, purpose))
            continue;
        why_add_decision(w, policy);
        is_any_on = true;
    }
    return is_any_on;
}

const json_t *why_find_step(const struct why *w, const char *host)
{
    JSON_EACH (finding, json_at(w->status, "health")) {
        if (json_at(finding, "next_step") == NULL ||
            json_path_equals(finding, "code", "SKEIN_RULE_VIOLATED"))
            continue;
        if (json_path_equals(finding, "about", host) ||
            json_list_contains(json_at(finding, "hosts"), host))
            return json_at(finding, "next_step");
    }
    return NULL;
}

void why_add_findings(struct why *w, const char *about)
{
    size_t n = 0;
    JSON_EACH (finding, json_at(w->status, "health")) {
        if (!json_path_equals(finding, "about", about) || n++ >= DETAILS_MAX)
            continue;
        const char *first = or_empty(json_string_value(json_array_get(w->lines, 0)));
        if (!starts_with(first, text_of(finding, "message")))
            why_add_line(w, "%s: %s", text_of(finding, "severity"), text_of(finding, "message"));
        suggest_from(w, text_of(finding, "remedy"));
    }
}

void why_add_refusal(struct why *w, const char *subject, const json_t *refusal)
{
    const char *relax = text_or(refusal, "relax.text", text_of(refusal, "relax"));
    if (relax[0] == '\0')
        why_add_line(w, "%s: %s", subject, text_of(refusal, "message"));
    else
        why_add_line(w, "%s: %s; possible if you %s", subject, text_of(refusal, "message"), relax);
    suggest_from(w, relax);
}

static void say_refusals(struct why *w, const json_t *refusals)
{
    for (size_t i = 0; i < MIN(json_array_size(refusals), (size_t)DETAILS_MAX); i++) {
        const json_t *one = json_array_get(refusals, i);
        why_add_refusal(w, text_or(one, "vm", text_or(one, "host", "Refused")), one);
    }
}

bool why_add_line_if_frozen_or_paused(struct why *w)
{
    const json_t *freeze = json_array_get(json_at(w->status, "freezes"), 0);
    const char *paused = text_at(w->policies, "paused.person");
    if (freeze != NULL) {
        why_add_line(w, "No migration starts, because %s has frozen the cluster until %s.",
                     text_of(freeze, "person"), text_of(freeze, "until"));
        why_suggest_command(w, "skein unfreeze");
    }
    if (paused != NULL) {
        why_add_line(w, "No policy acts, because %s paused the policies at %s.", paused,
                     text_of(w->policies, "paused.since"));
        why_suggest_command(w, "skein policy resume");
    }
    return freeze != NULL || paused != NULL;
}

json_t *why_find_last_event(const struct why *w, const char *key, const char *id, const char *event)
{
    _cleanup_json_ json_t *doc = NULL;
    struct err ignored; /* on failure, the output omits this line */
    if (cli_http_get_json(w->cli, &doc, &ignored, "/v1/timeline?limit=%d&%s=%s", RECORDS_MAX, key,
                          id) < 0)
        return NULL;
    for (size_t i = json_array_size(json_at(doc, "records")); i-- > 0;) {
        json_t *record = json_array_get(json_at(doc, "records"), i);
        if (json_path_equals(record, "event", event) &&
            json_path_equals(record, "state", "SUCCEEDED"))
            return json_incref(record);
    }
    return NULL;
}

/* ---- VMs, plans, policies and rules ---- */

/* Displays the leader's answer. `to` is the only destination of interest, or NULL. */
static int why_vm(struct why *w, const char *uuid, const char *to, struct err *err)
{
    _cleanup_json_ json_t *answer = NULL;
    _cleanup_(buf_done) struct buf query = {0};
    if (to != NULL) {
        buf_adds(&query, "?to=");
        buf_add_url_encoded(&query, to, "-._");
    }
    if (cli_http_get_json(w->cli, &answer, err, "/v1/vms/%s/why%s", uuid, or_empty(query.data)) < 0)
        return -(int)err->code;
    JSON_EACH (reason, json_at(answer, "reasons")) {
        why_add_line(w, "%s", text_of(reason, "message"));
        if (text_at(reason, "decision") != NULL)
            why_note_code(w, text_at(reason, "decision"), text_at(reason, "policy"));
    }
    why_suggest_command(w, text_or(answer, "command", "skein status"));
    w->destinations = json_incref(json_at(answer, "destinations"));
    return 0;
}

static void say_results(struct why *w, const json_t *plan)
{
    size_t n = 0;
    JSON_EACH (result, json_at(plan, "results"))
        if (!json_path_equals(result, "state", "SUCCEEDED") &&
            text_of(result, "message")[0] != '\0' && n++ < DETAILS_MAX)
            why_add_line(w, "Action %s is %s: %s", text_of(result, "action"),
                         text_of(result, "state"), text_of(result, "message"));
}

static int why_plan(struct why *w, const char *word, struct err *err)
{
    _cleanup_json_ json_t *plan = NULL;
    if (word[0] == '\0' || word[strspn(word, "0123456789abcdef")] != '\0' || strlen(word) > 64)
        return err_set(err, ERR_NOT_FOUND, "there is no plan \"%.64s\"; try: skein plan list",
                       word);
    if (cli_http_get_json(w->cli, &plan, err, "/v1/plans/%s", word) < 0)
        return -(int)err->code;
    const char *id = text_of(plan, "id"), *policy = text_of(plan, "body.policy.name");
    _cleanup_(freep) char *state = text_state_of(plan);
    why_add_line(w, "Plan %s is %s", id, state);
    why_add_line(w, "%s%s proposed it: %s", policy[0] != '\0' ? "Policy " : "",
                 policy[0] != '\0' ? policy : text_or(plan, "author", "The leader"),
                 text_of(plan, "body.reason"));
    if (json_at(plan, "gate") != NULL && json_array_size(json_at(w->status, "freezes")) > 0)
        why_add_line_if_frozen_or_paused(w);
    else if (text_at(plan, "gate.delay.until") != NULL)
        why_add_line(w, "It cannot start before %.19sZ, because %s.",
                     text_at(plan, "gate.delay.until"), text_of(plan, "gate.delay.reason"));
    if (text_at(plan, "gate.blocked_by") != NULL)
        why_suggest_command(w, SHELL("skein why %s", text_at(plan, "gate.blocked_by")));
    /* Before the approval, only the gate's message lists what the approval rules require. */
    bool has_progress = !json_path_equals(plan, "state", "PENDING_APPROVAL") &&
                        why_add_progress(w, json_at(plan, "plan_progress"));
    if (!has_progress && text_at(plan, "gate.message") != NULL)
        why_add_line(w, "It waits: %s", text_at(plan, "gate.message"));
    if (json_array_size(json_at(plan, "differs")) > 0) {
        why_add_line(w, "Changed since it was made: %s",
                     json_string_value(json_array_get(json_at(plan, "differs"), 0)));
        why_suggest_command(w, SHELL("skein plan show %s", id));
    }
    if (json_path_equals(plan, "state", "PENDING_APPROVAL"))
        why_suggest_command(w, SHELL("skein plan approve %s", id));
    if (json_path_equals(plan, "state", "PAUSED"))
        why_suggest_command(w, SHELL("skein plan resume %s", id));
    say_results(w, plan);
    say_refusals(w, json_at(plan, "body.refused"));
    why_suggest_command(w, SHELL("skein plan show %s", id));
    return 0;
}

static void why_policy(struct why *w, const json_t *policy)
{
    const char *name = text_of(policy, "name"), *mode = text_or(policy, "mode", "on");
    const json_t *run = json_at(policy, policy_is_on(policy) ? "run" : "shadow_run");
    const char *reason = text_of(policy, "switched.reason");
    if (text_at(policy, "switched.person") != NULL)
        why_add_line(w, "Policy %s is %s, set by %s at %s%s%s", name, mode,
                     text_at(policy, "switched.person"), text_of(policy, "switched.since"),
                     reason[0] != '\0' ? ": " : "", reason);
    else
        why_add_line(w, "Policy %s is %s.", name, mode);
    if (strcmp(mode, "off") == 0 || strcmp(mode, "shadow") == 0)
        why_suggest_command(w, SHELL("skein policy manual %s", name));
    why_add_line_if_frozen_or_paused(w);
    why_add_findings(w, name);
    if (strcmp(mode, "off") != 0 || text_at(run, "outcome") != NULL)
        why_add_line(w, "Last evaluation: %s", describe_decision(w, run));
    if (json_path_equals(run, "decision.code",
                         decision_code_to_string(DECISION_OUTSIDE_SCHEDULE)) &&
        text_at(run, "decision.window_opens_at") != NULL)
        why_add_line(w, "Its next window opens at %.19sZ.",
                     text_at(run, "decision.window_opens_at"));
    if (json_path_equals(policy, "state", "resting"))
        why_add_line(w, "It is evaluated only while it is needed, for example by a drain.");
    say_refusals(w, json_at(run, "refused"));
    why_suggest_command(w, SHELL("skein policy show %s", name));
}

static void say_repair(struct why *w, const json_t *step)
{
    const json_t *policy = json_find_object_by_string(json_at(w->policies, "policies"), "name",
                                                      text_at(step, "policy"));
    why_add_step(w, step);
    say_refusals(w, json_at(policy, "run.refused"));
}

static void why_rule(struct why *w, const json_t *rule)
{
    const char *name = text_of(rule, "name"), *state = text_or(rule, "state", "unknown");
    if (strcmp(state, "off") == 0) {
        why_add_line(w, "Rule %s was switched off by %s until %s.", name, text_of(rule, "person"),
                     text_or(rule, "until", "further notice"));
        why_suggest_command(w, SHELL("skein rule set %s --on", name));
        return;
    }
    why_add_line(w, "Rule %s (%s, %s): %s%s%s", name, text_of(rule, "mode"),
                 text_of(rule, "rule.type"), state, text_at(rule, "message") != NULL ? ": " : "",
                 text_of(rule, "message"));
    if (json_is_object(json_at(rule, "next_step")))
        say_repair(w, json_at(rule, "next_step"));
    why_suggest_command(w, SHELL("skein rule show %s", name));
}

/* ---- resolving the argument ---- */

#define FINDINGS_SHOWN 7

/* Returns word without `prefix`, or NULL if word has the prefix of another kind of object. */
static const char *name_of_kind(const char *word, const char *prefix)
{
    static const char *const prefixes[] = {"vm/", "host/", "plan/", "policy/", "rule/"};
    for (size_t i = 0; i < ARRAY_SIZE(prefixes); i++)
        if (strncmp(word, prefixes[i], strlen(prefixes[i])) == 0)
            return strcmp(prefixes[i], prefix) == 0 ? word + strlen(prefix) : NULL;
    return word;
}

/* Accepts thermal-relief and thermal_relief.lua, unless a policy has exactly that name. */
static char *policy_name_of(const struct why *w, const char *word)
{
    char *name = copy_or_null(word);
    if (name == NULL)
        return NULL;
    if (ends_with(name, ".lua"))
        *strrchr(name, '.') = '\0';
    if (json_find_object_by_string(json_at(w->policies, "policies"), "name", name) == NULL)
        for (char *dash = name; (dash = strchr(dash, '-')) != NULL;)
            *dash = '_';
    return name;
}

static void why_health_code(struct why *w, const char *code)
{
    const json_t *first = json_find_object_by_string(json_at(w->status, "health"), "code", code);
    size_t n = 0;
    if (first == NULL) {
        why_add_line(w, "The cluster does not report %s now; skein-agent(8) describes the codes.",
                     code);
        return;
    }
    JSON_EACH (finding, json_at(w->status, "health"))
        if (json_path_equals(finding, "code", code) && n++ < FINDINGS_SHOWN)
            why_add_line(w, "%s", text_of(finding, "message"));
    why_add_line(w, "Remedy: %s", text_of(first, "remedy"));
    if (json_at(first, "next_step") != NULL)
        why_add_step(w, json_at(first, "next_step"));
}

/* Explains a policy, rule or plan. On entry, `err` holds the error of the host and VM lookup. */
static int explain_other(struct why *w, const char *word, struct err *err)
{
    _cleanup_json_ json_t *rules = NULL;
    const char *policy = name_of_kind(word, "policy/"), *rule = name_of_kind(word, "rule/");
    const char *plan = name_of_kind(word, "plan/");
    const json_t *found;
    size_t len;
    const struct err unknown = *err;
    if (policy != NULL && (found = json_find_object_by_string(json_at(w->policies, "policies"),
                                                              "name", policy)) != NULL) {
        why_policy(w, found);
        return 0;
    }
    if (policy != NULL && !ends_with(policy, ".lua") && shipped_policy(policy, &len) != NULL) {
        why_add_line(w, "Policy %s is off: it is shipped with Skein, but was never switched on.",
                     policy);
        why_suggest_command(w, SHELL("skein policy shadow %s", policy));
        return 0;
    }
    if (rule != NULL && cli_call(w->cli, "/v1/rules", NULL, &rules, err) < 0)
        return -(int)err->code;
    if (rule != NULL &&
        (found = json_find_object_by_string(json_at(rules, "rules"), "name", rule)) != NULL) {
        why_rule(w, found);
        return 0;
    }
    _cleanup_(freep) char *respelt = policy_name_of(w, policy);
    if (!texts_equal(respelt, policy) && explain_other(w, respelt, err) == 0)
        return 0;
    if (starts_with(word, "SKEIN_")) {
        why_health_code(w, word);
        return 0;
    }
    struct err no_plan;
    int rc = plan != NULL ? why_plan(w, plan, &no_plan) : -ERR_NOT_FOUND;
    *err = unknown;
    if (rc == -ERR_NOT_FOUND && strstr(err->msg, "did you mean") == NULL)
        return err_set(err, ERR_NOT_FOUND,
                       "there is no VM, host, plan, policy or rule \"%.64s\"; try: skein vm list",
                       word);
    if (rc < 0 && rc != -ERR_NOT_FOUND)
        *err = no_plan;
    return rc;
}

static int explain(struct why *w, struct err *err)
{
    _cleanup_(subject_ref_done) struct subject_ref subject = {0};
    const struct cli *cli = w->cli;
    int rc = subject_find(cli, cli->operands[0], &subject, err);
    if (rc == 0 && !subject.is_host)
        return why_vm(w, subject.id, cli->n_operands > 1 ? cli->operands[1] : NULL, err);
    struct err failure;
    if (cli_call(cli, "/v1/policies", NULL, &w->policies, &failure) < 0 ||
        cli_call(cli, "/v1/status", NULL, &w->status, &failure) < 0) {
        *err = failure;
        return -(int)err->code;
    }
    if (cli->n_operands > 1 && rc == 0)
        return err_set(err, ERR_INVALID, "%s is a host; name the VM first", subject.name);
    if (rc == -ERR_NOT_FOUND && cli->n_operands == 1)
        return explain_other(w, cli->operands[0], err);
    if (rc < 0)
        return rc;
    return why_explain_host(w, subject.id, err);
}

static void why_done(struct why *w)
{
    json_decref(w->status);
    json_decref(w->policies);
    json_decref(w->lines);
    json_decref(w->codes);
    json_decref(w->destinations);
    free(w->command);
}

CLI_PLAIN_COMMAND(
    cmd_why, (.name = "why", .formats = CLI_JSON, .min = 1, .max = 2),
    "usage: skein why [-o json] VM|HOST|PLAN|POLICY|RULE|HEALTH-CODE\n"
    "       skein why [-o json] VM HOST\n\n"
    "Explain in at most ten lines why a VM moved or does not move, why a host is awake, why a "
    "plan\n"
    "waits, why a policy proposes nothing, or why a rule is violated. The last line is a command\n"
    "for the next step. With HOST, explain why the VM does not move to that host.\n\n"
    "If two things have the same name, write vm/NAME, host/NAME, policy/NAME or rule/NAME. For "
    "the\n"
    "answer of every policy about every host, use skein policy explain.\n",
    EXAMPLES("  skein why web1\n"
             "  skein why web1 hv3\n"
             "  skein why hv3\n"
             "  skein why night_consolidation\n"))
{
    _cleanup_(why_done) struct why w = {.cli = cli, .lines = json_array(), .codes = json_array()};
    int rc = explain(&w, err);
    /* "why vm db1" means "why vm/db1", unless a VM has the name "vm". */
    _cleanup_(freep) char *joined =
        xasprintf("%s/%s", cli->operands[0], cli->operands[cli->n_operands - 1]);
    if (rc == -ERR_NOT_FOUND && cli->n_operands == 2 && strchr(cli->operands[0], '/') == NULL &&
        name_of_kind(joined, "") == NULL) {
        struct cli qualified = *cli;
        qualified.operands = &joined;
        qualified.n_operands = 1;
        why_done(&w);
        w = (struct why){.cli = &qualified, .lines = json_array(), .codes = json_array()};
        rc = explain(&w, err);
        w.cli = cli;
    }
    if (rc < 0)
        return cli_failed(err);
    _cleanup_json_ json_t *doc =
        json_pack("{s:O, s:O, s:s?, s:O*}", "reasons", w.lines, "codes", w.codes, "command",
                  w.command, "destinations", w.destinations);
    if (cli->format == CLI_JSON) {
        cli_print_json(doc);
        return 0;
    }
    text_tidy_json(&doc);
    JSON_EACH (reason, json_at(doc, "reasons")) {
        _cleanup_(freep) char *line = local_time_convert(json_string_value(reason));
        puts(line);
    }
    printf("try: %s\n", text_or(doc, "command", "skein status"));
    return 0;
}
