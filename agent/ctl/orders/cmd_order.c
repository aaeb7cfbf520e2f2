/* skein order: standing orders, which approve the plans of one exact policy within bounds. */
#include "agent/ctl/common/cert_args.h"
#include "agent/ctl/common/cli.h"
#include "agent/ctl/common/dispatch.h"
#include "agent/ctl/common/sign.h"
#include "agent/ctl/orders/host_order.h"
#include "agent/ctl/policy/cmd_policy.h"
#include "agent/ctl/show/table.h"
#include "agent/ctl/show/text.h"
#include "proto/canon.h"

/* ---- list ---- */

static const char list_help[] =
    "usage: skein order list [-o table|json] [--socket PATH]\n\n"
    "List the active standing orders. A standing order approves the plans of one policy\n"
    "automatically. The list shows each order's limits, its expiry time and the admin who signed\n"
    "it.\n\n"
    "Examples:\n"
    "  skein order list\n"
    "  skein order list -o json | jq -r '.orders[].id'\n";

static char *joined(const json_t *list, const char *none)
{
    struct buf b = {0};
    size_t i;
    const json_t *item;
    json_array_foreach(list, i, item)
        buf_addf(&b, "%s%s", i > 0 ? ", " : "", json_string_value(item));
    if (i == 0)
        buf_adds(&b, none);
    return buf_take(&b);
}

static void print_orders(const json_t *orders)
{
    static const struct table_column columns[] = {
        {.name = "ID"},         {.name = "NAME"},
        {.name = "POLICY"},     {.name = "MOVES/H", .right = true},
        {.name = "HOSTS"},      {.name = "WINDOWS"},
        {.name = "UNTIL"},      {.name = "BY"},
        {.name = "ALERTS FROM"}};
    size_t i;
    const json_t *o;
    char moves[TEXT_SIZE];
    struct table *t = table_new(columns, ARRAY_SIZE(columns), false);
    json_array_foreach(orders, i, o)
    {
        _cleanup_(freep) char *hosts = joined(json_object_get(o, "hosts"), "all");
        _cleanup_(freep) char *windows = joined(json_object_get(o, "windows"), "always");
        table_line(t);
        table_set(t, 0, text_or(o, "id", "?"));
        table_set(t, 1, text_or(o, "name", "?"));
        table_set(t, 2, text_or(o, "policy", "?"));
        table_set(t, 3, text_number(number_at(o, "moves_per_hour"), moves));
        table_set(t, 4, hosts);
        table_set(t, 5, windows);
        table_set(t, 6, text_or(o, "expires_at", "?"));
        table_set(t, 7, text_or(o, "person", "?"));
        table_set(t, 8, text_or(o, "alerts_from", "-"));
    }
    table_print(t, stdout);
}

static int cmd_order_list(int argc, char **argv)
{
    return cli_list(argc, argv, "order list", list_help, "/v1/orders", "orders", print_orders);
}

/* ---- add ---- */

static const char add_help[] =
    "usage: skein order add --policy-file FILE --moves-per-hour N --key FILE [OPTION]...\n\n"
    "Make a policy automatic. A standing order approves the plans of one exact version of a\n"
    "policy in advance, within the limits that you set. Every agent verifies the order and counts\n"
    "the migrations itself. Requires the admin role.\n\n"
    "A standing order expires after --lifetime, which defaults to 30 days for this command (at\n"
    "most 31 days). If you change the policy, you must add a new standing order.\n\n"
    "  --policy-file FILE      the policy's source file, or the name of a shipped policy; the\n"
    "                          order covers its name and digest\n"
    "  --param NAME=VALUE      cover the policy version that has this parameter (repeatable)\n"
    "  --moves-per-hour N      allow at most N migrations per hour; the cluster and each host\n"
    "                          enforce this limit\n"
    "  --name NAME             the name of the order (default: the policy's name)\n"
    "  --classes LIST          approve only plans of these comma-separated classes\n"
    "  --hosts LIST            approve only migrations between these hosts\n"
    "  --max-actions N         approve only plans with at most N actions\n"
    "  --windows LIST          approve only within these time windows (UTC), for example\n"
    "                          \"mon-fri 22:00-06:00,sat 00:00-24:00\"\n"
    "  --alerts-from PERSON    pass the policy the alerts that Alertmanager sends with this\n"
    "                          user's certificate; if you set no hourly limit, the order approves\n"
    "                          no plans\n"
    "  --rollback              also approve rollbacks of the plans\n" SIGN_HELP "\n"
    "Examples:\n"
    "  skein order add --policy-file policies/thermal_relief.lua --moves-per-hour 20 \\\n"
    "      --key admin.key\n"
    "  skein order add --policy-file alert_relief --alerts-from alertmanager --key admin.key\n"
    "  skein order add --policy-file night.lua --moves-per-hour 60 --windows \"22:00-05:00\" \\\n"
    "      --lifetime 7d --key admin.key --reason \"CHG-4711\"\n";

struct order_args {
    struct sign_args sign;
    const char *policy_file, *moves, *name, *classes, *hosts, *max_actions, *windows, *alerts_from;
    const struct policy_params *params;
    bool rollback;
};

/* An order that no plan of the policy can stand under would only seem to approve something. */
static int check_classes(const json_t *classes, const struct policy_version *policy, bool rollback,
                         struct err *err)
{
    size_t i;
    const json_t *class;
    int rc = args_classes(classes, "--classes", err);
    if (rc < 0 || classes == NULL)
        return rc;
    json_array_foreach(classes, i, class)
    {
        const char *word = json_string_value(class);
        if (strcmp(word, policy->class) == 0 || (rollback && strcmp(word, "rollback") == 0))
            return 0;
    }
    return err_set(err, ERR_INVALID,
                   "--classes does not match policy %s, whose plans are of class \"%s\"",
                   policy->name, policy->class);
}

static int command_of(const struct order_args *args, json_t **ret, struct err *err)
{
    _cleanup_(policy_version_done) struct policy_version policy = {0};
    int moves = 0, max_actions = 0, rc;
    if ((rc = policy_version_of_file(args->policy_file, args->params, &policy, err)) < 0 ||
        (args->moves != NULL &&
         (rc = args_number("--moves-per-hour", args->moves, 1000, &moves, err)) < 0) ||
        (args->max_actions != NULL &&
         (rc = args_number("--max-actions", args->max_actions, 1000, &max_actions, err)) < 0))
        return rc;
    json_t *o = json_pack("{s:s, s:s, s:s, s:s, s:i, s:b}", "type", "order", "name",
                          args->name != NULL ? args->name : policy.name, "policy", policy.name,
                          "policy_digest", policy.digest, "moves_per_hour", moves, "rollback",
                          (int)args->rollback);
    if (o == NULL)
        return err_set(err, ERR_INVALID, "--name or the policy's name is not UTF-8");
    if (max_actions > 0)
        json_object_set_new(o, "max_actions", json_integer(max_actions));
    if (args->classes != NULL)
        json_object_set_new(o, "classes", args_list(args->classes));
    if ((rc = check_classes(json_object_get(o, "classes"), &policy, args->rollback, err)) < 0) {
        json_decref(o);
        return rc;
    }
    if (args->alerts_from != NULL)
        json_object_set_new(o, "alerts_from", json_string(args->alerts_from));
    if (args->hosts != NULL)
        json_object_set_new(o, "hosts", args_list(args->hosts));
    if (args->windows != NULL)
        json_object_set_new(o, "windows", host_order_windows(args->windows));
    *ret = o;
    return 0;
}

static int cmd_order_add(int argc, char **argv)
{
    _cleanup_(policy_params_done) struct policy_params params = {0};
    struct order_args args = {.sign = {.lifetime_max = 31 * 86400, .lifetime_default = 30 * 86400},
                              .params = &params};
    const struct cli_option options[] = {SIGN_OPTIONS(args.sign),
                                         {"policy-file", '\0', NULL, &args.policy_file},
                                         {"param", CLI_MANY, NULL, params.texts},
                                         {"moves-per-hour", '\0', NULL, &args.moves},
                                         {"name", '\0', NULL, &args.name},
                                         {"classes", '\0', NULL, &args.classes},
                                         {"hosts", '\0', NULL, &args.hosts},
                                         {"max-actions", '\0', NULL, &args.max_actions},
                                         {"windows", '\0', NULL, &args.windows},
                                         {"alerts-from", '\0', NULL, &args.alerts_from},
                                         {"rollback", '\0', &args.rollback, NULL},
                                         {0}};
    struct cli cli = {.command = "order add", .help = add_help, .formats = CLI_JSON};
    _cleanup_json_ json_t *answer = NULL;
    json_t *command = NULL;
    struct err err = {0};
    int rc = cli_parse(&cli, argc, argv, options, 0, 0);
    if (rc != CLI_GO)
        return rc;
    if (args.policy_file == NULL || (args.moves == NULL && args.alerts_from == NULL))
        return cli_usage(&cli, "--%s is missing",
                         args.policy_file == NULL ? "policy-file" : "moves-per-hour");
    if ((rc = policy_params_take(&cli, &params)) != 0 || (rc = sign_check(&cli, &args.sign)) != 0)
        return rc;
    if (command_of(&args, &command, &err) < 0 ||
        sign_command(&cli, &args.sign, command, "/v1/orders", &answer, &err) < 0)
        return cli_failed(&err);
    if (cli.format == CLI_JSON)
        cli_print_json(answer);
    else
        printf("%.12s\n", text_or(answer, "order", "?"));
    return 0;
}

/* ---- remove ---- */

static const char remove_help[] =
    "usage: skein order remove --key FILE [--cert FILE] [--reason TEXT] ORDER\n\n"
    "Remove a standing order. The plans that it approved lose their approval and start no further\n"
    "migrations. Requires the approver or admin role.\n\n" SIGN_HELP "\n"
    "Examples:\n"
    "  skein order remove --key admin.key 9c1b7d103f2a\n";

static int cmd_order_remove(int argc, char **argv)
{
    struct sign_args sign = {0};
    const struct cli_option options[] = {SIGN_OPTIONS(sign), {0}};
    struct cli cli = {.command = "order remove", .help = remove_help, .formats = CLI_JSON};
    _cleanup_json_ json_t *answer = NULL;
    struct err err = {0};
    int rc = cli_parse(&cli, argc, argv, options, 1, 1);
    if (rc != CLI_GO || (rc = cli_id(&cli, "a standing order", cli.operands[0])) != 0 ||
        (rc = sign_check(&cli, &sign)) != 0)
        return rc;
    json_t *command = json_pack("{s:s, s:s}", "type", "order-remove", "order", cli.operands[0]);
    if (sign_command(&cli, &sign, command, "/v1/orders", &answer, &err) < 0)
        return cli_failed(&err);
    if (cli.format == CLI_JSON)
        cli_print_json(answer);
    return 0;
}

int cmd_order(int argc, char **argv)
{
    static const struct command commands[] = {
        {"list", "List the active standing orders", cmd_order_list},
        {"add", "Approve a policy's plans automatically, within limits", cmd_order_add},
        {"remove", "Remove a standing order", cmd_order_remove},
    };
    return commands_run("skein order", commands, ARRAY_SIZE(commands), NULL, argc, argv);
}
