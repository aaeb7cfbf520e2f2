/* skein power status and skein power disable. */
#include "agent/ctl/common/batch.h"
#include "agent/ctl/common/command_check.h"
#include "agent/ctl/common/declare.h"
#include "agent/ctl/common/dispatch.h"
#include "agent/ctl/common/dry_run.h"
#include "agent/ctl/policy/policy_values.h"
#include "agent/ctl/power/commands.h"
#include "agent/ctl/power/wake_tests.h"
#include "agent/ctl/show/local_time.h"
#include "agent/ctl/show/table.h"
#include "agent/ctl/show/text.h"
#include "planner/core/energy.h"
#include "proto/json_read.h"
#include "proto/json_write.h"

/* Lists the shipped policies that can put hosts into standby now, as {NAME: MODE}. */
static int fetch_policies(const struct cli *cli, json_t **ret, struct err *err)
{
    _cleanup_json_ json_t *doc = NULL;
    if (cli_get(cli, "/v1/policies", &doc, err) < 0)
        return -(int)err->code;
    *ret = json_object();
    policy_values_add(cli, json_at(doc, "policies"));
    JSON_EACH (policy, json_at(doc, "policies")) {
        const char *mode = text_of(policy, "mode");
        if (text_at(policy, "active.digest") == NULL || list_has_word("off shadow", ' ', mode))
            continue;
        if (policy_consolidates(policy))
            json_put_string(*ret, text_of(policy, "name"), mode);
    }
    return 0;
}

/* ---- status ---- */

static const struct table_column columns[] = {
    {"HOST", .path = "host"},
    {"STATE", .path = "state", .unit = CELL_STATE},
    {"VMS", .path = "vms", .unit = CELL_NUMBER},
    {"LAST WAKE-UP", .path = "last_wake_proof", .unit = CELL_AGO},
    {"STAYS AWAKE BECAUSE", .path = "stays_awake", .wrap = true},
};

static void print_missed_night(const json_t *cause)
{
    if (!json_is_object(cause))
        return;
    _cleanup_(freep) char *message = local_time_convert(text_of(cause, "message"));
    printf("The last night saved little or nothing. %s stayed awake, because %s.\n",
           text_of(cause, "host"), message);
    if (text_at(cause, "remedy") != NULL)
        printf("  remedy: %s\n", text_of(cause, "remedy"));
}

/* Lists each remedy once, for the first host that it concerns. */
static void print_remedies(const json_t *hosts)
{
    _cleanup_json_ json_t *printed = json_object();
    JSON_EACH (host, hosts) {
        const char *remedy = text_at(host, "awake.remedy");
        if (remedy == NULL || json_object_get(printed, remedy) != NULL)
            continue;
        printf("%sFor %s, %s\n", json_object_size(printed) == 0 ? "\n" : "", text_of(host, "host"),
               remedy);
        json_put_flag(printed, remedy, true);
    }
}

static CLI_PLAIN_COMMAND(cmd_power_status, (.name = "power status", .formats = CLI_JSON),
                         "usage: skein power status [-o table|json]\n\n"
                         "Show whether power saving is on, and what keeps each host awake.\n",
                         EXAMPLES("  skein power status\n"))
{
    _cleanup_json_ json_t *policies = NULL, *doc = NULL;
    if (fetch_policies(cli, &policies, err) < 0 || cli_get(cli, "/v1/power", &doc, err) < 0)
        return cli_failed(err);
    bool enabled = false;
    JSON_EACH_MEMBER (name, mode, policies)
        enabled = enabled || text_is(json_string_value(mode), "auto");
    json_object_update_new(doc, json_pack("{s:b, s:O}", "enabled", enabled, "policies", policies));
    JSON_EACH (host, json_at(doc, "hosts"))
        json_object_set_new(host, "stays_awake", json_pack("s?", text_at(host, "awake.message")));
    cli_print_result(cli, doc, "Power saving is %s\n",
                     enabled ? "on." : "off. To switch it on, run: skein power enable");
    if (cli->format == CLI_JSON)
        return 0;
    if (enabled && text_at(doc, "no_saving") != NULL)
        puts("It saves nothing now, because no host can enter standby.");
    if (text_at(doc, "paused_until") != NULL)
        local_time_printf(
            stdout, "It is paused until %s. To end the pause early, run: skein power resume\n",
            text_at(doc, "paused_until"));
    JSON_EACH_MEMBER (name, mode, policies)
        printf("Policy %s: %s\n", name, json_string_value(mode));
    text_tidy_json(&doc);
    print_missed_night(json_at(doc, "missed_night"));
    putchar('\n');
    table_print_all(stdout, columns, ARRAY_SIZE(columns), json_at(doc, "hosts"), false);
    print_remedies(json_at(doc, "hosts"));
    return 0;
}

/* ---- disable ---- */

struct disable_args {
    struct sign_args sign;
    bool keep_voters;
};

static int list_sleepers(const struct steps *s, json_t *names, struct err *err)
{
    _cleanup_json_ json_t *doc = NULL;
    if (steps_fetch(s, "/v1/snapshot?fields=hosts", &doc, err) < 0)
        return -(int)err->code;
    json_array_clear(names);
    JSON_EACH (host, json_at(doc, "hosts"))
        if (json_path_equals(host, "state", "standby") &&
            strcasecmp(text_of(host, "tags.standby"), "keep") != 0)
            json_array_append(names, json_at(host, "name"));
    return 0;
}

static int plan_disabling(const struct steps *s, const struct disable_args *a, json_t **ret,
                          struct err *err)
{
    _cleanup_json_ json_t *policies = NULL, *config = NULL, *sleepers = json_array();
    if (fetch_policies(s->cli, &policies, err) < 0 ||
        cli_get(s->cli, "/v1/config", &config, err) < 0 || list_sleepers(s, sleepers, err) < 0)
        return -(int)err->code;
    const json_t *voters =
        json_find_object_by_string(json_at(config, "settings"), "key", "raft.wanted");
    bool resets = !a->keep_voters && json_path_equals(voters, "source", "cluster") &&
                  json_path_equals(voters, "value", "3");
    *ret = json_pack("{s:b, s:O, s:O, s:o, s:b}", "dry_run", a->sign.dry_run, "policies", policies,
                     "wake", sleepers, "restore", wake_tests_list_interrupted(s->cli),
                     "reset_voters", resets);
    const json_t *estimate =
        json_find_object_by_string(json_at(config, "settings"), "key", ENERGY_ESTIMATE_KEY);
    json_put_flag(*ret, "reset_estimate", json_path_equals(estimate, "source", "cluster"));
    return 0;
}

/* Returns the steps that end power saving with one signature. */
static json_t *list_switches(const json_t *changes)
{
    json_t *steps = json_array();
    JSON_EACH_MEMBER (name, mode, json_at(changes, "policies"))
        batch_add(
            steps, "/v1/policies",
            json_pack("{s:s, s:s, s:s}", "type", "policy-switch", "policy", name, "to", "off"));
    _cleanup_json_ json_t *values = json_object();
    if (json_path_is_true(changes, "reset_estimate"))
        json_object_set_new(values, ENERGY_ESTIMATE_KEY, json_null());
    if (json_path_is_true(changes, "reset_voters")) /* the leader adds voters as hosts wake */
        json_object_set_new(values, "raft.wanted", json_null());
    batch_add_values(steps, values);
    return steps;
}

/* Adds the commands that follow, each of which needs the result of the last one. */
static json_t *list_commands(const json_t *changes)
{
    _cleanup_json_ json_t *switches = list_switches(changes);
    json_t *commands = json_array();
    JSON_EACH (step, switches)
        json_array_append(commands, json_at(step, "command"));
    JSON_EACH (host, json_at(changes, "wake"))
        json_array_append_new(commands, json_pack("{s:s, s:O}", "type", "wake", "host", host));
    JSON_EACH (host, json_at(changes, "restore"))
        json_array_append_new(commands,
                              json_pack("{s:s, s:[O]}", "type", "restore", "hosts", host));
    return commands;
}

static bool is_running_for(const json_t *plan, const void *policies)
{
    return list_has_word("ONGOING CANCELLING", ' ', text_of(plan, "state")) &&
           json_object_get(policies, text_of(plan, "policy")) != NULL;
}

static int disable(const struct steps *s, const json_t *changes, struct err *err)
{
    _cleanup_(sign_closep) struct signer *signer = NULL;
    _cleanup_json_ json_t *switches = list_switches(changes);
    if (sign_open(s->cli, &s->sign, &signer, err) < 0)
        return -(int)err->code;
    /* A standby that has already begun cannot be cancelled, and its host must be woken too. */
    if (batch_post(s->cli, signer, switches, err) < 0 ||
        steps_follow_plans(s, is_running_for, json_at(changes, "policies"), err) < 0 ||
        list_sleepers(s, json_at(changes, "wake"), err) < 0 ||
        steps_wake(s, json_at(changes, "wake"), err) < 0)
        return -(int)err->code;
    JSON_EACH (host, json_at(changes, "restore"))
        if (!steps_run(s, cmd_restore, json_pack("[s, s, O]", "restore", "--wait", host)))
            return err_set(err, ERR_UNAVAILABLE, "cannot restore %s", json_string_value(host));
    return 0;
}

static CLI_COMMAND(
    cmd_power_disable, struct disable_args, a, (.name = "power disable", .formats = CLI_JSON),
    "usage: skein power disable [--dry-run] [--keep-voters] [OPTION]...\n\n"
    "Switch the consolidation policies off, wake all hosts without the tag standby=keep, and\n"
    "return to the default number of voters. The BMCs and the results of the wake tests are\n"
    "kept, and the VMs stay where they are. Requires the admin role.\n\n",
    OPTION("--keep-voters", a.keep_voters, "keep the cluster setting raft.wanted"),
    OPTION("--dry-run", a.sign.dry_run, "show the changes without making them"),
    KEY_OPTIONS(a.sign), EXAMPLES("  skein power disable\n"))
{
    _cleanup_json_ json_t *changes = NULL;
    int status = a.sign.dry_run ? sign_check_values(cli, &a.sign) : sign_check(cli, &a.sign);
    struct steps s = {.cli = cli, .sign = a.sign};
    if (status != 0)
        return status;
    if (plan_disabling(&s, &a, &changes, err) < 0)
        return cli_failed(err);
    _cleanup_json_ json_t *commands = list_commands(changes);
    if (json_array_size(commands) == 0)
        return cli_print_result(cli, changes, "Power saving is already off.\n");
    if (a.sign.dry_run)
        return dry_run_report(cli, &a.sign, TAKE_PTR(commands), changes, err) < 0 ? cli_failed(err)
                                                                                  : 0;
    if ((status = command_confirm(cli, &a.sign, commands, "Switch power saving off?")) != 0)
        return status;
    s.sign.yes = true;
    if (disable(&s, changes, err) < 0)
        return cli_failed(err);
    return cli_print_result(cli, changes, "Power saving is off.\n");
}

int cmd_power(int argc, char **argv)
{
    static const struct command commands[] = {
        {"enable", "Test the hosts, and power off spare hosts at night", cmd_power_enable},
        {"status", "Show what keeps each host awake", cmd_power_status},
        {"pause", "Keep all hosts awake until a given time", cmd_power_pause},
        {"resume", "End a pause early", cmd_power_resume},
        {"disable", "Wake all hosts, and keep them awake", cmd_power_disable},
        {"wake-on-lan", "Let hosts without a BMC sleep", cmd_power_wake_on_lan},
    };
    return commands_run("skein power", commands, ARRAY_SIZE(commands),
                        "Examples:\n  skein power enable --dry-run\n", argc, argv);
}
