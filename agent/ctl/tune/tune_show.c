#include "agent/ctl/tune/tune_show.h"

#include "agent/ctl/report/page.h"
#include "agent/ctl/show/html.h"
#include "agent/ctl/show/table.h"
#include "agent/ctl/show/text.h"
#include "agent/ctl/tune/verdict.h"
#include "proto/base/util.h"

#define CHART_WIDTH 280 /* pixels */
#define CHART_BAR 210   /* the longest; its figure stands behind it */
#define CHART_ROW 38

static const char adding[] =
    "To use this profile for the VM, add this element to its metadata on its host:";
static const char setting[] = "If the VM has no Skein metadata yet, run:";

static const char *text_percent(int64_t value, char ret[TEXT_SIZE])
{
    if (value < 0)
        return "-";
    snprintf(ret, TEXT_SIZE, "%lld %%", (long long)value);
    return ret;
}

static const struct figure {
    const char *key, *title;
    const char *(*text)(int64_t value, char ret[TEXT_SIZE]);
} figures[] = {{"duration_ms", "Time", text_ms},
               {"downtime_ms", "Downtime", text_ms},
               {"transferred_mib", "Copied", text_mib},
               {"slowdown_pct", "Guest slowed by", text_percent}};

static bool is_best(const json_t *doc, const json_t *way)
{
    return json_path_equals(doc, "best", text_or(way, "way", "?"));
}

/* To be freed. */
static char *conclusion(const json_t *doc)
{
    const char *best = text_at(doc, "best"), *goal = goal_find(text_at(doc, "goal"))->what;
    if (best == NULL)
        return xstrdup("No profile succeeded in every trial.");
    if (strcmp(best, VERDICT_ORDINARY) == 0)
        return xasprintf("For %s, no profile beat the default, %s, by more than %d %%.", goal, best,
                         VERDICT_MARGIN_PCT);
    return xasprintf("For %s, the best profile is %s.", goal, best);
}

/* To be freed. */
static char *ending(const json_t *doc)
{
    const char *stopped = text_at(doc, "stopped");
    return xasprintf(
        "%s%s%s%s is %s %s.", stopped != NULL ? "Not all trials ran: " : "",
        stopped != NULL ? stopped : "", stopped != NULL ? ". " : "", text_or(doc, "vm", "?"),
        json_path_is_true(doc, "at_home") ? "back on" : "NOT back on", text_or(doc, "home", "?"));
}

/* ---- text ---- */

void tune_text(FILE *to, const json_t *doc)
{
    static const struct table_column columns[] = {
        {.name = "WAY"},
        {.name = "MOVED", .right = true},
        {.name = "TIME", .right = true},
        {.name = "PAUSE", .right = true},
        {.name = "COPIED", .right = true},
        {.name = "SLOWED", .right = true},
        {.name = "REMARK", .wrap = true},
    };
    struct table *t = table_new(columns, ARRAY_SIZE(columns), false);
    _cleanup_(freep) char *best = conclusion(doc), *end = ending(doc);
    char a[TEXT_SIZE];
    JSON_EACH (way, json_object_get(doc, "ways")) {
        size_t column = 0;
        snprintf(a, sizeof a, "%d of %d", (int)number_at(way, "succeeded"),
                 (int)number_at(way, "moves"));
        table_line(t);
        table_set(t, column++, text_or(way, "way", "?"));
        table_set(t, column++, a);
        for (size_t k = 0; k < ARRAY_SIZE(figures); k++)
            table_set(t, column++, figures[k].text(number_at(way, figures[k].key), a));
        table_set(t, column, is_best(doc, way) ? "the best" : text_of(way, "message"));
    }
    table_print(t, to);
    fprintf(to, "\n%s\n%s\n", end, best);
    if (text_at(doc, "best") != NULL)
        fprintf(to, "%s\n  %s\n  %s\n%s\n  %s\n", adding, text_at(doc, "metadata.element"),
                text_at(doc, "metadata.edit"), setting, text_at(doc, "metadata.set"));
}

/* ---- the page ---- */

static const char style[] =
    ".charts { display: grid; gap: 0 2em; grid-template-columns: repeat(auto-fit, minmax(17em, "
    "1fr)) }\n"
    "svg rect { fill: var(--soft) } svg rect.best { fill: var(--good) }\n"
    "svg text.best { font-weight: 700 } svg text.failed { fill: var(--bad) }\n"
    "svg { max-width: 100%; height: auto }\n";

static void put_chart(FILE *to, const json_t *doc, const struct figure *f)
{
    const json_t *ways = json_object_get(doc, "ways");
    size_t height = CHART_ROW * json_array_size(ways);
    int64_t most = 1;
    char a[TEXT_SIZE];
    JSON_EACH (way, ways)
        most = MAX(most, number_at(way, f->key));
    fprintf(to,
            "<div><h2>%s</h2><svg role=\"img\" aria-label=\"%s, for each profile\" width=\"%d\" "
            "height=\"%zu\" viewBox=\"0 0 %d %zu\">\n",
            f->title, f->title, CHART_WIDTH, height, CHART_WIDTH, height);
    JSON_EACH_AT (i, way, ways) {
        int64_t value = number_at(way, f->key);
        double width = value < 0 ? 0 : MAX(CHART_BAR * (double)value / (double)most, 1);
        bool failed = number_at(way, "succeeded") < number_at(way, "moves");
        const char *class = is_best(doc, way) ? "best" : failed ? "failed" : "";
        fprintf(to, "<text class=\"%s\" y=\"%zu\">", class, CHART_ROW * i + 12);
        html_put(to, text_or(way, "way", "?"));
        fprintf(to,
                "%s</text><rect class=\"%s\" y=\"%zu\" width=\"%.0f\" height=\"12\" rx=\"2\"/>"
                "<text x=\"%.0f\" y=\"%zu\">%s</text>\n",
                failed ? " (failed)" : "", class, CHART_ROW * i + 17, width, width + 6,
                CHART_ROW * i + 27, f->text(value, a));
    }
    fputs("</svg></div>\n", to);
}

static void put_metadata(FILE *to, const json_t *doc)
{
    if (text_at(doc, "best") == NULL)
        return;
    html_printf(to, "<h2>Metadata</h2>\n<p>%s</p>\n<div class=\"hand\">", adding);
    html_printf(to, "<code>%s</code>", text_at(doc, "metadata.element"));
    html_printf(to, "<code>%s</code></div>\n", text_at(doc, "metadata.edit"));
    html_printf(to, "<p>%s</p>\n<div class=\"hand\">", setting);
    html_printf(to, "<code>%s</code></div>\n", text_at(doc, "metadata.set"));
}

static void put_trials(FILE *to, const json_t *trials)
{
    char a[TEXT_SIZE];
    fputs("<h2>Each move</h2>\n<div class=\"wide\"><table>\n<thead><tr><th>Profile</th><th>To</th>"
          "<th>State</th><th class=\"n\">Time</th><th class=\"n\">Downtime</th>"
          "<th class=\"n\">Copied</th><th class=\"n\">Slowed at most</th><th>Plan</th>"
          "<th>Remark</th></tr></thead>\n<tbody>\n",
          to);
    JSON_EACH (trial, trials) {
        fputs("<tr>", to);
        page_cell(to, text_or(trial, "way", "?"));
        page_cell(to, text_or(trial, "to", "?"));
        page_state(to, "td", text_or(trial, "state", "?"));
        page_figure(to, text_ms(number_at(trial, "duration_ms"), a), "");
        page_figure(to, text_ms(number_at(trial, "downtime_ms"), a), "");
        page_figure(to, text_mib(number_at(trial, "transferred_mib"), a), "");
        page_figure(to, text_percent(number_at(trial, "throttle_max_pct"), a), "");
        page_cell(to, text_or(trial, "plan", "-"));
        page_cell(to, text_of(trial, "message"));
        fputs("</tr>\n", to);
    }
    fputs("</tbody>\n</table></div>\n", to);
}

void tune_page(FILE *to, const json_t *doc)
{
    _cleanup_(freep) char *title = xasprintf("Migration trials of %s", text_or(doc, "vm", "?"));
    _cleanup_(freep) char *best = conclusion(doc), *end = ending(doc);
    page_begin(to, title, style);
    html_printf(to, "<h1>%s</h1>\n<p class=\"why\">%s", title, best);
    fprintf(to, "<br><small>Started at %.19s UTC. ", text_or(doc, "started_at", "?"));
    html_printf(to, "%s</small></p>\n<div class=\"charts\">\n", end);
    for (size_t i = 0; i < ARRAY_SIZE(figures) && json_array_size(json_at(doc, "ways")) > 0; i++)
        put_chart(to, doc, &figures[i]);
    fputs("</div>\n<p><small>The charts show medians of the outbound migrations. The slowdown is "
          "the share of CPU time that auto-converge took from the guest during the migration. Time "
          "spent waiting for pages in post-copy is not measured.</small></p>\n",
          to);
    put_metadata(to, doc);
    put_trials(to, json_object_get(doc, "trials"));
    html_end(to);
}
