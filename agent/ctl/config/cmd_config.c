/* skein config: cluster-wide settings. The agents know the keys and check the values. */
#include <unistd.h>

#include "agent/ctl/common/command_check.h"
#include "agent/ctl/common/declare.h"
#include "agent/ctl/common/dispatch.h"
#include "agent/ctl/common/setting_values.h"
#include "agent/ctl/common/storage_needs.h"
#include "agent/ctl/common/wait_loop.h"
#include "agent/ctl/config/cmd_config_file.h"
#include "agent/ctl/show/table.h"
#include "proto/base/tidy.h"
#include "proto/canon.h"
#include "tls/pki/file.h"

#define OPERANDS_MAX 64
#define VALUE_MAX 4096 /* bytes on standard input */
#define CATCH_UP_MS 5000
#define RECEIVER_KEY "notices.to"

/* ---- show and get ---- */

static char *value_cell(const json_t *setting)
{
    const char *value = text_of(setting, "value");
    return xstrdup(value[0] != '\0' ? value : "-");
}

static const struct table_column columns[] = {
    {"KEY", .path = "key", .absent = "?"},
    {"VALUE", .cell = value_cell, .wrap = true},
    {"SOURCE", .path = "source", .absent = "?"},
    {"SINCE", .path = "since"},
    {"BY", .path = "person"},
};

static void print_settings(const json_t *doc)
{
    table_print_all(stdout, columns, ARRAY_SIZE(columns), json_at(doc, "settings"), false);
    JSON_EACH_AT (i, one, json_object_get(doc, "differences"))
        printf("%swarning: %s is \"%s\" on %s, but \"%s\" on the leader %s\n", i == 0 ? "\n" : "",
               text_or(one, "key", "?"), text_or(one, "value", "?"), text_or(one, "host", "?"),
               text_or(one, "expected", "?"), text_or(doc, "host", "?"));
}

static int read_settings(const struct cli *cli, json_t **ret, struct err *err)
{
    int rc = cli_get(cli, "/v1/config", ret, err);
    if (rc == 0 && json_is_true(json_object_get(*ret, "partial")))
        fprintf(stderr, "warning: the leader is unreachable; these are the settings of %s\n",
                text_or(*ret, "host", "?"));
    return rc;
}

static CLI_PLAIN_COMMAND(
    cmd_config_show, (.name = "config show", .formats = CLI_JSON),
    "usage: skein config show [-o table|json] [--socket PATH]\n\n"
    "List the cluster-wide settings, and the hosts on which a setting differs. The source of a\n"
    "value is the cluster, the leader's agent.conf, or the default. Secrets are hidden.\n",
    EXAMPLES("  skein config show\n"
             "  skein config show -o json | jq '.settings[] | select(.source == \"cluster\")'\n"))
{
    _cleanup_json_ json_t *doc = NULL;
    if (read_settings(cli, &doc, err) < 0)
        return cli_failed(err);
    if (cli->format == CLI_JSON)
        cli_print_json(doc);
    else
        print_settings(doc);
    return 0;
}

/* Is key the setting itself, or one of its receivers? */
static bool belongs_to(const char *key, const char *setting)
{
    size_t n = strlen(setting);
    return strncmp(key, setting, n) == 0 &&
           (key[n] == '\0' || (strchr(setting, '.') != NULL && strchr(".[", key[n]) != NULL));
}

static int unknown_key(const json_t *settings, const char *key, struct err *err)
{
    _cleanup_(freep) const char **names = xcalloc(json_array_size(settings) + 1, sizeof *names);
    JSON_EACH_AT (i, setting, settings)
        names[i] = text_or(setting, "key", "");
    const char *near = nearest_word(key, names);
    if (near != NULL)
        return err_set(err, ERR_NOT_FOUND, "there is no setting \"%s\"; did you mean %s?", key,
                       near);
    return err_set(err, ERR_NOT_FOUND,
                   "there is no setting \"%s\"; for a list, run: skein config show", key);
}

static CLI_PLAIN_COMMAND(
    cmd_config_get, (.name = "config get", .formats = CLI_JSON, .min = 1, .max = 1),
    "usage: skein config get [-o table|json] [--socket PATH] KEY\n\n"
    "Print the value of a cluster-wide setting. Secrets are hidden. For notices.to and\n"
    "report.export, print one line for each receiver.\n",
    EXAMPLES("  skein config get limits.total\n"
             "  skein config get notices.to\n"))
{
    _cleanup_json_ json_t *doc = NULL, *found = json_pack("{s:[]}", "settings");
    json_t *list = json_object_get(found, "settings");
    if (read_settings(cli, &doc, err) < 0)
        return cli_failed(err);
    JSON_EACH (one, json_object_get(doc, "settings")) {
        if (belongs_to(text_or(one, "key", ""), cli->operands[0]))
            json_array_append(list, one);
    }
    if (json_array_size(list) == 0) {
        unknown_key(json_object_get(doc, "settings"), cli->operands[0], err);
        return cli_failed(err);
    }
    if (cli->format == CLI_JSON)
        cli_print_json(found);
    for (size_t i = 0; cli->format != CLI_JSON && i < json_array_size(list); i++)
        puts(text_or(json_array_get(list, i), "value", ""));
    return 0;
}

/* ---- test notifications ---- */

/* Prints the results. Returns the number of failed deliveries. */
static size_t report_test(const struct cli *cli, const json_t *answer)
{
    size_t failed = 0;
    JSON_EACH (one, json_object_get(answer, "receivers")) {
        bool delivered = json_is_true(json_object_get(one, "delivered"));
        _cleanup_(freep) char *line =
            xasprintf("%s (%s): %s %s a test notification%s%s", text_or(one, "receiver", "?"),
                      text_or(one, "kind", "?"), text_or(answer, "host", "?"),
                      delivered ? "delivered" : "cannot deliver", delivered ? "" : ": ",
                      text_or(one, "error", ""));
        text_tidy(line);
        failed += !delivered;
        if (!delivered || cli->format != CLI_JSON)
            fprintf(delivered ? stdout : stderr, "%s\n", line);
    }
    return failed;
}

/* Waits until the agent has the settings that the leader has. */
static int test_all(const struct cli *cli, const struct sign_args *sign, json_t **ret,
                    struct err *err)
{
    _cleanup_(sign_closep) struct signer *signer = NULL;
    _cleanup_json_ json_t *doc = NULL;
    _cleanup_(freep) char *envelope = NULL;
    int rc;
    if ((rc = sign_open(cli, sign, &signer, err)) < 0 || (rc = read_settings(cli, &doc, err)) < 0)
        return rc;
    rc = sign_seal(
        signer,
        json_pack("{s:s, s:s}", "type", "config-test", "version", text_or(doc, "version", "0")),
        &envelope, err);
    const struct wait_loop loop = {.outage = CATCH_UP_MS, .retried = WAIT_CODE(ERR_STALE)};
    return rc < 0 ? rc : wait_call(loop, cli, "/v1/config/test", envelope, ret, err);
}

static CLI_COMMAND(
    cmd_config_test, struct sign_args, sign, (.name = "config test", .formats = CLI_JSON),
    "usage: skein config test [OPTION]...\n\n"
    "Send a test notification to every receiver, from the agent that this command connects to.\n"
    "Requires the operator or admin role.\n\n",
    SIGNED_BY(sign), EXAMPLES("  skein config test\n"))
{
    _cleanup_json_ json_t *answer = NULL;
    if (test_all(cli, &sign, &answer, err) < 0)
        return cli_failed(err);
    if (json_array_size(json_object_get(answer, "receivers")) == 0) {
        err_set(
            err, ERR_NOT_FOUND,
            "no receiver is configured; to add one, run: skein config set notices.to slack:URL");
        return cli_failed(err);
    }
    if (cli->format == CLI_JSON)
        cli_print_json(answer);
    return report_test(cli, answer) > 0;
}

/* ---- set and unset ---- */

static bool sets_receiver(json_t *values)
{
    JSON_EACH_MEMBER (key, value, values)
        if (json_is_string(value) && belongs_to(key, RECEIVER_KEY))
            return true;
    return false;
}

static void print_change(const char *key, const json_t *was, const json_t *is)
{
    const char *value = text_or(is, "value", ""), *source = text_or(is, "source", "");
    bool was_set = strcmp(text_or(was, "source", ""), "cluster") == 0;
    if (strcmp(source, "cluster") == 0)
        printf("%s is now %s on all hosts", key, value[0] != '\0' ? value : "empty");
    else if (!was_set)
        printf("%s was not set in the cluster", key);
    else if (value[0] == '\0')
        printf("%s is removed", key);
    else
        printf("%s is now %s (%s)", key, value, source);
    if (strcmp(source, "cluster") == 0 && text_or(was, "value", "")[0] != '\0')
        printf("; it was %s (%s)", text_or(was, "value", ""), text_or(was, "source", "?"));
    putchar('\n');
}

static int report_unchanged(const struct cli *cli, const struct signer *signer,
                            const json_t *command)
{
    _cleanup_json_ json_t *answer = command_unchanged_response(signer, command);
    _cleanup_(buf_done) struct buf text = {0};
    JSON_EACH_MEMBER (key, value, json_at(command, "values"))
        buf_addf(&text, "%s %sis unchanged\n", key,
                 json_is_null(value) ? "was not set in the cluster, and " : "");
    return cli_print_result(cli, answer, "%s", or_empty(text.data));
}

static int change(const struct cli *cli, const struct sign_args *sign, json_t *values, bool test,
                  struct err *err)
{
    _cleanup_(sign_closep) struct signer *signer = NULL;
    _cleanup_json_ json_t *before = NULL, *after = NULL, *tested = NULL, *answer = NULL;
    _cleanup_(freep) char *envelope = NULL;
    int rc;
    if ((rc = sign_open(cli, sign, &signer, err)) < 0 ||
        (rc = cli_get(cli, "/v1/config", &before, err)) < 0)
        return rc;
    _cleanup_json_ json_t *command =
        json_pack("{s:s, s:O}", "type", "config-set", "values", values);
    if ((rc = command_preview(cli, signer, command, err)) < 0)
        return rc;
    if (rc == 0)
        return report_unchanged(cli, signer, command);
    if ((rc = sign_seal(signer, json_incref(command), &envelope, err)) < 0)
        return rc;
    if (test && sets_receiver(values) &&
        (rc = cli_call(cli, "/v1/config/test", envelope, &tested, err)) < 0)
        return rc;
    if (report_test(cli, tested) > 0)
        return err_set(err, ERR_UNAVAILABLE,
                       "nothing was changed, because the test notification failed; correct the "
                       "receiver, or store it anyway with --no-test");
    if ((rc = sign_post_signed_command(cli, "/v1/config", envelope, &answer, err)) < 0)
        return rc;
    if (cli->format == CLI_JSON) {
        json_object_set(answer, "receivers", json_object_get(tested, "receivers"));
        cli_print_json(answer);
    } else if (cli_get(cli, "/v1/config", &after, err) == 0) {
        JSON_EACH_MEMBER (key, value, values)
            print_change(key, json_find_object_by_string(json_at(before, "settings"), "key", key),
                         json_find_object_by_string(json_at(after, "settings"), "key", key));
    }
    storage_warn_if_copies_are_allowed(values);
    return 0;
}

/* Adds a setting to `values`. The value "-" is read from standard input, except in a dry run. */
static int put_value(json_t *values, const char *key, const char *text, bool dry_run,
                     struct err *err)
{
    _cleanup_(freep) char *input = NULL;
    if (strcmp(text, "-") == 0 && !dry_run) {
        if (isatty(STDIN_FILENO))
            fprintf(stderr, "Enter the value of %s, then press Enter and Ctrl-D:\n", key);
        if (file_read_text("-", VALUE_MAX, &input, NULL, err) < 0)
            return -(int)err->code;
    }
    _cleanup_(freep) char *name = text_trim(xstrdup(key));
    _cleanup_(freep) char *value = text_trim(xstrdup(input != NULL ? input : text));
    if (input != NULL && value[0] == '\0')
        return err_set(err, ERR_INVALID, "standard input contains no value for %s", name);
    if (json_object_get(values, name) != NULL)
        return err_set(err, ERR_INVALID, "%s is given twice", name);
    if (setting_normalise(name, &value, err) < 0)
        return -(int)err->code;
    if (json_object_set_new(values, name, json_string(value)) < 0)
        return err_set(err, ERR_INVALID, "a key or a value is not valid UTF-8");
    return 0;
}

/* Each setting is "KEY VALUE" or "KEY=VALUE". */
static int read_values(const struct cli *cli, bool dry_run, json_t *values, struct err *err)
{
    for (int i = 0; i < cli->n_operands; i++) {
        const char *word = cli->operands[i], *equals = strchr(word, '=');
        _cleanup_(freep) char *key = xasprintf("%.*s", (int)strcspn(word, "="), word);
        if (equals == NULL && i + 2 < cli->n_operands && strcmp(cli->operands[i + 1], "=") == 0)
            i++;
        if (strpbrk(key, ":/") != NULL)
            return err_set(err, ERR_INVALID,
                           "a value has no key; for a further receiver, use the key "
                           "notices.to.NAME");
        if (equals == NULL && ++i == cli->n_operands)
            return err_set(err, ERR_INVALID, "the last key has no value; expected KEY VALUE");
        if (put_value(values, key, equals != NULL ? equals + 1 : cli->operands[i], dry_run, err) <
            0)
            return -(int)err->code;
    }
    return 0;
}

/* Only the agent's shell knows the keys and their ranges. A dry run has not read the value "-". */
static int check_values(const struct cli *cli, json_t *values, struct err *err)
{
    _cleanup_json_ json_t *known = json_object(), *settings = NULL, *compared = NULL;
    JSON_EACH_MEMBER (key, value, values)
        if (!text_is(json_string_value(value), "-"))
            json_object_set(known, key, value);
    if (cli_call(cli, "/v1/config", NULL, &settings, err) < 0)
        return -(int)err->code;
    storage_warn_if_copies_are_allowed(values);
    return setting_compare(cli, settings, known, &compared, err);
}

struct set_args {
    struct sign_args sign;
    bool no_test;
};

static CLI_COMMAND(
    cmd_config_set, struct set_args, a,
    (.name = "config set", .formats = CLI_JSON, .min = 1, .max = OPERANDS_MAX),
    "usage: skein config set [OPTION]... KEY VALUE [KEY VALUE]...\n\n"
    "Change settings on all current and future hosts, without a restart. A cluster setting\n"
    "overrides agent.conf, but receivers are used in addition to those in agent.conf.\n"
    "skein config show lists the keys. The value - is read from standard input, which keeps a\n"
    "secret out of the shell history. Requires the admin role.\n\n"
    "The key notices.to holds one receiver, and each key notices.to.NAME holds another:\n"
    "slack:URL, teams:URL, mattermost:URL, ntfy:URL, mail:ADDRESS, or a URL that accepts JSON.\n"
    "A receiver is stored only if it accepts a test notification.\n\n",
    OPTION("--no-test", a.no_test, "store a receiver without sending a test notification"),
    SIGNED_BY(a.sign),
    EXAMPLES("  skein config set notices.to slack:https://hooks.slack.com/services/T0/B0/XXXX\n"
             "  skein config set notices.to.oncall - <webhook.txt\n"
             "  skein config set limits.total 10 plans.lifetime_s 4h\n"))
{
    _cleanup_json_ json_t *values = json_object();
    if (read_values(cli, a.sign.dry_run, values, err) < 0)
        return cli_usage(cli, "%s", err->msg);
    if (a.sign.dry_run && check_values(cli, values, err) < 0)
        return cli_failed(err);
    return change(cli, &a.sign, values, !a.no_test, err) < 0 ? cli_failed(err) : 0;
}

static CLI_COMMAND(
    cmd_config_unset, struct sign_args, sign,
    (.name = "config unset", .formats = CLI_JSON, .min = 1, .max = OPERANDS_MAX),
    "usage: skein config unset [OPTION]... KEY...\n\n"
    "Remove cluster settings. Each host then uses the value in its agent.conf, or the default.\n"
    "Requires the admin role.\n\n",
    SIGNED_BY(sign), EXAMPLES("  skein config unset notices.to.oncall\n"))
{
    _cleanup_json_ json_t *values = json_object();
    for (int i = 0; i < cli->n_operands; i++)
        if (json_object_set_new(values, cli->operands[i], json_null()) < 0)
            return cli_usage(cli, "a key is not valid UTF-8");
    return change(cli, &sign, values, false, err) < 0 ? cli_failed(err) : 0;
}

int cmd_config(int argc, char **argv)
{
    static const struct command commands[] = {
        {"show", "List the settings and their sources", cmd_config_show},
        {"get", "Print the value of one setting", cmd_config_get},
        {"set", "Change settings on all hosts, or add a receiver", cmd_config_set},
        {"unset", "Remove cluster settings", cmd_config_unset},
        {"test", "Send a test notification to every receiver", cmd_config_test},
        {"export", "Write the settings, tags, rules and policies to a file", cmd_config_export},
        {"diff", "Compare the cluster with such a file", cmd_config_diff},
        {"apply", "Make the cluster match such a file", cmd_config_apply},
    };
    return commands_run("skein config", commands, ARRAY_SIZE(commands), NULL, argc, argv);
}
