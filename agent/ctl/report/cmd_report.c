/* skein report: what was done, why, by whom, how long it took; predicted beside measured. */
#include <unistd.h>

#include "agent/ctl/common/cert_args.h"
#include "agent/ctl/common/declare.h"
#include "agent/ctl/common/dispatch.h"
#include "agent/ctl/common/run.h"
#include "agent/ctl/plan/plan_view.h"
#include "agent/ctl/report/month_gather.h"
#include "agent/ctl/report/month_show.h"
#include "agent/ctl/report/report_html.h"
#include "agent/ctl/show/rounding.h"
#include "agent/ctl/show/table.h"
#include "agent/ctl/show/text.h"
#include "proto/canon.h"

#define MONTH_KEPT "/var/lib/skein-report"
#define MONTH_RECORDED "/var/lib/skein/recorded"

struct month_args {
    bool given, keep;
    const char *month, *rows, *mail, *kept;
    const char *recorded[CLI_MANY_MAX + 1];
};

/* "13 s (14 s)": measured, and predicted where it was. */
static char *both(const char *measured, const char *predicted)
{
    return strcmp(predicted, "-") == 0 || strcmp(predicted, "0 ms") == 0 ||
                   strcmp(predicted, "0 MiB") == 0
               ? xstrdup(measured)
               : xasprintf("%s (%s)", measured, predicted);
}

static char *took_cell(const json_t *move)
{
    char took[TEXT_SIZE], span[TEXT_SPAN_SIZE];
    return both(
        text_ms(number_at(move, "duration_ms"), took),
        text_span(number_at(move, "predicted.duration_ms"), number_at(move, "deadline_s"), span));
}

static char *remark_cell(const json_t *move)
{
    const char *code = plan_failure_code(move), *reason = text_of(move, "reason");
    if (text_at(move, "code") == NULL)
        return plan_describe_transfer(reason, move);
    _cleanup_(buf_done) struct buf remark = {0};
    if (code != NULL)
        buf_addf(&remark, "%s: ", code);
    buf_adds(&remark, text_of(move, "message"));
    if (reason[0] != '\0')
        buf_addf(&remark, " (planned for: %s)", reason);
    return plan_describe_transfer(or_empty(remark.data), move);
}

static const struct table_column columns[] = {
    {"VM", .path = "vm", .absent = "?"},
    {"FROM", .path = "from", .absent = "?"},
    {"TO", .cell = text_to_cell},
    {"STATE", .path = "state", .unit = CELL_STATE, .absent = "?"},
    {"TOOK", .cell = took_cell, .right = true},
    {"PAUSE", .path = "downtime_ms", .unit = CELL_MS, .other = "predicted.downtime_ms",
     .join = both},
    {"COPIED", .path = "transferred_mib", .unit = CELL_MIB, .other = "predicted.transferred_mib",
     .join = both},
    {"NOT SENT", .path = "saved_mib", .unit = CELL_MIB, .optional = true},
    {"STARTED", .path = "started_at", .wide = true},
    {"ENDED", .path = "ended_at", .wide = true},
    {"EVIDENCE", .path = "evidence", .absent = "", .wide = true},
    {"APPROVED BY", .path = "approvers", .wide = true},
    {"BY HAND", .path = "virsh", .wide = true},
    {"REMARK", .cell = remark_cell, .wrap = true, .optional = true},
};

static void print_head(const json_t *report, bool wide)
{
    _cleanup_(freep) char *state = text_state_of(report);
    printf("plan %s  %s\n", text_or(report, "id", "?"), state);
    rounding_print(stdout, wide, "why   %s\n", text_or(report, "why", "-"));
    rounding_print(stdout, wide, "what  class %s, policy %s, made %s by %s\n",
                   text_or(report, "class", "?"), text_or(report, "policy", "none"),
                   text_or(report, "made_at", "?"), text_or(report, "author", "?"));
    plan_view_origins(stdout, report, "who   ");
    JSON_EACH (vote, json_object_get(report, "approvals"))
        rounding_print(stdout, wide, "who   %s by %s (%s) at %s%s%s\n", text_verdict(vote),
                       text_or(vote, "person", "?"), text_or(vote, "role", "?"),
                       text_or(vote, "at", "?"), text_at(vote, "reason") != NULL ? ": " : "",
                       text_or(vote, "reason", ""));
    rounding_print(stdout, wide, "when  %s to %s\n\n", text_or(report, "started_at", "not started"),
                   text_or(report, "ended_at", "not ended"));
}

static void print_totals(const json_t *totals, const char *done)
{
    static const char *const others[][2] = {{"failed", "failed"},
                                            {"skipped", "skipped"},
                                            {"cancelled", "cancelled"},
                                            {"unknown", "with an unknown result"},
                                            {"needs_operator", "waiting for an operator"}};
    printf("\n%lld of %lld %s", (long long)MAX(number_at(totals, "succeeded"), 0),
           (long long)MAX(number_at(totals, "actions"), 0), done);
    for (size_t i = 0; i < ARRAY_SIZE(others); i++)
        if (number_at(totals, others[i][0]) > 0)
            printf(", %lld %s", (long long)number_at(totals, others[i][0]), others[i][1]);
    _cleanup_(freep) char *took = both(MS_TEXT(number_at(totals, "duration_ms")),
                                       MS_TEXT(number_at(totals, "predicted.duration_ms")));
    _cleanup_(freep) char *pause = both(MS_TEXT(number_at(totals, "downtime_max_ms")),
                                        MS_TEXT(number_at(totals, "predicted.downtime_max_ms")));
    _cleanup_(freep) char *copied = both(MIB_TEXT(number_at(totals, "transferred_mib")),
                                         MIB_TEXT(number_at(totals, "predicted.transferred_mib")));
    printf("; took %s, longest downtime %s, copied %s\n", took, pause, copied);
}

/* Under the table: what usually is behind each failure, and what to do; and what else was said. */
static void print_failures(const json_t *report)
{
    JSON_EACH (move, json_object_get(report, "moves")) {
        if (text_at(move, "failure.kind") == NULL) {
            if (text_or(move, "message", "")[0] != '\0') /* as a file that is left */
                printf("\n%s: %s\n", text_or(move, "vm", "?"), text_at(move, "message"));
            continue;
        }
        printf("\n%s: %s: %s\n", text_or(move, "vm", "?"), text_at(move, "failure.kind"),
               text_or(move, "failure.cause", "?"));
        if (text_at(move, "evidence") != NULL)
            printf("  evidence: %s\n", text_at(move, "evidence"));
        printf("  try: %s\n", text_or(move, "failure.remedy", "?"));
    }
}

static void print_report(const struct cli *cli, const json_t *report)
{
    const char *done = "moved";
    struct table *t = table_new(columns, ARRAY_SIZE(columns), cli->format == CLI_WIDE);
    print_head(report, cli->format == CLI_WIDE);
    JSON_EACH (move, json_object_get(report, "moves")) {
        table_add_row(t, move);
        done = text_is_move(move) ? done : "done";
    }
    table_print(t, stdout);
    if (json_find_object_by_string(json_at(report, "moves"), "copy_storage", "all") != NULL)
        puts("COPIED is the data after compression; NOT SENT is what a kept copy already had.");
    print_failures(report);
    print_totals(json_object_get(report, "totals"), done);
}

/* ---- --month and --keep ---- */

/* The local directories apply only if the command connects to this host's agent. */
static bool asks_own_agent(const struct cli *cli)
{
    return cli->url == NULL && strcmp(cli->socket, CLI_SOCKET) == 0;
}

static int keep(const struct cli *cli, const struct month_args *a)
{
    struct err err = {0};
    if (a->given || cli->n_operands > 0 || a->recorded[0] != NULL || cli->format != CLI_TABLE)
        return cli_usage(cli, "--keep only saves report data, so the only other option that it "
                              "accepts is --kept DIR");
    if (a->kept == NULL && !asks_own_agent(cli))
        return cli_usage(cli, "with --socket or --url, --keep requires a directory for the report "
                              "data: add --kept DIR");
    const char *folder = a->kept != NULL ? a->kept : MONTH_KEPT;
    return month_keep(cli, folder, args_now(), &err) < 0 ? cli_failed(&err) : 0;
}

static int mail(const struct month *month, const json_t *doc, const char *to, struct err *err)
{
    _cleanup_(freep) char *message = NULL;
    size_t len;
    FILE *f = open_memstream(&message, &len);
    REQUIRE(f != NULL);
    month_mail(f, month, doc, to);
    REQUIRE(fclose(f) == 0);
    if (run_program((const char *const[]){"sendmail", "-oi", "-t", NULL}, message, NULL, err) < 0)
        return err_wrap(err, "cannot send the report (sendmail must be in PATH)");
    return 0;
}

static int check_folder(const char *option, const char *path, struct err *err)
{
    return path == NULL || access(path, R_OK | X_OK) == 0
               ? 0
               : err_set(err, ERR_NOT_FOUND, "%s %s: %m", option, path);
}

static int gather(const struct cli *cli, const struct month_args *a, const struct month *month,
                  json_t **ret, struct err *err)
{
    static const char *const recorded[] = {MONTH_RECORDED, NULL};
    struct month_folders folders = {a->kept, a->recorded, a->kept == NULL, a->recorded[0] == NULL};
    if (check_folder("--kept", a->kept, err) < 0)
        return -(int)err->code;
    for (size_t i = 0; a->recorded[i] != NULL; i++)
        if (check_folder("--recorded", a->recorded[i], err) < 0)
            return -(int)err->code;
    if (a->kept == NULL && asks_own_agent(cli))
        folders.kept = MONTH_KEPT;
    if (a->recorded[0] == NULL && asks_own_agent(cli) && access(MONTH_RECORDED, R_OK) == 0)
        folders.recorded = recorded; /* root's alone */
    return month_gather(cli, month, &folders, args_now(), ret, err);
}

static int show(const struct cli *cli, const struct month_args *a, const struct month *month)
{
    _cleanup_json_ json_t *doc = NULL;
    struct err err = {0};
    if (gather(cli, a, month, &doc, &err) < 0)
        return cli_failed(&err);
    if (cli_print_or_tidy(cli, &doc))
        return 0;
    if (a->mail != NULL)
        return mail(month, doc, a->mail, &err) < 0 ? cli_failed(&err) : 0;
    if (cli->format == CLI_HTML)
        month_page(stdout, month, doc);
    else if (cli->format != CLI_CSV)
        month_text(stdout, doc);
    else if (a->rows != NULL && strcmp(a->rows, "days") == 0)
        month_csv_days(stdout, doc);
    else
        month_csv_moves(stdout, doc);
    return 0;
}

/* The exit status; CLI_GO where a plan's report is wanted instead. */
static int month_command(const struct cli *cli, const struct month_args *a)
{
    struct month month;
    if (!a->given && (a->rows != NULL || a->mail != NULL || cli->format == CLI_CSV))
        return cli_usage(cli, "--rows, --mail and -o csv require --month");
    if (a->keep)
        return keep(cli, a);
    if (!a->given)
        return a->kept != NULL || a->recorded[0] != NULL
                   ? cli_usage(cli, "--kept and --recorded require --month")
                   : CLI_GO;
    if (a->month != NULL && cli->n_operands > 0)
        return cli_usage(cli, "specify either a plan or a month, not both");
    const char *word = a->month != NULL ? a->month : cli->n_operands ? cli->operands[0] : "this";
    if (!month_read(word, args_now(), &month))
        return cli_usage(cli,
                         "--month: \"%.32s\" is not a month; use the form 2026-11, or the word "
                         "\"last\" or \"this\"",
                         word);
    if (a->rows != NULL &&
        (cli->format != CLI_CSV || (strcmp(a->rows, "moves") != 0 && strcmp(a->rows, "days") != 0)))
        return cli_usage(cli, "--rows must be \"moves\" or \"days\", and requires -o csv");
    if (a->mail != NULL && cli->format != CLI_TABLE)
        return cli_usage(
            cli, "--mail cannot be used with -o, because the email always contains HTML and CSV");
    if (a->mail != NULL && !month_mail_may_go_to(a->mail))
        return cli_usage(cli, "--mail requires comma-separated addresses such as ops@example.org");
    return show(cli, a, &month);
}

CLI_COMMAND(
    cmd_report, struct month_args, month,
    (.name = "report", .formats = CLI_JSON | CLI_WIDE | CLI_HTML | CLI_CSV, .max = 1, .column = 21),
    "usage: skein report [-o table|wide|json|html] [PLAN]\n"
    "       skein report --month [MONTH] [-o table|json|html|csv] [--rows WHAT]\n"
    "                    [--mail ADDRESS] [--kept DIR] [--recorded DIR]...\n"
    "       skein report --keep [--kept DIR]\n\n"
    "Report on a plan: its migrations, their reasons, the approvers and the measured times.\n"
    "Without PLAN, report on the most recently started plan. Predicted values are in parentheses.\n"
    "Each failure is shown with its usual cause and a remedy.\n\n"
    "-o wide adds the equivalent virsh commands, and -o html prints a self-contained page.\n"
    "skein-report.timer mails the monthly report, and skein-report-keep.timer runs --keep.\n\n",
    OPTION_MAYBE("--month [MONTH]", month.given, month.month,
                 "report on a month in UTC: 2026-11, last or this (the default). The\n"
                 "report covers migrations by reason, failures, prediction accuracy,\n"
                 "energy saved and daily temperatures"),
    OPTION("--rows WHAT", month.rows,
           "with -o csv, print one row per migration (moves, the default) or per\n"
           "host and day (days)"),
    OPTION("--mail ADDRESS", month.mail,
           "send the HTML and CSV reports with sendmail to these comma-separated\n"
           "addresses"),
    OPTION("--keep", month.keep,
           "copy finished plans and current sensor readings to a directory; only\n"
           "needed for reports on months that are more than 400 days ago"),
    OPTION("--kept DIR", month.kept, "the archive directory (default: " MONTH_KEPT ")"),
    OPTION("--recorded DIR", month.recorded,
           "also use the sensor readings in these recorded cluster snapshots\n"
           "(default: " MONTH_RECORDED ")"),
    HELP_TEXT("\n"
              "The default directories apply only to the local agent. With --socket or --url, "
              "specify them.\n"),
    EXAMPLES("  skein report\n"
             "  skein report 3f2a9c -o json | jq .totals\n"
             "  skein report 3f2a9c -o html > report.html\n"
             "  skein report --month 2026-11 -o html > november.html\n"
             "  skein report --month last -o csv --rows days > days.csv\n"
             "  skein report --month last --mail ops@example.org\n"))
{
    _cleanup_json_ json_t *report = NULL;
    int rc = month_command(cli, &month);
    if (rc != CLI_GO)
        return rc;
    const char *plan = cli->n_operands > 0 ? cli->operands[0] : NULL;
    if (plan != NULL && (rc = cli_plan_id(cli, plan)) != 0)
        return rc;
    _cleanup_(freep) char *path =
        plan != NULL ? xasprintf("/v1/plans/%s/report", plan) : xstrdup("/v1/report");
    if (cli_get(cli, path, &report, err) < 0)
        return cli_failed(err);
    if (cli->format == CLI_JSON)
        cli_print_json(report);
    else if (cli->format == CLI_HTML)
        report_html(stdout, report);
    else
        print_report(cli, report);
    return 0;
}
