/* skein policy eval: one run of a policy, looked at from inside: what its hooks were asked and
 * said. */
#include <limits.h>
#include <stdio.h>

#include "agent/ctl/common/declare.h"
#include "agent/ctl/common/plan_args.h"
#include "agent/ctl/common/stored_policies.h"
#include "agent/ctl/policy/cmd_policy.h"
#include "agent/ctl/policy/policy_prompt.h"
#include "agent/ctl/show/text.h"
#include "planner/core/model/settings.h"
#include "planner/worker/worker.h"
#include "proto/canon.h"
#include "proto/json_read.h"

static void print_hooks(const json_t *health)
{
    JSON_EACH_MEMBER (name, h, json_object_get(health, "hooks")) {
        long long calls = json_integer_value(json_object_get(h, "calls"));
        long long errors = json_integer_value(json_object_get(h, "errors"));
        if (calls == 0)
            continue;
        printf("hook     %-10s called %lld time%s", name, calls, calls == 1 ? "" : "s");
        if (errors > 0)
            printf(", failed %lld time%s: %s", errors, errors == 1 ? "" : "s",
                   text_of(h, "last_error"));
        printf("\n");
    }
}

static void print_notes(const json_t *notes)
{
    JSON_EACH_MEMBER (key, value, notes) {
        _cleanup_(freep) char *text = json_dumps(value, JSON_ENCODE_ANY | JSON_REAL_PRECISION(6));
        printf("note     %s = %s\n", key, text);
    }
}

static void print_lines(const char *what, const json_t *lines)
{
    JSON_EACH (line, lines)
        printf("%-8s %s\n", what, json_string_value(line));
}

/* Whose approval is asked for, each once. */
static void print_waits(const json_t *asked)
{
    _cleanup_json_ json_t *names = json_array();
    JSON_EACH (one, asked)
        if (!json_list_contains(names, text_of(one, "approvers")))
            json_array_append_new(names, json_string(text_of(one, "approvers")));
    _cleanup_(freep) char *list = json_join(names, ", ");
    if (json_array_size(asked) > 0)
        printf("waits    %zu actions, for the approval of %s\n", json_array_size(asked), list);
}

static void print_moves(const json_t *actions)
{
    _cleanup_json_ json_t *shown = text_sanitize_json_copy(actions);
    JSON_EACH (a, shown)
        if (json_path_equals(a, "type", "migrate"))
            printf("move     %s: %s -> %s: %s\n", text_of(a, "vm"), text_of(a, "from"),
                   text_of(a, "to"), text_of(a, "reason"));
        else
            printf("%-8s %s\n", text_of(a, "type"), text_of(a, "reason"));
}

static void print_text(const struct worker_result *r, const json_t *actions)
{
    if (json_list_contains(json_at(r->manifest, "hooks"), "trigger"))
        printf("policy   %s (class %s, goal %s)\n", text_of(r->manifest, "name"),
               text_of(r->manifest, "class"), text_of(r->manifest, "goal"));
    else
        printf("policy   %s\n", text_of(r->manifest, "name"));
    printf("reason   %s\n", text_of(r->body, "reason"));
    printf("plan     %zu actions in %zu steps, %zu refusals\n", json_array_size(actions),
           json_array_size(json_object_get(r->body, "steps")),
           json_array_size(json_object_get(r->body, "refused")));
    print_moves(actions);
    JSON_EACH_MEMBER (subject, wish, json_at(r->health, "unmet"))
        printf("unmet    %s\n", or_empty(json_string_value(wish)));
    print_waits(json_object_get(r->body, "approvals_required"));
    print_hooks(r->health);
    print_notes(r->notes);
    print_lines("printed", r->log);
    print_lines("warning", r->warnings);
}

static int print_json(const struct worker_result *r, const json_t *actions, struct err *err)
{
    _cleanup_json_ json_t *doc = json_pack(
        "{s:O?, s:s, s:I, s:I, s:I, s:O?, s:O?, s:O?, s:O?, s:O?}", "policy", r->manifest, "reason",
        text_of(r->body, "reason"), "actions", (json_int_t)json_array_size(actions), "steps",
        (json_int_t)json_array_size(json_object_get(r->body, "steps")), "refusals",
        (json_int_t)json_array_size(json_object_get(r->body, "refused")), "health", r->health,
        "notes", r->notes, "printed", r->log, "warnings", r->warnings, "approvals_required",
        json_object_get(r->body, "approvals_required"));
    return print_canonical_json(doc, err);
}

/* A file replaces the active version together with its parameters, which is easy to overlook. */
static void warn_of_active_params(const struct plan_args *a, const char *snapshot, size_t len,
                                  const json_t *manifest)
{
    _cleanup_json_ json_t *stored = NULL, *params = NULL;
    struct err ignored;
    const char *name = text_of(manifest, "name");
    if (!stored_policies_is_file(a->policy) || a->params != NULL ||
        stored_policies_parse(snapshot, len, &stored, &ignored) < 0)
        return;
    const char *source = text_of(json_find_object_by_string(stored, "name", name), "source");
    settings_read(source, strlen(source), &params, NULL, &ignored);
    if (json_object_size(params) > 0)
        fprintf(stderr,
                "warning: the cluster runs %s with parameters, which do not apply to a file; to "
                "evaluate the cluster's version, give the name %s instead\n",
                name, name);
}

static int eval(const struct plan_args *a, const char *snapshot, size_t len, struct err *err)
{
    _cleanup_(worker_result_done) struct worker_result r = {0};
    if (plan_args_run_policy(a, snapshot, len, &r, err) < 0)
        return -(int)err->code;
    _cleanup_json_ json_t *actions = plan_list_actions(r.body);
    warn_of_active_params(a, snapshot, len, r.manifest);
    if (a->json)
        return print_json(&r, actions, err);
    print_text(&r, actions);
    return 0;
}

struct eval_args {
    struct plan_args run;
    const char *expressions[CLI_MANY_MAX + 1];
    bool is_interactive;
};

CLI_COMMAND(
    cmd_policy_eval, struct eval_args, given,
    (.name = "policy eval", .formats = CLI_JSON, .max = INT_MAX, .column = 24),
    "usage: skein policy eval [OPTION]... POLICY\n"
    "       skein policy eval [OPTION]... [-e LUA]... [POLICY]\n\n"
    "Evaluate a policy once, on the running cluster or on a snapshot. Nothing is changed.\n"
    "POLICY is a file, or the name of a policy, which then has the cluster's parameters.\n"
    "Show the outcome, the calls and errors of each hook, and the policy's notes and output.\n"
    "With -e, print the value of an expression instead. The variable c is the cluster.\n"
    "Without a policy and without -e, read expressions from a prompt.\n"
    "To see the plan, use skein plan make. To ask about one VM, use skein policy explain.\n\n",
    OPTION("-e, --expression LUA", given.expressions, "Evaluate this Lua code; may be repeated"),
    OPTION("-i, --interactive", given.is_interactive,
           "Open the prompt with POLICY as the variable P"),
    OPTION("--policy FILE", given.run.policy, "Give POLICY as an option, as in skein plan make"),
    POLICY_RUN_OPTIONS(given.run),
    EXAMPLES(
        "  skein policy eval mine.lua\n"
        "  skein policy eval -e 'c.hosts[1]'\n"
        "  skein policy eval --snapshot now.json --at 2026-11-23T02:00:00Z -o json mine.lua\n"))
{
    _cleanup_(plan_args_done) struct plan_args a = given.run;
    _cleanup_(freep) char *snapshot = NULL;
    size_t len;
    a.may_use_cluster = true;
    int status = plan_args_validate_and_convert(&a, cli);
    if (status != 0)
        return status;
    plan_args_take_policy(&a);
    if (a.cli.n_operands > 0)
        return cli_usage(&a.cli, "name exactly one policy");
    if (policy_read_snapshot(cli, a.snapshot, a.policy, &snapshot, &len, err) < 0)
        return cli_failed(err);
    if (a.policy == NULL || given.is_interactive || given.expressions[0] != NULL)
        return policy_prompt_run(&a, snapshot, len, given.expressions);
    return eval(&a, snapshot, len, err) < 0 ? cli_failed(err) : 0;
}
