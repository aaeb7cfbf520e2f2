/* skein report: what was done, why, by whom, how long it took; predicted beside measured. */
#include "agent/ctl/common/cli.h"
#include "agent/ctl/common/dispatch.h"
#include "agent/ctl/plan/plan_view.h"
#include "agent/ctl/report/month_command.h"
#include "agent/ctl/report/report_html.h"
#include "agent/ctl/show/table.h"
#include "agent/ctl/show/text.h"
#include "proto/canon.h"

static const char help[] =
    "usage: skein report [-o table|wide|json|html] [PLAN]\n"
    "       skein report --month [MONTH] [-o table|json|html|csv] [--rows WHAT]\n"
    "                    [--mail ADDRESS] [--kept DIR] [--recorded DIR]...\n"
    "       skein report --keep [--kept DIR]\n\n"
    "Report on a plan: its migrations, their reasons, the approvers and the measured times.\n"
    "Without PLAN, report on the most recently started plan. Predicted values are in parentheses.\n"
    "Each failure is shown with its usual cause and a remedy.\n\n"
    "-o wide adds the equivalent virsh commands, and -o html prints a self-contained page.\n\n"
    "  --month [MONTH]    report on a month in UTC: 2026-11, last or this (the default). The\n"
    "                     report covers migrations by reason, failures, prediction accuracy,\n"
    "                     energy saved and daily temperatures\n"
    "  --rows WHAT        with -o csv, print one row per migration (moves, the default) or per\n"
    "                     host and day (days)\n"
    "  --mail ADDRESS     send the HTML and CSV reports with sendmail to these comma-separated\n"
    "                     addresses\n"
    "  --keep             archive finished plans and current sensor readings for the monthly\n"
    "                     report; skein-report-keep.timer does this every 10 minutes\n"
    "  --kept DIR         the archive directory (default: " MONTH_KEPT ")\n"
    "  --recorded DIR     also use the sensor readings in these recorded cluster snapshots\n"
    "                     (default: " MONTH_RECORDED ")\n\n"
    "The default directories apply only to the local agent. With --socket or --url, specify "
    "them.\n\n"
    "Examples:\n"
    "  skein report\n"
    "  skein report 3f2a9c -o json | jq .totals\n"
    "  skein report 3f2a9c -o html > report.html\n"
    "  skein report --month 2026-11 -o html > november.html\n"
    "  skein report --month last -o csv --rows days > days.csv\n"
    "  skein report --month last --mail ops@example.org\n";

static const struct table_column columns[] = {
    {.name = "VM"},
    {.name = "FROM"},
    {.name = "TO"},
    {.name = "STATE"},
    {.name = "TOOK", .right = true},
    {.name = "PAUSE", .right = true},
    {.name = "COPIED", .right = true},
    {.name = "STARTED", .wide = true},
    {.name = "ENDED", .wide = true},
    {.name = "EVIDENCE", .wide = true},
    {.name = "APPROVED BY", .wide = true},
    {.name = "BY HAND", .wide = true},
    {.name = "REMARK", .wrap = true},
};

enum {
    MOVE_VM,
    MOVE_FROM,
    MOVE_TO,
    MOVE_STATE,
    MOVE_TOOK,
    MOVE_PAUSE,
    MOVE_COPIED,
    MOVE_STARTED,
    MOVE_ENDED,
    MOVE_EVIDENCE,
    MOVE_APPROVERS,
    MOVE_VIRSH,
    MOVE_REMARK
};

/* "13 s (14 s)": measured, and predicted where it was. */
static char *both(const char *measured, const char *predicted)
{
    return strcmp(predicted, "-") == 0 || strcmp(predicted, "0 ms") == 0 ||
                   strcmp(predicted, "0 MiB") == 0
               ? xstrdup(measured)
               : xasprintf("%s (%s)", measured, predicted);
}

static void set_both(struct table *t, size_t column, const char *measured, const char *predicted)
{
    _cleanup_(freep) char *text = both(measured, predicted);
    table_set(t, column, text);
}

static void add_move(struct table *t, const json_t *move)
{
    char a[TEXT_SIZE], b[TEXT_SIZE], span[TEXT_SPAN_SIZE];
    const char *code = plan_failure_code(move), *reason = text_or(move, "reason", "");
    _cleanup_(freep) char *remark =
        text_at(move, "code") != NULL
            ? xasprintf("%s%s%s%s%s%s", code != NULL ? code : "", code != NULL ? ": " : "",
                        text_or(move, "message", ""), reason[0] != '\0' ? " (planned for: " : "",
                        reason, reason[0] != '\0' ? ")" : "")
            : xstrdup(reason);
    table_line(t);
    table_set(t, MOVE_VM, text_or(move, "vm", "?"));
    table_set(t, MOVE_FROM, text_or(move, "from", "?"));
    table_set(t, MOVE_TO, text_to(move, "?"));
    table_set_state(t, MOVE_STATE, text_or(move, "state", "?"));
    set_both(
        t, MOVE_TOOK, text_ms(number_at(move, "duration_ms"), a),
        text_span(number_at(move, "predicted.duration_ms"), number_at(move, "deadline_s"), span));
    set_both(t, MOVE_PAUSE, text_ms(number_at(move, "downtime_ms"), a),
             text_ms(number_at(move, "predicted.downtime_ms"), b));
    set_both(t, MOVE_COPIED, text_mib(number_at(move, "transferred_mib"), a),
             text_mib(number_at(move, "predicted.transferred_mib"), b));
    table_set(t, MOVE_STARTED, text_or(move, "started_at", "-"));
    table_set(t, MOVE_ENDED, text_or(move, "ended_at", "-"));
    table_set(t, MOVE_EVIDENCE, text_or(move, "evidence", ""));
    table_set(t, MOVE_APPROVERS, text_or(move, "approvers", "-"));
    table_set(t, MOVE_VIRSH, text_or(move, "virsh", "-"));
    table_set(t, MOVE_REMARK, remark);
}

static void print_head(const json_t *report)
{
    size_t i;
    const json_t *vote;
    _cleanup_(freep) char *state = text_state_of(report);
    printf("plan %s  %s\n", text_or(report, "id", "?"), state);
    printf("why   %s\n", text_or(report, "why", "-"));
    printf("what  class %s, policy %s, made %s by %s\n", text_or(report, "class", "?"),
           text_or(report, "policy", "none"), text_or(report, "made_at", "?"),
           text_or(report, "author", "?"));
    plan_view_origins(stdout, report, "who   ");
    json_array_foreach(json_object_get(report, "approvals"), i, vote)
    {
        printf("who   %s by %s (%s) at %s%s%s\n", text_verdict(vote), text_or(vote, "person", "?"),
               text_or(vote, "role", "?"), text_or(vote, "at", "?"),
               text_at(vote, "reason") != NULL ? ": " : "", text_or(vote, "reason", ""));
    }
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
    char a[TEXT_SIZE], b[TEXT_SIZE];
    printf("\n%lld of %lld %s", (long long)MAX(number_at(totals, "succeeded"), 0),
           (long long)MAX(number_at(totals, "actions"), 0), done);
    for (size_t i = 0; i < ARRAY_SIZE(others); i++)
        if (number_at(totals, others[i][0]) > 0)
            printf(", %lld %s", (long long)number_at(totals, others[i][0]), others[i][1]);
    _cleanup_(freep) char *took = both(text_ms(number_at(totals, "duration_ms"), a),
                                       text_ms(number_at(totals, "predicted.duration_ms"), b));
    _cleanup_(freep) char *pause = both(text_ms(number_at(totals, "downtime_max_ms"), a),
                                        text_ms(number_at(totals, "predicted.downtime_max_ms"), b));
    _cleanup_(freep) char *copied =
        both(text_mib(number_at(totals, "transferred_mib"), a),
             text_mib(number_at(totals, "predicted.transferred_mib"), b));
    printf("; took %s, longest downtime %s, copied %s\n", took, pause, copied);
}

/* Under the table: what usually is behind each failure, and what to do; and what else was said. */
static void print_failures(const json_t *report)
{
    size_t i;
    const json_t *move;
    json_array_foreach(json_object_get(report, "moves"), i, move)
    {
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
    size_t i;
    const json_t *move;
    const char *done = "moved";
    struct table *t = table_new(columns, ARRAY_SIZE(columns), cli->format == CLI_WIDE);
    print_head(report);
    json_array_foreach(json_object_get(report, "moves"), i, move)
    {
        add_move(t, move);
        done = text_is_move(move) ? done : "done";
    }
    table_print(t, stdout);
    print_failures(report);
    print_totals(json_object_get(report, "totals"), done);
}

int cmd_report(int argc, char **argv)
{
    struct month_args month = {0};
    const struct cli_option options[] = {MONTH_OPTIONS(month), {0}};
    struct cli cli = {
        .command = "report", .help = help, .formats = CLI_JSON | CLI_WIDE | CLI_HTML | CLI_CSV};
    _cleanup_json_ json_t *report = NULL;
    struct err err = {0};
    int rc = cli_parse(&cli, argc, argv, options, 0, 1);
    if (rc != CLI_GO || (rc = month_command(&cli, &month)) != CLI_GO)
        return rc;
    const char *plan = cli.n_operands > 0 ? cli.operands[0] : NULL;
    if (plan != NULL && (rc = cli_plan_id(&cli, plan)) != 0)
        return rc;
    _cleanup_(freep) char *path =
        plan != NULL ? xasprintf("/v1/plans/%s/report", plan) : xstrdup("/v1/report");
    if (cli_get(&cli, path, &report, &err) < 0)
        return cli_failed(&err);
    if (cli.format == CLI_JSON)
        cli_print_json(report);
    else if (cli.format == CLI_HTML)
        report_html(stdout, report);
    else
        print_report(&cli, report);
    return 0;
}
