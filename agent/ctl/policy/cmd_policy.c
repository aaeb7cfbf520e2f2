#include "agent/ctl/policy/cmd_policy.h"

#include <limits.h>
#include <stdio.h>

#include "agent/ctl/common/declare.h"
#include "agent/ctl/common/dispatch.h"
#include "agent/ctl/common/stored_policies.h"
#include "agent/ctl/policy/policy_prompt.h"
#include "agent/ctl/policy/policy_spelling.h"
#include "agent/ctl/policy/settling.h"
#include "agent/ctl/show/table.h"
#include "agent/ctl/show/text.h"
#include "planner/core/model/model.h"
#include "planner/worker/worker.h"
#include "proto/canon.h"

static const char examples[] =
    "See also: skein why POLICY\n"
    "\n"
    "Examples:\n"
    "  skein policy auto thermal_relief\n"
    "  skein policy auto --param zone=Europe/Berlin night_consolidation\n"
    "  skein policy off balance\n"
    "  skein policy new mine\n"
    "  skein policy shadow mine.lua\n";

static int check_file(const char *path, const json_t *stored, const char *roster, json_t **ret,
                      struct err *err)
{
    _cleanup_(freep) char *text = NULL;
    struct worker_request req = {.task = WORKER_CHECK, .policy_name = path};
    int rc = stored_policies_read_source(stored, path, &text, &req.policy_len, err);
    if (rc < 0)
        return rc;
    req.policy = text;
    _cleanup_(worker_result_done) struct worker_result r = {0};
    rc = worker_run(&req, &r, err);
    if (rc == 0)
        rc = policy_spelling(path, text, roster, r.warnings, err);
    JSON_EACH (warning, r.warnings)
        fprintf(stderr, "warning: %s\n", json_string_value(warning));
    if (rc == 0) {
        *ret = json_incref(r.manifest);
        text_tidy_json(ret);
    }
    return rc;
}

/* Was a policy of that name among those before it? */
static const char *earlier(const json_t *manifests, char **paths, const json_t *m)
{
    JSON_EACH_AT (i, manifest, manifests)
        if (strcmp(text_of(manifest, "name"), text_of(m, "name")) == 0)
            return paths[i];
    return NULL;
}

/* As it stands in the file: 75, 5m, true; NULL where it is not declared. To be freed. */
static char *declared(const json_t *parameter, const char *field)
{
    const json_t *v = json_object_get(parameter, field);
    if (v == NULL || json_is_string(v))
        return v != NULL ? xstrdup(json_string_value(v)) : NULL;
    return json_dumps(v, JSON_ENCODE_ANY | JSON_REAL_PRECISION(6));
}

static char *allowed(const json_t *parameter)
{
    _cleanup_(freep) char *min = declared(parameter, "min"), *max = declared(parameter, "max");
    if (min != NULL && max != NULL)
        return xasprintf("%s to %s", min, max);
    if (min != NULL || max != NULL)
        return min != NULL ? xasprintf("from %s", min) : xasprintf("to %s", max);
    return declared(parameter, "choices");
}

/* What --param may set. */
static void print_parameters(const json_t *parameters)
{
    static const struct table_column columns[] = {{.name = "PARAMETER"},
                                                  {.name = "TYPE"},
                                                  {.name = "DEFAULT"},
                                                  {.name = "ALLOWED"},
                                                  {.name = "MEANING", .wrap = true}};
    struct table *t = table_new(columns, ARRAY_SIZE(columns), false);
    JSON_EACH_MEMBER (name, one, parameters) {
        _cleanup_(freep) char *value = declared(one, "default"), *range = allowed(one);
        const char *unit = text_of(one, "unit"), *type = text_of(one, "type");
        _cleanup_(freep) char *kind = xasprintf("%s%s%s", type, unit[0] != '\0' ? ", " : "", unit);
        table_line(t);
        table_set(t, 0, name);
        table_set(t, 1, kind);
        table_set(t, 2, value != NULL ? value : "");
        table_set(t, 3, range != NULL ? range : "");
        table_set(t, 4, text_of(one, "doc"));
    }
    table_print(t, stdout);
}

static void print_manifest(const char *path, const json_t *m, bool with_parameters)
{
    printf("%s: ok: %s", path, text_of(m, "name"));
    if (json_list_contains(json_object_get(m, "hooks"), "trigger"))
        printf(" (class %s, goal %s)", text_of(m, "class"), text_of(m, "goal"));
    printf(", hooks");
    JSON_EACH (h, json_object_get(m, "hooks"))
        printf(" %s", json_string_value(h));
    printf("\n");
    if (!with_parameters)
        return;
    JSON_EACH (line, json_object_get(m, "affects"))
        printf("  %s\n", json_string_value(line));
    print_parameters(json_object_get(m, "parameters"));
}

struct check_args {
    const char *roster, *snapshot, *duration, *at;
    bool uses_cluster;
    struct settling_request settling;
    struct backtest_options policies;
};

/* Returns the exit status. */
static int check_settling(const struct cli *cli, const struct check_args *a, json_t *manifests)
{
    _cleanup_json_ json_t *report = NULL;
    struct err err = {0};
    fflush(stdout);
    if (settling_run(&a->settling, &report, &err) < 0)
        return cli_failed(&err);
    JSON_EACH (manifest, manifests)
        json_object_set(manifest, "settling", report);
    if (cli->format != CLI_JSON)
        settling_print(report);
    return json_path_is_true(report, "settles") && json_array_size(json_at(report, "errors")) == 0
               ? 0
               : 1;
}

static int check_all(const struct cli *cli, const struct check_args *a)
{
    char **paths = cli->operands;
    int n = cli->n_operands;
    bool json = cli->format == CLI_JSON;
    _cleanup_json_ json_t *manifests = json_array();
    int status = 0;
    for (int i = 0; i < n; i++) {
        struct err err = {0};
        json_t *m = NULL;
        int rc = check_file(paths[i], a->policies.stored, a->roster, &m, &err);
        const char *same = rc == 0 ? earlier(manifests, paths, m) : NULL;
        if (same != NULL)
            rc = err_set(&err, ERR_EXISTS, "%s: the policy name \"%s\" is already used by %s",
                         paths[i], text_of(m, "name"), same);
        if (rc < 0)
            status = cli_failed(&err);
        else if (!json)
            print_manifest(paths[i], m, n == 1);
        json_array_append_new(manifests, m != NULL ? m : json_null());
    }
    if (status == 0 && (a->snapshot != NULL || a->uses_cluster))
        status = check_settling(cli, a, manifests);
    struct err err = {0};
    if (json && print_canonical_json(manifests, &err) < 0)
        return cli_failed(&err);
    return status;
}

static int read_cluster(const struct cli *cli, const char *path, json_t **ret_snapshot,
                        json_t **ret_stored, struct err *err)
{
    _cleanup_(freep) char *text = NULL;
    _cleanup_(model_freep) struct model *m = NULL;
    size_t len;
    if (policy_read_snapshot(cli, path, NULL, &text, &len, err) < 0 ||
        model_parse(text, len, &m, err) < 0 ||
        canon_parse(text, len, "snapshot", ret_snapshot, err) < 0)
        return -(int)err->code;
    if (m->taken_at != QUANTITY_UNKNOWN) /* a snapshot may have it in another notation */
        json_object_set_new(*ret_snapshot, "taken_at", json_string(TIME_TEXT(m->taken_at)));
    return stored_policies_list(*ret_snapshot, ret_stored, err);
}

static CLI_COMMAND(
    cmd_check, struct check_args, a,
    (.name = "policy check", .formats = CLI_JSON, .min = 1, .max = INT_MAX),
    "usage: skein policy check [OPTION]... POLICY...\n\n"
    "Load each policy in the sandbox, and call each hook once on a small fleet.\n"
    "Report errors in the syntax, declaration, parameters and hook results, and misspelt fields,\n"
    "states and approvers, including those in branches that do not run.\n"
    "Warn about hooks, selectors and history windows that can have no effect.\n"
    "Two policies with the same name are an error.\n"
    "For a single policy, list the decisions that it affects, and its parameters.\n\n"
    "With --cluster or --snapshot, also simulate the policies beside the active ones at a "
    "constant\n"
    "load. Exit with status 1 if they fail or do not settle. The cluster is not changed.\n"
    "Warn about each wish that stays unmet at some time of the simulation, and about each hook\n"
    "that never refuses, prefers or acts.\n\n",
    OPTION("--cluster", a.uses_cluster, "Simulate the running cluster"),
    OPTION("--snapshot FILE", a.snapshot, "Simulate this snapshot; - is standard input"),
    OPTION("--at TIME", a.at,
           "Simulate only from TIME on, such as 2026-11-28T00:00:00Z (default: from the\n"
           "snapshot's time on, and on later days on which a policy acts)"),
    OPTION("--duration TIME", a.duration, "Simulate this long, from 8h to 24h (default: 24h)"),
    OPTION("--param NAME=VALUE", a.policies.typed_params,
           "Simulate with this parameter in every policy that has it. Write\n"
           "POLICY.NAME=VALUE to set it in one policy"),
    OPTION("--roster FILE", a.roster,
           "Check approvers against this roster.json or its directory (default on a\n"
           "host: " POLICY_HOST_ROSTER ")"),
    HELP_ENTRY("-o json", "Print the declarations and results as JSON"),
    EXAMPLES("  skein policy check policies/thermal_relief.lua\n"
             "  skein policy check --cluster mine.lua\n"
             "  skein policy check --snapshot now.json mine.lua balance\n"
             "  skein policy check -o json policies/night_consolidation.lua mine.lua\n"))
{
    int seconds = SETTLING_HOURS_MAX * 3600;
    if (cli_quantity(cli, "--duration", a.duration, UNIT_SECONDS, seconds, &seconds) != 0)
        return 2;
    a.settling = (struct settling_request){&a.policies, NULL, (seconds + 3599) / 3600, false, 0};
    if (cli_time(cli, "--at", a.at, &a.settling.has_at, &a.settling.at) != 0)
        return 2;
    if (a.settling.hours < SETTLING_HOURS_MIN)
        return cli_usage(cli, "--duration must be at least %dh", SETTLING_HOURS_MIN);
    if (a.uses_cluster && a.snapshot != NULL)
        return cli_usage(cli, "give either --cluster or --snapshot");
    bool simulates = a.uses_cluster || a.snapshot != NULL;
    if (a.duration != NULL && !simulates)
        return cli_usage(cli, "--duration needs --cluster or --snapshot");
    if (a.at != NULL && !simulates)
        return cli_usage(cli, "--at needs --cluster or --snapshot");
    if (a.policies.typed_params[0] != NULL && !simulates)
        return cli_usage(cli, "--param needs --cluster or --snapshot");
    _cleanup_json_ json_t *params = NULL;
    for (size_t i = 0; a.policies.typed_params[i] != NULL; i++)
        if (cli_param(cli, a.policies.typed_params[i], &params) != 0)
            return 2;
    a.policies.paths = cli->operands;
    a.policies.n_paths = cli->n_operands;
    a.policies.params = params;
    _cleanup_json_ json_t *snapshot = NULL, *stored = NULL;
    if (simulates && read_cluster(cli, a.snapshot, &snapshot, &stored, err) < 0)
        return cli_failed(err);
    a.settling.snapshot = snapshot;
    a.policies.stored = stored;
    return check_all(cli, &a);
}

int cmd_policy(int argc, char **argv)
{
    static const struct command commands[] = {
        {NULL, "Look", NULL},
        {"list", "List the policies with their states and last outcomes", cmd_policy_list},
        {"show", "Show a policy's state, parameters and limits", cmd_policy_show},
        {NULL, "Set a policy's state; the policy keeps its parameters", NULL},
        {"off", "Do not evaluate the policy", cmd_policy_off},
        {"shadow", "Evaluate the policy, but propose no plans", cmd_policy_shadow},
        {"manual", "Propose plans that need a user's approval", cmd_policy_manual},
        {"auto", "Propose plans, and approve them automatically", cmd_policy_auto},
        {NULL, "Stop all policies", NULL},
        {"pause", "Stop all policies until further notice", cmd_policy_pause},
        {"resume", "End the pause", cmd_policy_resume},
        {NULL, "Write a policy", NULL},
        {"new", "Write a working policy and its tests, as a starting point", cmd_policy_new},
        {"check", "Check a policy's syntax, declaration, parameters and hooks", cmd_check},
        {"test", "Run a policy's tests and the built-in property checks", cmd_policy_test},
        {"eval", "Evaluate a policy once, and show its hook calls and notes", cmd_policy_eval},
        {"explain", "Show every policy's answer about a VM on every host", cmd_policy_explain},
        {"external", "List the values from Prometheus that policies see", cmd_policy_external},
        {"diff", "Compare the moves of two policies on one snapshot", cmd_policy_diff},
        {"backtest", "Replay recorded load with policies in control", cmd_policy_backtest},
        {"record", "Export the recorded snapshots for a backtest", cmd_policy_record},
        {"promote", "Replace the active version with the shadow version", cmd_policy_promote},
        {"revert", "Return to the previous version", cmd_policy_revert},
        {"why", UNLISTED, cmd_why},
    };
    return commands_run("skein policy", commands, ARRAY_SIZE(commands), examples, argc, argv);
}
