#include "agent/ctl/report/report_html.h"

#include "agent/ctl/plan/plan_view.h"
#include "agent/ctl/report/page.h"
#include "agent/ctl/show/html.h"
#include "agent/ctl/show/text.h"
#include "proto/base/util.h"

static const char style[] =
    "h1 .state { font-size: .5em; vertical-align: middle; margin-left: .6em }\n"
    ".facts { display: grid; grid-template-columns: max-content 1fr; gap: .2em 1em }\n"
    ".facts dt { color: var(--soft); font-size: .85em; font-weight: 400 }\n"
    ".facts dd { margin: 0; overflow-wrap: anywhere }\n"
    ".told td { border-bottom: 0 } .more td { padding-left: 1.5em; padding-top: 0 }\n";

/* "2026-11-22T01:30:00.123Z" as people write it. */
static const char *when(const json_t *o, const char *key, const char *none, char ret[TEXT_SIZE])
{
    const char *at = text_at(o, key);
    if (at == NULL)
        return none;
    snprintf(ret, TEXT_SIZE, "%.10s %.8s UTC", at, strlen(at) > 11 ? at + 11 : "");
    return ret;
}

/* ---- the plan ---- */

static void put_sums(FILE *to, const json_t *totals)
{
    _cleanup_(freep) char *moved =
        xasprintf("%lld of %lld", (long long)MAX(number_at(totals, "succeeded"), 0),
                  (long long)MAX(number_at(totals, "actions"), 0));
    fputs("<dl class=\"sums\">\n", to);
    page_sum(to, "done", moved, "");
    page_sum(to, "took", MS_TEXT(number_at(totals, "duration_ms")),
             MS_TEXT(number_at(totals, "predicted.duration_ms")));
    page_sum(to, "longest downtime", MS_TEXT(number_at(totals, "downtime_max_ms")),
             MS_TEXT(number_at(totals, "predicted.downtime_max_ms")));
    page_sum(to, "copied", MIB_TEXT(number_at(totals, "transferred_mib")),
             MIB_TEXT(number_at(totals, "predicted.transferred_mib")));
    fputs("</dl>\n<p><small>Predicted values are in parentheses.</small></p>\n", to);
}

static void put_votes(FILE *to, const json_t *report)
{
    char at[TEXT_SIZE];
    JSON_EACH (vote, json_object_get(report, "approvals"))
        html_printf(to, "<dt>%s</dt><dd>%s (%s), %s%s%s</dd>\n", text_verdict(vote),
                    text_or(vote, "person", "?"), text_or(vote, "role", "?"),
                    when(vote, "at", "?", at), text_at(vote, "reason") != NULL ? ": " : "",
                    text_or(vote, "reason", ""));
}

static void put_facts(FILE *to, const json_t *report)
{
    char at[TEXT_SIZE], end[TEXT_SIZE];
    fputs("<dl class=\"facts\">\n", to);
    html_printf(to, "<dt>class</dt><dd>%s</dd>\n", text_or(report, "class", "?"));
    html_printf(to, "<dt>policy</dt><dd>%s</dd>\n", text_or(report, "policy", "none"));
    html_printf(to, "<dt>made</dt><dd>%s, by %s</dd>\n", when(report, "made_at", "?", at),
                text_or(report, "author", "?"));
    put_votes(to, report);
    html_printf(to, "<dt>executed</dt><dd>%s to %s</dd>\n",
                when(report, "started_at", "not started", at),
                when(report, "ended_at", "not ended", end));
    html_printf(to, "<dt>digest</dt><dd>%s</dd>\n", text_or(report, "digest", "?"));
    fputs("</dl>\n", to);
}

static void put_head(FILE *to, const json_t *report)
{
    const char *id = text_or(report, "id", "?"), *reason = text_at(report, "state_reason");
    _cleanup_(freep) char *title = xasprintf("plan %s", id);
    page_begin(to, title, style);
    html_printf(to, "<h1>Plan %s", id);
    page_state(to, "span", text_or(report, "state", "?"));
    html_printf(to, "</h1>\n<p class=\"why\">%s", text_or(report, "why", "-"));
    JSON_EACH (origin, json_object_get(report, "origins"))
        html_printf(to, "<br>Ordered by %s: %s", text_or(origin, "person", "the host"),
                    text_or(origin, "text", "?"));
    if (reason != NULL)
        html_printf(to, "<br><small>%s</small>", reason);
    fputs("</p>\n", to);
}

/* ---- its moves ---- */

/* When it ran, within the time of the whole plan. */
static void put_bar(FILE *to, const json_t *report, const json_t *move)
{
    msec begin = time_at(report, "started_at"), whole = number_at(report, "totals.duration_ms"),
         from = time_at(move, "started_at"), ms = number_at(move, "duration_ms");
    fputs("<td class=\"bar\">", to);
    if (begin >= 0 && whole > 0 && from >= begin && ms >= 0 && from - begin <= whole)
        fprintf(to, "<i style=\"margin-left: %lld%%; width: %lld%%\"></i>",
                (long long)((from - begin) * 100 / whole),
                (long long)(MIN(ms, whole - (from - begin)) * 100 / whole));
    fputs("</td>", to);
}

static void put_line(FILE *to, const char *what, const char *text)
{
    if (text != NULL)
        html_printf(to, "%s: %s<br>", what, text);
}

/* Below what did not succeed: what was said and seen, the usual cause, and the remedy. */
static void put_failure(FILE *to, const json_t *move)
{
    fputs("<tr class=\"more\"><td colspan=\"10\">", to);
    put_line(to, text_or(move, "code", "Message"), text_at(move, "message"));
    put_line(to, "Evidence", text_at(move, "evidence"));
    put_line(to, "Usual cause", text_at(move, "failure.cause"));
    put_line(to, "Remedy", text_at(move, "failure.remedy"));
    fputs("</td></tr>\n", to);
}

static void put_move(FILE *to, const json_t *report, const json_t *move)
{
    char span[TEXT_SPAN_SIZE];
    bool told = text_at(move, "code") != NULL;
    fputs(told ? "<tr class=\"told\">" : "<tr>", to);
    page_cell(to, text_or(move, "vm", "?"));
    page_cell(to, text_or(move, "from", "?"));
    page_cell(to, text_to(move, "?"));
    page_state(to, "td", text_or(move, "state", "?"));
    put_bar(to, report, move);
    page_figure(
        to, MS_TEXT(number_at(move, "duration_ms")),
        text_span(number_at(move, "predicted.duration_ms"), number_at(move, "deadline_s"), span));
    page_figure(to, MS_TEXT(number_at(move, "downtime_ms")),
                MS_TEXT(number_at(move, "predicted.downtime_ms")));
    page_figure(to, MIB_TEXT(number_at(move, "transferred_mib")),
                MIB_TEXT(number_at(move, "predicted.transferred_mib")));
    page_cell(to, text_or(move, "approvers", "-"));
    _cleanup_(freep) char *remark = plan_describe_transfer(text_of(move, "reason"), move);
    page_cell(to, remark);
    fputs("</tr>\n", to);
    if (told)
        put_failure(to, move);
}

static void put_moves(FILE *to, const json_t *report)
{
    fputs("<h2>Moves</h2>\n<div class=\"wide\"><table>\n<thead><tr><th>VM</th><th>From</th>"
          "<th>To</th><th>State</th><th>When</th><th class=\"n\">Took</th>"
          "<th class=\"n\">Downtime</th><th class=\"n\">Copied</th><th>Approved by</th>"
          "<th>Reason</th></tr></thead>\n<tbody>\n",
          to);
    JSON_EACH (move, json_object_get(report, "moves"))
        put_move(to, report, move);
    fputs("</tbody>\n</table></div>\n", to);
}

static void put_commands(FILE *to, const json_t *report)
{
    size_t n = 0;
    JSON_EACH (move, json_object_get(report, "moves")) {
        if (text_at(move, "virsh") == NULL)
            continue;
        fputs(n++ == 0 ? "<h2>Equivalent virsh commands</h2>\n<div class=\"hand\">\n<code>"
                       : "<code>",
              to);
        html_printf(to, "%s</code>\n", text_at(move, "virsh"));
    }
    if (n > 0)
        fputs("</div>\n", to);
}

void report_html(FILE *to, const json_t *report)
{
    put_head(to, report);
    put_sums(to, json_object_get(report, "totals"));
    put_facts(to, report);
    put_moves(to, report);
    put_commands(to, report);
    html_end(to);
}
