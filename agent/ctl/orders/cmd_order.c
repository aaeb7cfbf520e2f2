/* skein order: standing orders, which approve the plans of one exact policy within bounds. */
#include "agent/ctl/common/cert_args.h"
#include "agent/ctl/common/declare.h"
#include "agent/ctl/common/dispatch.h"
#include "agent/ctl/common/listing.h"
#include "agent/ctl/policy/order_limits.h"
#include "agent/ctl/show/table.h"
#include "proto/base/names.h"
#include "proto/canon.h"
#include "tls/pki/file.h"

/* ---- list ---- */

static char *until_cell(const json_t *order)
{
    return xstrdup(json_path_is_true(order, "until_revoked") ? "no expiry"
                                                             : text_or(order, "expires_at", "?"));
}

static const struct table_column columns[] = {
    {"ID", .path = "id", .absent = "?"},
    {"NAME", .path = "name", .absent = "?"},
    {"POLICY", .path = "policy", .absent = "?"},
    {"MOVES/H", .path = "moves_per_hour", .unit = CELL_NUMBER},
    {"HOSTS", .path = "hosts", .unit = CELL_LIST, .absent = "all"},
    {"WINDOWS", .path = "windows", .unit = CELL_LIST, .absent = "always"},
    {"UNTIL", .cell = until_cell},
    {"BY", .path = "person", .absent = "?"},
    {"ALERTS FROM", .path = "alerts_from"},
};

static void warn_of_problems(const json_t *doc)
{
    JSON_EACH (o, json_at(doc, "orders"))
        if (text_at(o, "problem") != NULL)
            printf("\nwarning: standing order %s for %s covers nothing: %s\n",
                   text_or(o, "id", "?"), text_or(o, "policy", "?"), text_at(o, "problem"));
}

static const struct listing order_listing = {"/v1/orders", "orders", columns, ARRAY_SIZE(columns),
                                             warn_of_problems};

static CLI_PLAIN_COMMAND(
    cmd_order_list, (.name = "order list", .formats = CLI_JSON),
    "usage: skein order list [-o table|json] [--socket PATH]\n\n"
    "List the active standing orders. A standing order approves the plans of one policy\n"
    "automatically. The list shows each order's limits, its expiry time and the admin who signed\n"
    "it. If an order covers nothing, the reason is printed below the table.\n",
    EXAMPLES("  skein order list\n"
             "  skein order list -o json | jq -r '.orders[].id'\n"))
{
    return listing_print_all(cli, &order_listing);
}

/* ---- add ---- */

struct order_args {
    struct sign_args sign;
    struct order_limits limits;
    const char *policy_file, *name, *classes;
    struct policy_params typed; /* the --param values as typed */
    const struct policy_params *params;
};

/* An order that no plan of the policy can stand under would only seem to approve something. */
static int check_classes(const json_t *classes, const struct policy_version *policy, bool rollback,
                         struct err *err)
{
    int rc = args_classes(classes, "--classes", err);
    if (rc < 0 || classes == NULL)
        return rc;
    JSON_EACH (class, classes) {
        const char *word = json_string_value(class);
        if (strcmp(word, policy->class) == 0 || (rollback && strcmp(word, "rollback") == 0))
            return 0;
    }
    return err_set(err, ERR_INVALID,
                   "--classes does not match policy %s, whose plans are of class \"%s\"",
                   policy->name, policy->class);
}

/* "balance" and "balance.lua" are names, unless the working directory has the file balance.lua. */
static int find_version(const struct cli *cli, const struct order_args *args,
                        struct policy_version *ret, struct err *err)
{
    const char *given = args->policy_file;
    size_t len = strspn(given, POLICY_NAME_CHARS);
    if (len > 4 && strcmp(given + len - 4, ".lua") == 0)
        len -= 4;
    bool bare = given[len] == '\0';
    if (!bare && (strcmp(given + len, ".lua") != 0 || file_exists(given)))
        return policy_version_of_file(given, args->params, ret, err);
    _cleanup_json_ json_t *record = NULL;
    _cleanup_(freep) char *name = xasprintf("%.*s", (int)len, given);
    int rc = order_limits_record(cli, name, &record, err);
    if (rc < 0)
        return rc;
    if (text_at(record, "active.digest") == NULL && file_exists(given))
        return policy_version_of_file(given, args->params, ret, err);
    return order_limits_version(record, name, args->params, ret, err);
}

/* An order may be signed before its version is promoted. Any other mismatch is a mistake. */
static int check_covers(const struct cli *cli, const struct policy_version *v, struct err *err)
{
    _cleanup_json_ json_t *record = NULL;
    int rc = order_limits_record(cli, v->name, &record, err);
    const char *active = text_at(record, "active.digest");
    if (rc < 0 || (active != NULL && strcmp(active, v->digest) == 0))
        return rc;
    if (active != NULL && strcmp(text_or(record, "shadow.digest", ""), v->digest) != 0)
        return err_set(
            err, ERR_CONFLICT,
            "the order would cover nothing: it is for version %.12s of %s, but version %.12s is "
            "active. Promote the order's version first, or use --policy-file %s without --param",
            v->digest, v->name, active, v->name);
    fprintf(stderr, "warning: the order covers nothing until you promote version %.12s of %s\n",
            v->digest, v->name);
    return 0;
}

static int command_of(const struct cli *cli, const struct order_args *args, json_t **ret,
                      struct err *err)
{
    _cleanup_(policy_version_done) struct policy_version policy = {0};
    int rc = find_version(cli, args, &policy, err);
    if (rc < 0)
        return rc;
    _cleanup_json_ json_t *o =
        order_limits_command(args->name != NULL ? args->name : policy.name, &policy);
    if (o == NULL)
        return err_set(err, ERR_INVALID, "--name or the policy's name is not UTF-8");
    if (args->classes != NULL)
        json_object_set_new(o, "classes", names_split(args->classes, NAMES_WORDS));
    if ((rc = order_limits_apply(&args->limits, o, err)) < 0 ||
        (rc = check_classes(json_object_get(o, "classes"), &policy, args->limits.rollback, err)) <
            0 ||
        (args->limits.moves != NULL && (rc = check_covers(cli, &policy, err)) < 0))
        return rc;
    *ret = TAKE_PTR(o);
    return 0;
}

static CLI_COMMAND(
    cmd_order_add, struct order_args, args, (.name = "order add", .formats = CLI_JSON),
    "usage: skein order add --policy-file POLICY --moves-per-hour N [OPTION]...\n\n"
    "Make a policy automatic for a limited time. A standing order approves the plans of one exact\n"
    "version of a policy in advance, within the limits that you set. Every agent verifies the "
    "order\n"
    "and counts the migrations itself. Requires the admin role.\n\n"
    "A standing order expires after --lifetime, which defaults to 30 days for this command (at\n"
    "most 31 days). For automation that does not expire, use skein policy auto.\n"
    "If you change the policy, you must add a new standing order.\n"
    "An order with --alerts-from and without an hourly limit approves no plans.\n\n",
    OPTION("--policy-file POLICY", args.policy_file,
           "a policy's name, which means the active version, or a source file,\n"
           "which must match the active version or the shadow version"),
    OPTION("--param NAME=VALUE", args.typed.texts,
           "cover the policy version that has this parameter (repeatable)"),
    OPTION("--name NAME", args.name, "the name of the order (default: the policy's name)"),
    OPTION("--classes LIST", args.classes, "approve only plans of these comma-separated classes"),
    ORDER_LIMITS_OPTIONS(args.limits), SIGNING_OPTIONS(args.sign),
    EXAMPLES(
        "  skein order add --policy-file thermal_relief --moves-per-hour 20\n"
        "  skein order add --policy-file alert_relief --alerts-from alertmanager\n"
        "  skein order add --policy-file night.lua --moves-per-hour 60 --windows \"22:00-05:00\" "
        "\\\n"
        "      --lifetime 7d --reason \"CHG-4711\"\n"))
{
    _cleanup_(policy_params_done) struct policy_params params = args.typed;
    _cleanup_json_ json_t *answer = NULL;
    json_t *command = NULL;
    args.sign.lifetime_max = 31 * 86400;
    args.sign.lifetime_default = 30 * 86400;
    args.params = &params;
    int rc;
    if (args.policy_file == NULL || (args.limits.moves == NULL && args.limits.alerts_from == NULL))
        return cli_usage(cli, "--%s is missing",
                         args.policy_file == NULL ? "policy-file" : "moves-per-hour");
    if ((rc = policy_params_take(cli, &params)) != 0 || (rc = sign_check(cli, &args.sign)) != 0)
        return rc;
    if (command_of(cli, &args, &command, err) < 0 ||
        sign_command(cli, &args.sign, command, "/v1/orders", &answer, err) < 0)
        return cli_failed(err);
    return cli_print_result(cli, answer, "%.12s\n", text_or(answer, "order", "?"));
}

/* ---- remove ---- */

struct remove_args {
    struct sign_args sign;
    bool force;
};

static CLI_COMMAND(
    cmd_order_remove, struct remove_args, args,
    (.name = "order remove", .formats = CLI_JSON, .min = 1, .max = 1),
    "usage: skein order remove [--key FILE] [--cert FILE] [--reason TEXT] ORDER\n\n"
    "Remove a standing order. The plans that it approved lose their approval and start no further\n"
    "migrations. Requires the approver or admin role.\n\n",
    OPTION("--force", args.force,
           "also end the approval of drains, so that a host's shutdown\nstops its VMs"),
    SIGNING_OPTIONS(args.sign), EXAMPLES("  skein order remove 9c1b7d103f2a\n"))
{
    int rc;
    if ((rc = cli_id(cli, "a standing order", cli->operands[0])) != 0 ||
        (rc = sign_check(cli, &args.sign)) != 0)
        return rc;
    if (!args.force && order_check_removals(cli, cli->operands[0], NULL, err) < 0)
        return cli_failed(err);
    return sign_by_name(cli, &args.sign, "/v1/orders", "order-remove", "order", NULL);
}

int cmd_order(int argc, char **argv)
{
    static const struct command commands[] = {
        {"list", "List the active standing orders", cmd_order_list},
        {"add", "Approve a policy's plans automatically, for a limited time", cmd_order_add},
        {"remove", "Remove a standing order", cmd_order_remove},
    };
    return commands_run("skein order", commands, ARRAY_SIZE(commands), NULL, argc, argv);
}
