/* skein policy off, pause, resume: stop or resume policies without changing their configuration. */
#include "agent/ctl/common/command_check.h"
#include "agent/ctl/common/consequences.h"
#include "agent/ctl/common/declare.h"
#include "agent/ctl/common/shipped.h"
#include "agent/ctl/policy/order_limits.h"
#include "proto/base/shell.h"
#include "proto/canon.h"

int policy_send_automation_level_command(const struct cli *cli, const struct signer *signer,
                                         const char *name, const char *to, struct err *err)
{
    _cleanup_json_ json_t *answer = NULL;
    json_t *command =
        json_pack("{s:s, s:s, s:s}", "type", "policy-switch", "policy", name, "to", to);
    int rc = command_post_if_changed(cli, signer, command, "/v1/policies", &answer, err);
    return rc < 0 ? rc : json_path_is_true(answer, "changed");
}

/* A stopped policy no longer wakes the hosts that it put into standby, so tell the user. */
static void note_standby(const struct cli *cli)
{
    _cleanup_json_ json_t *doc = NULL;
    struct err ignored;
    if (cli_get(cli, "/v1/hosts?fields=name,state", &doc, &ignored) < 0)
        return;
    const json_t *host = json_find_object_by_string(json_at(doc, "hosts"), "state", "standby");
    if (host != NULL)
        fprintf(stderr, "note: hosts in standby stay there; to wake one, run: %s\n",
                SHELL("skein host wake %s", text_of(host, "name")));
}

int policy_deactivate(const struct cli *cli, const struct sign_args *sign, const char *to,
                      struct err *err)
{
    _cleanup_(sign_closep) struct signer *signer = NULL;
    const char *name = cli->operands[0];
    if (sign_open(cli, sign, &signer, err) < 0)
        return cli_failed(err);
    int changed = policy_send_automation_level_command(cli, signer, name, to, err);
    if (changed < 0)
        return cli_failed(err);
    _cleanup_json_ json_t *result =
        json_pack("{s:s, s:s, s:b}", "policy", name, "mode", to, "changed", changed);
    if (!changed)
        return cli_print_result(cli, result, "%s is %s already, and is unchanged\n", name,
                                strcmp(to, "off") == 0 ? "off" : "in shadow");
    cli_print_result(cli, result,
                     "%s is %s, and keeps its parameters; to switch it on, run: %s, or %s\n", name,
                     strcmp(to, "off") == 0 ? "off" : "in shadow",
                     SHELL("skein policy manual %s", name), SHELL("skein policy auto %s", name));
    note_standby(cli);
    return 0;
}

CLI_COMMAND(
    cmd_policy_off, struct sign_args, sign,
    (.name = "policy off", .formats = CLI_JSON, .min = 1, .max = 1),
    "usage: skein policy off [--reason TEXT] NAME\n\n"
    "Switch a policy off. It is no longer evaluated, and its plans start no further migrations.\n"
    "The policy keeps its version, its parameters and the limits of its automation. Requires the\n"
    "operator, approver or admin role.\n\n",
    SIGNED_BY(sign), EXAMPLES("  skein policy off --reason \"moves too much\" balance\n"))
{
    _cleanup_json_ json_t *record = NULL;
    if (order_limits_record(cli, cli->operands[0], &record, err) < 0)
        return cli_failed(err);
    size_t len;
    if (record != NULL || shipped_policy(cli->operands[0], &len) == NULL ||
        strcmp(cli->operands[0], "maintenance_drain") == 0)
        return policy_deactivate(cli, &sign, "off", err);
    _cleanup_json_ json_t *result =
        json_pack("{s:s, s:s, s:b}", "policy", cli->operands[0], "mode", "off", "changed", false);
    return cli_print_result(cli, result, "%s is off already\n", cli->operands[0]);
}

static int sign_for_all(const struct cli *cli, const struct sign_args *sign, const char *type,
                        const char *done, struct err *err)
{
    _cleanup_json_ json_t *answer = NULL;
    if (sign_command(cli, sign, json_pack("{s:s}", "type", type), "/v1/policies", &answer, err) < 0)
        return cli_failed(err);
    return cli_print_result(cli, answer, "%s\n", done);
}

CLI_COMMAND(
    cmd_policy_pause, struct sign_args, sign, (.name = "policy pause", .formats = CLI_JSON),
    "usage: skein policy pause [--reason TEXT]\n\n"
    "Stop all policies until you run skein policy resume. Running migrations finish, and the "
    "plans\n"
    "of policies start no further ones. Users' migrations, drains, rolling updates and high\n"
    "availability keep working. Requires the operator, approver or admin role.\n\n",
    SIGNED_BY(sign), EXAMPLES("  skein policy pause --reason \"storage incident\"\n"))
{
    int rc = sign_for_all(cli, &sign, "policy-pause",
                          "All policies are paused until you run: skein policy resume", err);
    if (rc != 0 || sign.dry_run)
        return rc;
    consequences_print(cli, RESTRICTION_POLICY_PAUSE);
    note_standby(cli);
    return 0;
}

CLI_COMMAND(
    cmd_policy_resume, struct sign_args, sign, (.name = "policy resume", .formats = CLI_JSON),
    "usage: skein policy resume [--reason TEXT]\n\n"
    "End skein policy pause. Each policy continues in the state that it had. Only the user who\n"
    "paused the policies, or an admin, can resume them.\n\n",
    SIGNED_BY(sign), EXAMPLES("  skein policy resume\n"))
{
    return sign_for_all(cli, &sign, "policy-resume", "The policies are resumed.", err);
}
