/* skein report: what was done, why, by whom, how long it took; predicted beside measured. */
#include "agent/ctl/common/declare.h"
#include "agent/ctl/common/dispatch.h"
#include "agent/ctl/plan/plan_view.h"
#include "agent/ctl/report/month_command.h"
#include "agent/ctl/report/report_html.h"
#include "agent/ctl/show/table.h"
#include "agent/ctl/show/text.h"
#include "proto/canon.h"

/* "13 s (14 s)": measured, and predicted where it was. */
static char *both(const char *measured, const char *predicted)
{
    return strcmp(predicted, "-") == 0 || strcmp(predicted, "0 ms") == 0 ||
                   strcmp(predicted, "0 MiB") == 0
               ? xstrdup(measured)
               : xasprintf("%s (%s)", measured, predicted);
}

static char *to_cell(const json_t *move)
{
    return xstrdup(text_to(move, "?"));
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
        return xstrdup(reason);
    struct buf remark = {0};
    if (code != NULL)
        buf_addf(&remark, "%s: ", code);
    buf_adds(&remark, text_of(move, "message"));
    if (reason[0] != '\0')
        buf_addf(&remark, " (planned for: %s)", reason);
    return buf_take(&remark);
}

static const struct table_column columns[] = {
    {"VM", .path = "vm", .absent = "?"},
    {"FROM", .path = "from", .absent = "?"},
    {"TO", .cell = to_cell},
    {"STATE", .path = "state", .unit = CELL_STATE, .absent = "?"},
    {"TOOK", .cell = took_cell, .right = true},
    {"PAUSE", .path = "downtime_ms", .unit = CELL_MS, .other = "predicted.downtime_ms",
     .join = both},
    {"COPIED", .path = "transferred_mib", .unit = CELL_MIB, .other = "predicted.transferred_mib",
     .join = both},
    {"STARTED", .path = "started_at", .wide = true},
    {"ENDED", .path = "ended_at", .wide = true},
    {"EVIDENCE", .path = "evidence", .absent = "", .wide = true},
    {"APPROVED BY", .path = "approvers", .wide = true},
    {"BY HAND", .path = "virsh", .wide = true},
    {"REMARK", .cell = remark_cell, .wrap = true},
};

static void print_head(const json_t *report)
{
    _cleanup_(freep) char *state = text_state_of(report);
    printf("plan %s  %s\n", text_or(report, "id", "?"), state);
    printf("why   %s\n", text_or(report, "why", "-"));
    printf("what  class %s, policy %s, made %s by %s\n", text_or(report, "class", "?"),
           text_or(report, "policy", "none"), text_or(report, "made_at", "?"),
           text_or(report, "author", "?"));
    plan_view_origins(stdout, report, "who   ");
    JSON_EACH (vote, json_object_get(report, "approvals"))
        printf("who   %s by %s (%s) at %s%s%s\n", text_verdict(vote), text_or(vote, "person", "?"),
               text_or(vote, "role", "?"), text_or(vote, "at", "?"),
               text_at(vote, "reason") != NULL ? ": " : "", text_or(vote, "reason", ""));
    printf("when  %s to %s\n\n", text_or(report, "started_at", "not started"),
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
    print_head(report);
    JSON_EACH (move, json_object_get(report, "moves")) {
        table_add(t, move);
        done = text_is_move(move) ? done : "done";
    }
    table_print(t, stdout);
    print_failures(report);
    print_totals(json_object_get(report, "totals"), done);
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
    "-o wide adds the equivalent virsh commands, and -o html prints a self-contained page.\n\n",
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
           "archive finished plans and current sensor readings for the monthly\n"
           "report; skein-report-keep.timer does this every 10 minutes"),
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
