/* skein policy list, shadow, promote, revert: the versions of policies that the cluster holds. */
#include "agent/ctl/common/batch.h"
#include "agent/ctl/common/command_check.h"
#include "agent/ctl/common/declare.h"
#include "agent/ctl/common/params.h"
#include "agent/ctl/common/shipped.h"
#include "agent/ctl/policy/cmd_policy.h"
#include "agent/ctl/policy/order_limits.h"
#include "agent/ctl/policy/policy_spelling.h"
#include "agent/ctl/policy/policy_values.h"
#include "agent/ctl/show/local_time.h"
#include "agent/ctl/show/table.h"
#include "planner/core/model/settings.h"
#include "planner/worker/worker.h"
#include "proto/base/shell.h"
#include "proto/canon.h"
#include "proto/json_write.h"

#define SOURCE_MAX (128u << 10) /* what the voters hold of one policy */

/* ---- list ---- */

static char *promoter_cell(const json_t *policy)
{
    bool active = json_is_object(json_at(policy, "active"));
    return xstrdup(text_or(policy, "active.person", active ? "agent.conf" : "-"));
}

/* Formats the policy's mode for the table. */
static char *level_cell(const json_t *policy)
{
    const char *level = text_or(policy, "automation.level", "?");
    if (strcmp(level, "suspended") == 0 && text_at(policy, "switched.person") == NULL)
        return xstrdup(level);
    if (json_path_equals(policy, "mode", "auto") &&
        json_path_is_true(policy, "automation.emergencies_only"))
        return xstrdup("emergencies");
    return xstrdup(text_or(policy, "mode", "?"));
}

static const struct table_column list_columns[] = {
    {"NAME", .path = "name", .absent = "?"},
    {"STATE", .path = "state", .unit = CELL_STATE, .absent = "?"},
    {"ACTIVE", .path = "active.digest", .most = 12},
    {"SINCE", .path = "active.since"},
    {"BY", .cell = promoter_cell},
    {"SHADOW", .path = "shadow.digest", .most = 12},
    {"LEVEL", .cell = level_cell},
    {"LAST OUTCOME", .path = "activity.message"},
};

/* As in a comparison of texts: "-" only the active version would, "+" only the one in shadow. */
static void print_moves(const json_t *moves, const json_t *others, const char *only,
                        const char *both)
{
    JSON_EACH (m, moves) {
        const char *sign =
            json_find_object_by_two_members(others, m, "uuid", "to") != NULL ? both : only;
        if (sign != NULL)
            printf("  %s %s: %s -> %s  %s\n", sign, text_or(m, "vm", "?"), text_or(m, "from", "?"),
                   text_or(m, "to", "?"), text_of(m, "reason"));
    }
}

static void print_params(const json_t *policy, const char *stage)
{
    const json_t *version = json_object_get(policy, stage);
    json_t *params = json_object_get(version, "params");
    if (json_object_size(params) == 0)
        return;
    printf("\n%s, version %.12s", text_or(policy, "name", "?"), text_or(version, "digest", "?"));
    const char *before = ", with ";
    JSON_EACH_MEMBER (name, v, params) {
        _cleanup_(freep) char *value =
            json_is_string(v) ? xstrdup(json_string_value(v)) : json_dumps(v, JSON_ENCODE_ANY);
        printf("%s%s = %s", before, name, value);
        before = ", ";
    }
    printf("\n");
}

static void print_shadow(const json_t *p)
{
    const json_t *run = json_object_get(p, "shadow_run");
    if (!json_is_object(json_object_get(p, "shadow")) || json_path_equals(p, "mode", "off"))
        return;
    local_time_printf(stdout, "\n%s, version %.12s in shadow since %s by %s",
                      text_or(p, "name", "?"), text_or(p, "shadow.digest", "?"),
                      text_or(p, "shadow.since", "?"), text_or(p, "shadow.person", "?"));
    if (!json_is_object(run)) {
        printf(": not evaluated yet\n");
        return;
    }
    printf(": %lld rounds, %lld with moves", (long long)number_at(run, "rounds"),
           (long long)number_at(run, "proposed"));
    if (json_is_object(json_object_get(p, "active")))
        printf("; %lld agreed with the active version, %lld differed",
               (long long)number_at(run, "agreed"), (long long)number_at(run, "differed"));
    printf("\n  now: %s\n", text_or(run, "outcome", "-"));
    const json_t *active = json_at(p, "run.moves"), *shadow = json_object_get(run, "moves");
    print_moves(active, shadow, "-", NULL);
    print_moves(shadow, active, "+", "=");
}

static void print_notes(const json_t *p)
{
    const char *name = text_or(p, "name", "?");
    const char *broken = text_at(p, "run.broken.reason");
    if (broken != NULL)
        printf("\n%s: version %.12s cannot run, so version %.12s runs instead: %s\n", name,
               text_or(p, "run.broken.digest", "?"), text_or(p, "run.digest", "?"), broken);
    JSON_EACH_MEMBER (key, hook, json_at(p, "run.health.hooks")) {
        const char *error = text_at(hook, "last_error");
        if (error != NULL && number_at(hook, "errors") > 0)
            printf("\n%s: %s failed %lld of %lld times: %s\n", name, key,
                   (long long)number_at(hook, "errors"), (long long)number_at(hook, "calls"),
                   error);
    }
}

static void print_last_output(const json_t *run, const char *version)
{
    const json_t *memory = json_at(run, "health.memory");
    JSON_EACH (hint, json_at(run, "health.hints"))
        printf("\nwarning: %s\n", json_string_value(hint));
    if (json_at(run, "health.printed") != NULL)
        printf("\nlast output of the %s version:\n", version);
    JSON_EACH (line, json_at(run, "health.printed"))
        printf("  %s\n", json_string_value(line));
    if (memory != NULL) {
        _cleanup_(freep) char *text = json_dumps(memory, JSON_REAL_PRECISION(15));
        printf("\nmemory of the %s version: %s\n", version, text);
    }
}

static void print_details(const json_t *p)
{
    print_params(p, "active");
    print_params(p, "shadow");
    policy_values_print(p);
    if (text_at(p, "switched.person") == NULL)
        policy_print_automation(p);
    print_shadow(p);
    print_notes(p);
}

CLI_PLAIN_COMMAND(
    cmd_policy_list, (.name = "policy list", .formats = CLI_JSON),
    "usage: skein policy list [-o table|json] [--socket PATH]\n\n"
    "List the cluster's policies, and the parameters stored with their versions.\n"
    "For a shadow version, compare its moves with those of the active version on the same "
    "snapshot.\n\n"
    "STATE is one of:\n"
    "  ok           The last evaluation succeeded\n"
    "  errors       Some hook calls failed\n"
    "  fails        The last evaluation failed\n"
    "  broken       The active version has never run, so the previous version runs instead\n"
    "  resting      The policy is not evaluated until it is needed, for example by a drain\n"
    "  off          A user has switched the policy off\n"
    "  retired      The policy has no active version\n"
    "  shadow only  The policy runs only in shadow mode\n\n"
    "LEVEL is one of:\n"
    "  off          The policy is not evaluated\n"
    "  shadow       The policy is evaluated, but proposes no plans\n"
    "  manual       The policy's plans need a user's approval\n"
    "  auto         A standing order approves the plans (see skein policy auto)\n"
    "  emergencies  A standing order approves only the plans that respond to a cooling failure\n"
    "  suspended    The policy's standing order covers nothing; the reason is below the table\n",
    EXAMPLES("  skein policy list\n"
             "  skein policy list -o json | jq '.policies[] | {name, state}'\n"))
{
    _cleanup_json_ json_t *doc = NULL;
    if (cli_get(cli, "/v1/policies", &doc, err) < 0)
        return cli_failed(err);
    policy_values_add(cli, json_object_get(doc, "policies"));
    if (cli->format == CLI_JSON) {
        cli_print_json(doc);
        return 0;
    }
    const json_t *list = json_object_get(doc, "policies");
    table_print_all(stdout, list_columns, ARRAY_SIZE(list_columns), list, false);
    if (text_at(doc, "paused.person") != NULL)
        local_time_printf(
            stdout,
            "\nall policies were paused by %s at %s; to end that, run: skein policy resume\n",
            text_at(doc, "paused.person"), text_of(doc, "paused.since"));
    JSON_EACH (p, list)
        print_details(p);
    return 0;
}

CLI_PLAIN_COMMAND(
    cmd_policy_show, (.name = "policy show", .formats = CLI_JSON, .min = 1, .max = 1),
    "usage: skein policy show [-o json] NAME\n\n"
    "Show a policy's state, parameters, limits and last outcome. The JSON output also has the\n"
    "source code.\n",
    EXAMPLES("  skein policy show thermal_relief\n"))
{
    _cleanup_json_ json_t *record = NULL, *list = json_array();
    const char *name = cli->operands[0];
    size_t len;
    if (order_limits_record(cli, name, &record, err) < 0 ||
        (record == NULL && shipped_policy(name, &len) == NULL))
        return cli_failed(err);
    if (record == NULL) /* a shipped policy that was never switched on */
        record = json_pack("{s:s, s:s, s:s}", "name", name, "state", "off", "mode", "off");
    json_array_append(list, record);
    policy_values_add(cli, list);
    if (cli_print_or_tidy(cli, &record))
        return 0;
    table_print_details(stdout, list_columns, ARRAY_SIZE(list_columns), record);
    print_details(record);
    print_last_output(json_at(record, "run"), "active");
    print_last_output(json_at(record, "shadow_run"), "shadow");
    return 0;
}

/* ---- what is signed ---- */

void policy_version_done(struct policy_version *v)
{
    free(v->name);
    free(v->source);
}

/* Loads it in the sandbox: what does not load is not given to the cluster. */
static int check_version(const char *what, struct policy_version *v, struct err *err)
{
    struct worker_request req = {
        .task = WORKER_CHECK, .policy_name = what, .policy = v->source, .policy_len = v->len};
    _cleanup_(worker_result_done) struct worker_result r = {0};
    if (v->len > SOURCE_MAX)
        return err_set(err, ERR_LIMIT,
                       "%s has %zu bytes; the limit for a policy in a cluster is %u bytes", what,
                       v->len, SOURCE_MAX);
    int rc = worker_run(&req, &r, err);
    if (rc < 0)
        return rc;
    v->name = xstrdup(text_of(r.manifest, "name"));
    snprintf(v->class, sizeof v->class, "%s", text_of(r.manifest, "class"));
    v->consolidates = json_path_equals(r.manifest, "goal", "consolidate");
    v->empties_draining_hosts = json_path_is_true(r.manifest, "empties_draining_hosts");
    settings_digest(v->source, v->len, v->digest);
    return 0;
}

void policy_params_done(struct policy_params *p)
{
    json_decref(p->all);
}

int policy_params_take(const struct cli *cli, struct policy_params *p)
{
    int rc = 0;
    for (size_t i = 0; rc == 0 && p->texts[i] != NULL; i++)
        rc = cli_param(cli, p->texts[i], &p->all);
    return rc;
}

int policy_params_write(const struct policy_params *p, char **source, size_t *len, struct err *err)
{
    char *text;
    if (p->all == NULL)
        return 0;
    _cleanup_json_ json_t *params = params_for_policy(p->all, p->texts, *source, *len);
    int rc = settings_write(*source, *len, params, &text, len, err);
    if (rc < 0)
        return rc;
    free(*source);
    *source = text;
    return 0;
}

/* Each warning appears once, although skein power enable checks the policy three times. */
static void warn_of_unused_params(const struct policy_version *v)
{
    static const char *const replaced[] = {"from", "to", "days"};
    static bool has_warned[ARRAY_SIZE(replaced)];
    _cleanup_json_ json_t *params = NULL;
    if (!v->consolidates || settings_read(v->source, v->len, &params, NULL, &(struct err){0}) < 0)
        return;
    for (size_t i = 0; i < ARRAY_SIZE(replaced) && text_of(params, "windows")[0] != '\0'; i++) {
        if (has_warned[i] || json_at(params, replaced[i]) == NULL)
            continue;
        has_warned[i] = true;
        fprintf(stderr,
                "warning: the parameter \"%s\" has no effect while \"windows\" is set; to use it, "
                "add --param windows=\n",
                replaced[i]);
    }
}

int policy_version_check(const char *what, const struct policy_params *p, struct policy_version *v,
                         struct err *err)
{
    int rc = policy_params_write(p, &v->source, &v->len, err);
    if (rc == 0 && (rc = check_version(what, v, err)) == 0 && p->all != NULL)
        warn_of_unused_params(v);
    return rc;
}

int policy_version_of_file(const char *path, const struct policy_params *p,
                           struct policy_version *ret, struct err *err)
{
    int rc = policy_source_read(path, &ret->source, &ret->len, err);
    return rc < 0 ? rc : policy_version_check(path, p, ret, err);
}

static const char *const held_active[] = {"active", "shadow", "retired", NULL};

/* One that is held, as the agent gives it: checked here, not believed. stages: where it is looked
 * for, ended by NULL. *ret_is_new: the cluster has no such policy, and this is the shipped one. */
static int version_held(const struct cli *cli, const char *name, const char *const *stages,
                        const struct policy_params *p, struct policy_version *ret, bool *ret_is_new,
                        struct err *err)
{
    _cleanup_json_ json_t *doc = NULL;
    const json_t *source = NULL;
    size_t len;
    int rc = cli_http_get_json(cli, &doc, err, "/v1/policies/%s", name);
    if (rc == -ERR_NOT_FOUND && shipped_policy(name, &len) != NULL) {
        *ret_is_new = true;
        return policy_version_of_file(name, p, ret, err);
    }
    if (rc < 0)
        return rc;
    for (; *stages != NULL && !json_is_string(source); stages++)
        source = json_object_get(json_object_get(doc, *stages), "source");
    if (!json_is_string(source))
        return err_set(err, ERR_NOT_FOUND,
                       "policy %s has no version in shadow; try: skein policy shadow FILE", name);
    ret->len = json_string_length(source);
    ret->source = xmemdup(json_string_value(source), ret->len);
    if ((rc = policy_version_check(name, p, ret, err)) < 0)
        return rc;
    return strcmp(ret->name, name) == 0
               ? 0
               : err_set(err, ERR_CONFLICT,
                         "the policy's source declares the name \"%s\", not \"%s\"", ret->name,
                         name);
}

/* A slip that `skein policy check` would refuse: only said, since such a policy does load. */
static void warn_of_slips(const struct policy_version *v)
{
    _cleanup_json_ json_t *doubts = json_array();
    _cleanup_(freep) char *source = xasprintf("%.*s", (int)v->len, v->source);
    struct err err = {0};
    if (policy_spelling(v->name, source, NULL, doubts, &err) < 0)
        fprintf(stderr, "warning: %s\n", err.msg);
}

static int make_version_command(const char *type, const struct policy_version *v, bool with_source,
                                json_t **ret, struct err *err)
{
    warn_of_slips(v);
    json_t *source = with_source ? json_stringn(v->source, v->len) : NULL;
    if (with_source && source == NULL)
        return err_set(err, ERR_INVALID, "policy %s: its text is not UTF-8", v->name);
    *ret = json_pack("{s:s, s:s, s:s, s:o*}", "type", type, "policy", v->name, "digest", v->digest,
                     "source", source);
    return 0;
}

static int send_version(const struct cli *cli, const struct sign_args *sign, const char *type,
                        const struct policy_version *v, bool with_source, json_t **ret,
                        struct err *err)
{
    json_t *command = NULL;
    int rc = make_version_command(type, v, with_source, &command, err);
    return rc < 0 ? rc : sign_command(cli, sign, command, "/v1/policies", ret, err);
}

static void print_done(const struct cli *cli, const json_t *answer, const char *done)
{
    cli_print_result(cli, answer, "%s %.12s %s\n", text_or(answer, "policy", "?"),
                     text_or(answer, "digest", "?"), done);
}

/* ---- shadow ---- */

bool policy_operand_is_file(const char *operand)
{
    return strchr(operand, '/') != NULL || ends_with(operand, ".lua");
}

/* 0 when the operand is a file or a policy's name, which *ret_file says; or 2: said. */
static int operand_check(const struct cli *cli, bool *ret_file)
{
    const char *operand = cli->operands[0];
    *ret_file = policy_operand_is_file(operand);
    if (!*ret_file && strspn(operand, POLICY_NAME_CHARS) != strlen(operand))
        return cli_usage(cli, "\"%.64s\" is neither a policy's name nor a file", operand);
    return 0;
}

/* A policy that is off is switched to shadow mode with the same signature, so that the new version
 * is evaluated. */
static int send_shadow(const struct cli *cli, const struct sign_args *sign,
                       const struct policy_version *v, json_t **ret, struct err *err)
{
    _cleanup_(sign_closep) struct signer *signer = NULL;
    _cleanup_json_ json_t *record = NULL, *steps = json_array();
    json_t *command = NULL;
    if (order_limits_record(cli, v->name, &record, err) < 0)
        return -(int)err->code;
    if (!json_path_equals(record, "state", "off"))
        return send_version(cli, sign, "policy-shadow", v, true, ret, err);
    if (make_version_command("policy-shadow", v, true, &command, err) < 0)
        return -(int)err->code;
    json_put_text(command, "expected", text_at(record, "revision"));
    batch_add(steps, "/v1/policies", command);
    batch_add(
        steps, "/v1/policies",
        json_pack("{s:s, s:s, s:s}", "type", "policy-switch", "policy", v->name, "to", "shadow"));
    if (sign_open(cli, sign, &signer, err) < 0 || batch_post(cli, signer, steps, err) < 0)
        return -(int)err->code;
    *ret = json_pack("{s:s, s:s, s:s, s:s, s:b}", "order", "policy-shadow", "person",
                     sign_name(signer), "policy", v->name, "digest", v->digest, "changed", true);
    return 0;
}

struct version_args {
    struct sign_args sign;
    struct policy_params typed;
    bool force;
};

CLI_COMMAND(
    cmd_policy_shadow, struct version_args, a,
    (.name = "policy shadow", .formats = CLI_JSON, .min = 1, .max = 1),
    "usage: skein policy shadow [--param NAME=VALUE]... [--reason TEXT] NAME|FILE.lua\n\n"
    "Evaluate a policy on live data in every round, without proposing plans. With a file or with\n"
    "--param, the new version runs in shadow mode next to the active version, if there is one.\n"
    "skein policy list and the audit log show what the version would have done.\n"
    "Requires the operator or admin role.\n\n",
    OPTION("--param NAME=VALUE", a.typed.texts,
           "Store this parameter with the version; may be repeated"),
    SIGNING_OPTIONS(a.sign),
    EXAMPLES("  skein policy shadow my_policy.lua\n"
             "  skein policy shadow --param threshold=15 my_policy.lua\n"
             "  skein policy list\n"))
{
    _cleanup_(policy_params_done) struct policy_params params = a.typed;
    _cleanup_(policy_version_done) struct policy_version v = {0};
    _cleanup_json_ json_t *answer = NULL;
    bool file;
    int rc;
    if ((rc = policy_params_take(cli, &params)) != 0 || (rc = sign_check(cli, &a.sign)) != 0 ||
        (rc = operand_check(cli, &file)) != 0)
        return rc;
    _cleanup_json_ json_t *record = NULL;
    if (!file && params.all == NULL && order_limits_record(cli, cli->operands[0], &record, err) < 0)
        return cli_failed(err);
    if (text_at(record, "active.digest") != NULL || text_at(record, "shadow.digest") != NULL)
        return policy_deactivate(cli, &a.sign, "shadow", err);
    if ((file ? policy_version_of_file(cli->operands[0], &params, &v, err)
              : version_held(cli, cli->operands[0], held_active, &params, &v, &file, err)) < 0 ||
        send_shadow(cli, &a.sign, &v, &answer, err) < 0)
        return cli_failed(err);
    print_done(cli, answer, "is in shadow");
    return 0;
}

/* ---- promote ---- */

/* The version that is promoted is not the one in shadow, which goes on being asked. */
static void tell_shadow(const struct cli *cli, const struct policy_version *v)
{
    _cleanup_json_ json_t *doc = NULL;
    _cleanup_(freep) char *path = xasprintf("/v1/policies/%s", v->name);
    struct err err = {0};
    if (cli_get(cli, path, &doc, &err) == 0 && text_at(doc, "switched.person") != NULL)
        printf("%s is still %s; to switch it on, run: %s\n", v->name, text_of(doc, "mode"),
               SHELL("skein policy manual %s", v->name));
    if (text_at(doc, "shadow.digest") != NULL)
        printf("version %.12s stays in shadow; to drop it: %s\n", text_at(doc, "shadow.digest"),
               SHELL("skein policy revert --shadow %s", v->name));
}

void policy_print_drain_role(const struct policy_version *v)
{
    if (strcmp(v->class, "drain") != 0 || strcmp(v->name, "maintenance_drain") == 0)
        return;
    if (v->empties_draining_hosts)
        printf("%s now answers drains instead of maintenance_drain, unless the setting "
               "policies.drain names another policy; rolling updates need its plans to be "
               "approved, for example by: %s\n",
               v->name, SHELL("skein policy auto %s", v->name));
    else
        printf("%s does not empty every draining host, so it does not answer drains; to use it for "
               "all drains, run: %s\n",
               v->name, SHELL("skein config set policies.drain %s", v->name));
}

/* A standing order covers one version, so another version of the drain policy suspends it. */
static int check_drains(const struct cli *cli, const char *policy, bool force, struct err *err)
{
    return force ? 0 : order_check_removals(cli, "", policy, err);
}

static const char *const held_shadow[] = {"shadow", NULL};
static const char *const held[] = {"shadow", "active", NULL}; /* to be given other parameters */

CLI_COMMAND(
    cmd_policy_promote, struct version_args, a,
    (.name = "policy promote", .formats = CLI_JSON, .min = 1, .max = 1),
    "usage: skein policy promote [--param NAME=VALUE]... [--reason TEXT] NAME\n\n"
    "Replace the active version of a policy with its shadow version. Requires the admin role.\n"
    "To activate a file or to change a parameter, use skein policy manual or skein policy auto.\n\n"
    "The previous version is kept for skein policy revert, and takes over if the new one cannot "
    "run.\n"
    "A standing order covers one version, so plans of the new version wait for approval until you\n"
    "run skein policy auto NAME or add a new order.\n\n",
    OPTION("--param NAME=VALUE", a.typed.texts,
           "Store this parameter with the version; may be repeated"),
    OPTION("--force", a.force, "Continue even if a host's shutdown then stops its VMs"),
    SIGNING_OPTIONS(a.sign),
    EXAMPLES("  skein policy promote my_policy\n"
             "  skein policy promote --reason CHG-4711 my_policy\n"))
{
    _cleanup_(policy_params_done) struct policy_params params = a.typed;
    _cleanup_(policy_version_done) struct policy_version v = {0};
    _cleanup_json_ json_t *answer = NULL;
    bool file;
    int rc;
    if ((rc = policy_params_take(cli, &params)) != 0 || (rc = sign_check(cli, &a.sign)) != 0 ||
        (rc = operand_check(cli, &file)) != 0)
        return rc;
    if ((file ? policy_version_of_file(cli->operands[0], &params, &v, err)
              : version_held(cli, cli->operands[0], params.all != NULL ? held : held_shadow,
                             &params, &v, &file, err)) < 0 ||
        check_drains(cli, v.name, a.force, err) < 0 ||
        send_version(cli, &a.sign, "policy-promote", &v, file || params.all != NULL, &answer, err) <
            0)
        return cli_failed(err);
    print_done(cli, answer, "is active");
    if (cli->format != CLI_JSON) {
        tell_shadow(cli, &v);
        policy_print_drain_role(&v);
    }
    return 0;
}

/* ---- revert ---- */

/* *ret_done: what to say when it is done; to be freed. */
static int revert_command(const struct cli *cli, bool shadow, json_t **ret, char **ret_done,
                          struct err *err)
{
    _cleanup_json_ json_t *doc = NULL;
    const char *name = cli->operands[0], *stage = shadow ? "in shadow" : "active";
    int rc = cli_http_get_json(cli, &doc, err, "/v1/policies/%s", name);
    if (rc < 0)
        return rc;
    const char *digest = text_at(doc, shadow ? "shadow.digest" : "active.digest");
    if (digest == NULL)
        return err_set(err, ERR_CONFLICT, "policy %s has no version that is %s", name, stage);
    const char *before = text_at(doc, "previous.digest");
    *ret_done = shadow ? xstrdup("is dropped")
                : before != NULL
                    ? xasprintf("is no longer active; version %.12s is active again", before)
                    : xstrdup("is no longer active; there is no previous version, so the policy is "
                              "retired until you activate a new one");
    *ret = json_pack("{s:s, s:s, s:s, s:b}", "type", "policy-revert", "policy", name, "digest",
                     digest, "shadow", (int)shadow);
    return 0;
}

struct revert_args {
    struct sign_args sign;
    bool shadow, force;
};

CLI_COMMAND(
    cmd_policy_revert, struct revert_args, a,
    (.name = "policy revert", .formats = CLI_JSON, .min = 1, .max = 1),
    "usage: skein policy revert [--key FILE] [--shadow] [--cert FILE] [--reason TEXT] NAME\n\n"
    "Make the previous version of a policy active again. If there is no previous version, the\n"
    "policy is retired: it stays in the list, and proposes no plans. The plans of the reverted\n"
    "version start no further migrations or shutdowns.\n"
    "Requires the operator, approver or admin role.\n\n",
    OPTION("--force", a.force, "Continue even if a host's shutdown then stops its VMs"),
    OPTION("--shadow", a.shadow, "Remove the shadow version instead"), SIGNED_BY(a.sign),
    EXAMPLES("  skein policy revert --reason \"moves too much\" my_policy\n"
             "  skein policy revert --shadow my_policy\n"))
{
    _cleanup_json_ json_t *answer = NULL;
    json_t *command = NULL;
    _cleanup_(freep) char *done = NULL;
    if (strspn(cli->operands[0], POLICY_NAME_CHARS) != strlen(cli->operands[0]))
        return cli_usage(cli, "\"%.64s\" is not a valid policy name", cli->operands[0]);
    if (check_drains(cli, cli->operands[0], a.force || a.shadow, err) < 0 ||
        revert_command(cli, a.shadow, &command, &done, err) < 0 ||
        sign_command(cli, &a.sign, command, "/v1/policies", &answer, err) < 0)
        return cli_failed(err);
    print_done(cli, answer, done);
    return 0;
}
