/* skein policy eval: one run of a policy, looked at from inside: what its hooks were asked and
 * said. */
#include <limits.h>
#include <stdio.h>

#include "agent/ctl/common/declare.h"
#include "agent/ctl/common/plan_args.h"
#include "agent/ctl/policy/cmd_policy.h"
#include "planner/worker/worker.h"
#include "proto/canon.h"
#include "proto/json_read.h"
#include "tls/pki/file.h"

static long count_actions(const json_t *body)
{
    long n = 0;
    JSON_EACH (step, json_object_get(body, "steps"))
        n += (long)json_array_size(json_object_get(step, "actions"));
    return n;
}

static void print_hooks(const json_t *health)
{
    JSON_EACH_MEMBER (name, h, json_object_get(health, "hooks")) {
        long long calls = json_integer_value(json_object_get(h, "calls"));
        long long errors = json_integer_value(json_object_get(h, "errors"));
        if (calls == 0)
            continue;
        printf("hook     %-10s called %lld times", name, calls);
        if (errors > 0)
            printf(", failed %lld times: %s", errors, text_of(h, "last_error"));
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

static void print_text(const struct worker_result *r)
{
    printf("policy   %s (class %s, goal %s)\n", text_of(r->manifest, "name"),
           text_of(r->manifest, "class"), text_of(r->manifest, "goal"));
    printf("reason   %s\n", text_of(r->body, "reason"));
    printf("plan     %ld actions in %zu steps, %zu refusals\n", count_actions(r->body),
           json_array_size(json_object_get(r->body, "steps")),
           json_array_size(json_object_get(r->body, "refused")));
    print_waits(json_object_get(r->body, "approvals_required"));
    print_hooks(r->health);
    print_notes(r->notes);
    print_lines("printed", r->log);
    print_lines("warning", r->warnings);
}

static int print_json(const struct worker_result *r, struct err *err)
{
    _cleanup_json_ json_t *doc = json_pack(
        "{s:O?, s:s, s:I, s:I, s:I, s:O?, s:O?, s:O?, s:O?, s:O?}", "policy", r->manifest, "reason",
        text_of(r->body, "reason"), "actions", (json_int_t)count_actions(r->body), "steps",
        (json_int_t)json_array_size(json_object_get(r->body, "steps")), "refusals",
        (json_int_t)json_array_size(json_object_get(r->body, "refused")), "health", r->health,
        "notes", r->notes, "printed", r->log, "warnings", r->warnings, "approvals_required",
        json_object_get(r->body, "approvals_required"));
    return print_canonical_json(doc, err);
}

static int eval(const struct plan_args *a, struct err *err)
{
    _cleanup_(freep) char *snapshot = NULL;
    _cleanup_(worker_result_done) struct worker_result r = {0};
    size_t len;
    int rc = file_read_text(a->snapshot, SNAPSHOT_MAX, &snapshot, &len, err);
    if (rc == 0)
        rc = plan_args_run_policy(a, snapshot, len, &r, err);
    if (rc == 0 && a->json)
        rc = print_json(&r, err);
    else if (rc == 0)
        print_text(&r);
    return rc;
}

CLI_COMMAND(
    cmd_policy_eval, struct plan_args, given,
    (.name = "policy eval", .formats = CLI_JSON, .max = INT_MAX, .column = 22),
    "usage: skein policy eval --snapshot FILE [OPTION]... POLICY\n\n"
    "Evaluate a policy once on a snapshot. Show the result of its trigger, the number of calls "
    "and\n"
    "errors of each hook, its notes and printed lines, and the number of actions.\n"
    "To see the plan, use skein plan make. To ask about one VM, use skein policy explain.\n\n",
    OPTION("--policy FILE", given.policy, "Give POLICY as an option, as in skein plan make"),
    POLICY_RUN_OPTIONS(given),
    EXAMPLES(
        "  skein policy eval --snapshot now.json policies/balance.lua\n"
        "  skein policy eval --snapshot now.json --at 2026-11-23T02:00:00Z -o json mine.lua\n"))
{
    _cleanup_(plan_args_done) struct plan_args a = given;
    int status = plan_args_validate_and_convert(&a, cli);
    if (status != 0)
        return status;
    plan_args_take_policy(&a);
    if (a.cli.n_operands > 0 || a.policy == NULL)
        return cli_usage(&a.cli, "name exactly one policy");
    return eval(&a, err) < 0 ? cli_failed(err) : 0;
}
