/* skein alarm: list the findings, and acknowledge an alarm for a time. */
#include <strings.h>

#include "agent/ctl/common/declare.h"
#include "agent/ctl/common/dispatch.h"
#include "agent/ctl/common/duration.h"
#include "agent/ctl/inspect/health_view.h"
#include "agent/ctl/inspect/measurements.h"
#include "proto/base/shell.h"
#include "proto/finding.h"
#include "proto/json_write.h"

#define CODE_PREFIX "SKEIN_"
#define CHOICES_NAMED 4

/* Accepts "SKEIN_HOT_CPU", "hot_cpu" and "hot-cpu". */
static bool names_code(const char *word, const char *code)
{
    _cleanup_(freep) char *typed =
        xasprintf("%s%s", starts_with_nocase(word, "skein") ? "" : CODE_PREFIX, word);
    for (char *dash = strchr(typed, '-'); dash != NULL; dash = strchr(dash, '-'))
        *dash = '_';
    return strcasecmp(typed, code) == 0;
}

/* The message of a cooling failure starts with its zone, so users take that for the subject. */
static bool names_subject(const char *word, const json_t *finding)
{
    return json_path_equals(finding, "about", word) ||
           (word[0] != '\0' && json_path_equals(finding, "cooling.zone", word));
}

static bool matches_operands(const struct cli *cli, const json_t *finding)
{
    const char *first = cli->operands[0];
    if (names_code(first, text_of(finding, "code")))
        return cli->n_operands == 1 || names_subject(cli->operands[1], finding);
    /* A subject alone stands for the cause, and not for each of its consequences. */
    return cli->n_operands == 1 && names_subject(first, finding) &&
           !json_path_equals(finding, "cause.about", first);
}

/* Returns the operands that name the finding, quoted for a shell. To be freed. */
static char *make_operands(const json_t *finding)
{
    const char *code = text_of(finding, "code"), *about = text_of(finding, "about");
    if (about[0] == '\0')
        return xstrdup(code);
    return xstrdup(SHELL("%s %s", code, about));
}

static int refuse_unknown_alarm(const json_t *health, struct err *err)
{
    _cleanup_(buf_done) struct buf choices = {0};
    size_t n = 0;
    JSON_EACH (finding, health) {
        if (finding_get_severity(finding) == FINDING_INFO)
            continue;
        _cleanup_(freep) char *operands = make_operands(finding);
        if (++n <= CHOICES_NAMED)
            buf_addf(&choices, "%s%s", n > 1 ? ", " : "", operands);
    }
    if (n == 0)
        return err_set(err, ERR_NOT_FOUND, "there is no current alarm");
    if (n > CHOICES_NAMED)
        buf_addf(&choices, " and %zu more; try: skein alarm list", n - CHOICES_NAMED);
    return err_set(err, ERR_NOT_FOUND, "no alarm matches; the current alarms are: %s",
                   choices.data);
}

/* Returns a new reference to the one finding that the operands name. */
static int find_alarm(const struct cli *cli, const json_t *status, json_t **ret, struct err *err)
{
    _cleanup_json_ json_t *matches = json_object();
    _cleanup_(buf_done) struct buf choices = {0};
    json_t *match = NULL;
    JSON_EACH (finding, json_at(status, "health")) {
        _cleanup_(freep) char *key = finding_make_key(finding);
        if (!matches_operands(cli, finding))
            continue;
        match = finding;
        json_put_flag(matches, key, true);
        if (json_object_size(matches) <= CHOICES_NAMED)
            buf_addf(&choices, "%s%s", choices.len > 0 ? ", " : "", key);
    }
    if (match == NULL)
        return refuse_unknown_alarm(json_at(status, "health"), err);
    if (json_object_size(matches) > 1)
        return err_set(err, ERR_CONFLICT,
                       "%zu alarms match; give a code and a subject, such as: %s",
                       json_object_size(matches), choices.data);
    *ret = json_incref(match);
    return 0;
}

/* The acknowledgement of a cause does not cover the errors among its consequences. */
static void print_open_errors(const json_t *status, const char *acknowledged_key)
{
    JSON_EACH (finding, json_at(status, "health")) {
        _cleanup_(freep) char *cause = finding_make_key(json_at(finding, "cause"));
        bool is_open_error =
            finding_get_severity(finding) == FINDING_ERROR && !finding_is_acknowledged(finding);
        if (!is_open_error || strcmp(cause, acknowledged_key) != 0)
            continue;
        _cleanup_(freep) char *operands = make_operands(finding);
        printf("Still open, because an error needs its own acknowledgement: %s\n", operands);
    }
}

static json_t *make_command(const char *type, const json_t *alarm)
{
    return json_pack("{s:s, s:s, s:s}", "type", type, "code", text_of(alarm, "code"), "about",
                     text_of(alarm, "about"));
}

CLI_PLAIN_COMMAND(
    cmd_alarm_list, (.name = "alarm list", .formats = CLI_JSON),
    "usage: skein alarm list [-o table|json]\n\n"
    "List all findings, the most urgent first, with each subject in parentheses.\n"
    "Consequences are indented below their cause. The list ends with the findings that\n"
    "are expected during routine work, such as a boot.\n",
    EXAMPLES("  skein alarm list\n"
             "  skein alarm list -o json | jq '.health[] | select(.acknowledged | not)'\n"))
{
    _cleanup_json_ json_t *status = NULL;
    if (cli_get(cli, "/v1/status", &status, err) < 0)
        return cli_failed(err);
    if (cli->format == CLI_JSON) {
        static const char *const keys[] = {"health", "expected", "stale"};
        _cleanup_json_ json_t *lists = json_object();
        JSON_COPY_MEMBERS(lists, status, keys);
        cli_print_json(lists);
        return 0;
    }
    fputs("health ", stdout);
    health_print_verdict(stdout, status);
    putchar('\n');
    health_print_all(stdout, status);
    return 0;
}

struct acknowledge_args {
    struct sign_args sign;
    const char *time;
};

CLI_COMMAND(
    cmd_alarm_acknowledge, struct acknowledge_args, a,
    (.name = "alarm acknowledge", .formats = CLI_JSON, .min = 1, .max = 2),
    "usage: skein alarm acknowledge [--for TIME] [--comment TEXT] (CODE [SUBJECT] | SUBJECT)\n\n"
    "Acknowledge one alarm and the warnings that it causes. The alarm stays visible, but moves to\n"
    "the end of the list. It returns, with a notification, if it gets worse or outlasts TIME.\n"
    "An acknowledgement changes no decision of Skein. Requires the operator or admin role.\n\n",
    OPTION("--for TIME", a.time, "the duration, such as 2h or 7d (default: 1d; at most 30d)"),
    OPTION("--comment TEXT", a.sign.reason, "show this text with the alarm; the same as --reason"),
    SIGNED_BY(a.sign),
    EXAMPLES("  skein alarm acknowledge PART_FAILED hv3 --for 3d --comment \"fan ordered\"\n"
             "  skein alarm acknowledge hv3\n"))
{
    _cleanup_json_ json_t *status = NULL, *alarm = NULL, *answer = NULL;
    const char *time = a.time != NULL ? a.time : "1d";
    int64_t seconds = 0;
    if (duration_parse("--for", time, FINDING_ACKNOWLEDGED_MAX_S, &seconds, err) < 0)
        return cli_usage(cli, "%s", err->msg);
    if (cli_call(cli, "/v1/status", NULL, &status, err) < 0 ||
        find_alarm(cli, status, &alarm, err) < 0)
        return cli_failed(err);
    json_t *command = make_command("alarm-acknowledge", alarm);
    json_put_integer(command, "seconds", seconds);
    json_put_integer(command, "extent", json_integer_at_path(alarm, "extent"));
    if (sign_command(cli, &a.sign, command, "/v1/alarms", &answer, err) < 0)
        return cli_failed(err);
    _cleanup_(freep) char *key = finding_make_key(alarm);
    cli_print_result(cli, answer, "Acknowledged until %s: %s\n",
                     LOCAL_TIME_TEXT(time_at(answer, "until")), key);
    if (cli->format != CLI_JSON)
        print_open_errors(status, key);
    return 0;
}

CLI_COMMAND(cmd_alarm_unacknowledge, struct sign_args, sign,
            (.name = "alarm unacknowledge", .formats = CLI_JSON, .min = 1, .max = 2),
            "usage: skein alarm unacknowledge (CODE [SUBJECT] | SUBJECT)\n\n"
            "End the acknowledgement of an alarm early.\n\n",
            SIGNED_BY(sign), EXAMPLES("  skein alarm unacknowledge PART_FAILED hv3\n"))
{
    _cleanup_json_ json_t *status = NULL, *alarm = NULL, *answer = NULL;
    if (cli_call(cli, "/v1/status", NULL, &status, err) < 0 ||
        find_alarm(cli, status, &alarm, err) < 0)
        return cli_failed(err);
    json_t *command = make_command("alarm-unacknowledge", alarm);
    if (sign_command(cli, &sign, command, "/v1/alarms", &answer, err) < 0)
        return cli_failed(err);
    _cleanup_(freep) char *key = finding_make_key(alarm);
    return cli_print_result(cli, answer, "No longer acknowledged: %s\n", key);
}
