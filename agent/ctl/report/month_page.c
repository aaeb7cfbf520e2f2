/* month_page.c - a month as a page that loads nothing. */
#include <math.h>

#include "agent/ctl/report/month_show.h"
#include "agent/ctl/report/page.h"
#include "agent/ctl/show/html.h"
#include "agent/ctl/show/text.h"
#include "proto/base/util.h"

#define PLOT 260 /* pixels, each way */
#define PLOT_LEFT 64
#define PLOT_TOP 10
#define PLOT_MOVES 2000 /* the newest: more dots show no more */

static const char style[] =
    "h3 { font-size: 1em; margin: 1.2em 0 .3em } .note { color: var(--other) }\n"
    ".bar { width: 40% } td small { overflow-wrap: anywhere }\n"
    ".pair { display: flex; flex-wrap: wrap; gap: 1em 3em; align-items: start }\n"
    ".pair > div { flex: 1 1 20em } svg { max-width: 100%; height: auto }\n"
    "svg line { stroke: var(--line) } svg line.same { stroke: var(--soft) }\n"
    "svg circle { fill: var(--good); opacity: .55 }\n"
    ".heat { border-collapse: separate; border-spacing: 2px; print-color-adjust: exact }\n"
    ".heat th, .heat td { border: 0; padding: .2em; text-align: center; font-size: .8em }\n"
    ".heat td { background: var(--card); border-radius: .25em; min-width: 1.5em }\n"
    ".heat tbody th { text-align: left; white-space: nowrap; width: 1% }\n"
    ".heat td[style], .heat td[style] small { color: #111 } .heat td.none { background: none }\n"
    ".heat td.limit { outline: 2px solid var(--text); outline-offset: -2px; font-weight: 700 }\n"
    ".weeks { max-width: 46em; table-layout: fixed }\n"
    ".weeks td { height: 4.2em; font-size: .9em }\n"
    ".weeks td { white-space: nowrap; overflow: hidden; text-overflow: ellipsis }\n"
    ".weeks b { display: block; font-size: 1.2em }\n";

static const char *with_unit(milli value, const char *unit, char ret[TEXT_SIZE])
{
    if (value == QUANTITY_UNKNOWN)
        return "unknown";
    snprintf(ret, TEXT_SIZE, value >= 100000 || value == 0 ? "%.0f%s" : "%.3g%s",
             (double)value / 1000, unit);
    return ret;
}

static const char *percent(const json_t *o, const char *key, char ret[TEXT_SIZE])
{
    return number_at(o, key) < 0 ? "-" : with_unit(milli_at(o, key), " %", ret);
}

static void put_bar(FILE *to, int64_t value, int64_t most)
{
    fprintf(to, "<td class=\"bar\"><i style=\"width: %.1f%%\"></i></td>",
            100.0 * (double)value / (double)MAX(most, 1));
}

/* ---- plans ---- */

static void put_sums(FILE *to, const json_t *doc)
{
    char a[TEXT_SIZE], b[TEXT_SIZE];
    const json_t *reasons = json_object_get(doc, "reasons");
    milli watts = milli_at(doc, "saved.mean_watts");
    fputs("<dl class=\"sums\">\n", to);
    page_sum(to, "plans", text_number(number_at(doc, "plans"), a), "");
    page_sum(to, "VMs moved", text_number(sum_at(reasons, "succeeded"), a), "");
    if (number_at(doc, "stopped") > 0)
        page_sum(to, "VMs stopped", text_number(number_at(doc, "stopped"), a), "");
    if (number_at(doc, "started") > 0)
        page_sum(to, "VMs started", text_number(number_at(doc, "started"), a), "");
    page_sum(to, "failures", text_number(sum_at(json_at(doc, "causes"), "moves"), a), "");
    page_sum(to, "longest downtime", text_ms(number_at(doc, "downtime_ms.longest"), a), "");
    page_sum(to, "host hours saved", with_unit(milli_at(doc, "saved.host_hours"), "", a), "");
    page_sum(to, "energy saved", with_unit(milli_at(doc, "saved.kwh"), " kWh", a),
             watts > 0 ? with_unit(watts, " W on average", b) : "");
    fputs("</dl>\n", to);
    if (text_at(doc, "forgotten_before") != NULL)
        html_printf(to,
                    "<p class=\"note\">Plans made before %s are no longer stored and are not "
                    "counted.</p>\n",
                    text_at(doc, "forgotten_before"));
}

static void put_reasons(FILE *to, const json_t *reasons)
{
    fputs("<h2>Moves by reason</h2>\n", to);
    if (json_array_size(reasons) == 0) {
        fputs("<p>No VM moved.</p>\n", to);
        return;
    }
    fputs("<div class=\"wide\"><table>\n<thead><tr><th>Class</th><th>Policy</th>"
          "<th class=\"n\">Moves</th><th class=\"n\">Failed</th><th></th></tr></thead>\n<tbody>\n",
          to);
    JSON_EACH (r, reasons) {
        fputs("<tr>", to);
        page_cell(to, text_or(r, "class", "?"));
        page_cell(to, text_or(r, "policy", "requested by a user"));
        page_figure(to, NUMBER_TEXT(number_at(r, "moves")), "");
        page_figure(to, NUMBER_TEXT(number_at(r, "moves") - number_at(r, "succeeded")), "");
        put_bar(to, number_at(r, "moves"), number_at(json_array_get(reasons, 0), "moves"));
        fputs("</tr>\n", to);
    }
    fputs("</tbody>\n</table></div>\n", to);
}

static void put_causes(FILE *to, const json_t *causes)
{
    fputs("<h2>Failures and their causes</h2>\n", to);
    if (json_array_size(causes) == 0) {
        fputs("<p>Nothing failed.</p>\n", to);
        return;
    }
    fputs("<div class=\"wide\"><table>\n<thead><tr><th>Kind</th><th class=\"n\">Times</th>"
          "<th>Usual cause</th><th>Remedy</th><th>Latest failure</th></tr></thead>\n<tbody>\n",
          to);
    JSON_EACH (c, causes) {
        fputs("<tr>", to);
        page_cell(to, text_or(c, "kind", "?"));
        page_figure(to, NUMBER_TEXT(number_at(c, "moves")), "");
        page_cell(to, text_of(c, "cause"));
        page_cell(to, text_of(c, "remedy"));
        html_printf(to, "<td><small>%s, plan %s: %s</small></td></tr>\n",
                    text_or(c, "last.vm", "?"), text_or(c, "last.plan", "?"),
                    text_of(c, "last.message"));
    }
    fputs("</tbody>\n</table></div>\n", to);
}

/* ---- predictions ---- */

static const struct {
    msec at;
    const char *label;
} ticks[] = {{100, "0.1 s"},   {1000, "1 s"},      {10000, "10 s"},
             {60000, "1 min"}, {600000, "10 min"}, {3600000, "1 h"}};

/* On a logarithmic axis from the first tick to the last; what is beyond lies on the edge. */
static double along(msec time)
{
    const size_t last = ARRAY_SIZE(ticks) - 1;
    double least = (double)ticks[0].at, most = (double)ticks[last].at;
    return PLOT * log(MIN(MAX((double)time, least), most) / least) / log(most / least);
}

static void put_axes(FILE *to)
{
    const int bottom = PLOT_TOP + PLOT, right = PLOT_LEFT + PLOT;
    for (size_t i = 0; i < ARRAY_SIZE(ticks); i++) {
        double x = PLOT_LEFT + along(ticks[i].at), y = bottom - along(ticks[i].at);
        fprintf(to,
                "<line x1=\"%.0f\" x2=\"%.0f\" y1=\"%d\" y2=\"%d\"/>"
                "<line x1=\"%d\" x2=\"%d\" y1=\"%.0f\" y2=\"%.0f\"/>"
                "<text x=\"%.0f\" y=\"%d\" text-anchor=\"middle\">%s</text>"
                "<text x=\"%d\" y=\"%.0f\" text-anchor=\"end\">%s</text>\n",
                x, x, PLOT_TOP, bottom, PLOT_LEFT, right, y, y, x, bottom + 16, ticks[i].label,
                PLOT_LEFT - 5, y + 4, ticks[i].label);
    }
    fprintf(to,
            "<line class=\"same\" x1=\"%d\" y1=\"%d\" x2=\"%d\" y2=\"%d\"/>\n"
            "<text x=\"%d\" y=\"%d\" text-anchor=\"middle\">predicted</text>\n"
            "<text transform=\"translate(11 %d) rotate(-90)\" text-anchor=\"middle\">measured"
            "</text>\n",
            PLOT_LEFT, bottom, right, PLOT_TOP, PLOT_LEFT + PLOT / 2, bottom + 34,
            PLOT_TOP + PLOT / 2);
}

static void put_plot(FILE *to, const json_t *actions)
{
    const int width = PLOT_LEFT + PLOT + 14, height = PLOT_TOP + PLOT + 40;
    fprintf(to,
            "<svg role=\"img\" aria-label=\"Measured against predicted time of each move\" "
            "width=\"%d\" height=\"%d\" viewBox=\"0 0 %d %d\">\n",
            width, height, width, height);
    put_axes(to);
    for (size_t i = json_array_size(actions), n = 0; i-- > 0 && n < PLOT_MOVES;) {
        const json_t *a = json_array_get(actions, i);
        msec is = number_at(a, "duration_ms"), said = number_at(a, "predicted.duration_ms");
        if (!text_is_move(a) || !json_path_equals(a, "state", "SUCCEEDED") || is < 0 || said <= 0)
            continue;
        fprintf(to, "<circle r=\"3\" cx=\"%.1f\" cy=\"%.1f\"><title>", PLOT_LEFT + along(said),
                PLOT_TOP + PLOT - along(is));
        html_printf(to, "%s</title></circle>\n", text_or(a, "vm", "?"));
        n++;
    }
    fputs("</svg>\n", to);
}

static void put_prediction(FILE *to, const char *term, const json_t *p,
                           const char *(*text)(int64_t value, char ret[TEXT_SIZE]))
{
    char a[TEXT_SIZE];
    fputs("<tr>", to);
    page_cell(to, term);
    page_figure(to, text(number_at(p, "predicted"), a), "");
    page_figure(to, text(number_at(p, "measured"), a), "");
    page_figure(to, percent(p, "error_pct", a), "");
    fputs("</tr>\n", to);
}

static void put_predictions(FILE *to, const json_t *doc)
{
    if (number_at(doc, "predictions.duration_ms.moves") <= 0)
        return;
    fputs("<h2>Predicted against measured</h2>\n<div class=\"pair\">\n", to);
    put_plot(to, json_object_get(doc, "actions"));
    fputs("<div><table>\n<thead><tr><th>Median of a move</th><th class=\"n\">Predicted</th>"
          "<th class=\"n\">Measured</th><th class=\"n\">Off by</th></tr></thead>\n<tbody>\n",
          to);
    put_prediction(to, "time", json_at(doc, "predictions.duration_ms"), text_ms);
    put_prediction(to, "downtime", json_at(doc, "predictions.downtime_ms"), text_ms);
    put_prediction(to, "copied", json_at(doc, "predictions.transferred_mib"), text_mib);
    fputs("</tbody>\n</table>\n<p><small>A dot is a move. Those above the diagonal took longer "
          "than predicted.</small></p></div>\n</div>\n",
          to);
}

/* ---- hosts ---- */

static void put_saved(FILE *to, const json_t *doc)
{
    char a[TEXT_SIZE];
    const json_t *hosts = json_object_get(doc, "hosts");
    milli most = 0;
    fputs("<h2>Host hours and energy saved</h2>\n", to);
    if (milli_at(doc, "saved.bound_host_hours") > 0) {
        fprintf(to, "<p>The load permitted at most %s host hours in standby",
                with_unit(milli_at(doc, "saved.bound_host_hours"), "", a));
        fprintf(to, " in the %s with readings.</p>\n",
                with_unit(milli_at(doc, "saved.bound_covers_hours"), " hours", a));
    }
    JSON_EACH (h, hosts)
        most = MAX(most, milli_at(h, "standby_hours"));
    if (most == 0) {
        fputs("<p>No host is known to have been on standby.</p>\n", to);
        return;
    }
    fputs("<div class=\"wide\"><table>\n<thead><tr><th>Host</th><th class=\"n\">On standby</th>"
          "<th class=\"n\">Wake-ups</th>"
          "<th class=\"n\">Idle power</th><th class=\"n\">Saved</th><th></th></tr></thead>\n"
          "<tbody>\n",
          to);
    JSON_EACH (h, hosts) {
        if (milli_at(h, "standby_hours") <= 0)
            continue;
        fputs("<tr>", to);
        page_cell(to, text_or(h, "name", "?"));
        page_figure(to, with_unit(milli_at(h, "standby_hours"), " h", a), "");
        page_figure(to, text_number(number_at(h, "wake_ups"), a), "");
        page_figure(to, with_unit(milli_at(h, "idle_watts"), " W", a), "");
        page_figure(to, with_unit(milli_at(h, "saved_kwh"), " kWh", a), "");
        put_bar(to, milli_at(h, "standby_hours"), most);
        fputs("</tr>\n", to);
    }
    fputs("</tbody>\n</table></div>\n<p><small>The baseline is no host in standby, and each VM "
          "where it ran before power saving. A host without power readings counts with an assumed "
          "idle power.</small></p>\n",
          to);
}

static const struct sensor {
    const char *key, *name;
    double cool, hot; /* the ends of its colours, in degrees Celsius */
} sensors[] = {{"cpu_celsius", "CPU", 40, 90}, {"inlet_celsius", "Inlet air", 18, 38}};

static const json_t *day_of(const json_t *host, int day)
{
    return json_array_get(json_object_get(host, "days"), (size_t)day);
}

/* NULL: that sensor was not read on that day. */
static const json_t *hottest(const json_t *hosts, const struct sensor *s, int day)
{
    const json_t *found = NULL;
    JSON_EACH (host, hosts)
        if (milli_at(day_of(host, day), s->key) > milli_at(day_of(found, day), s->key))
            found = host;
    return found;
}

static bool was_read(const struct month *month, const json_t *hosts, const struct sensor *s)
{
    for (int day = 0; day < month->days; day++)
        if (hottest(hosts, s, day) != NULL)
            return true;
    return false;
}

/* From pale yellow to red, and darker, so that it is told apart without the hue. Returns the
 * degrees; NAN where there are none. */
static double begin_day(FILE *to, const struct sensor *s, const json_t *day)
{
    if (milli_at(day, s->key) == QUANTITY_UNKNOWN) {
        fputs("<td>", to);
        return NAN;
    }
    double celsius = (double)milli_at(day, s->key) / 1000;
    double heat = MIN(MAX((celsius - s->cool) / (s->hot - s->cool), 0), 1);
    fprintf(to, "<td%s style=\"background: hsl(%.0f 90%% %.0f%%)\">",
            json_path_is_true(day, "at_limit") ? " class=\"limit\"" : "", 55 - 50 * heat,
            90 - 30 * heat);
    return celsius;
}

static void put_weeks(FILE *to, const struct month *month, const json_t *hosts,
                      const struct sensor *s)
{
    fprintf(to,
            "<h3>%s: the hottest host of each day</h3>\n<table class=\"heat weeks\">\n<thead><tr>"
            "<th>Mon</th><th>Tue</th><th>Wed</th><th>Thu</th><th>Fri</th><th>Sat</th><th>Sun</th>"
            "</tr></thead>\n<tbody>\n<tr>",
            s->name);
    for (int i = 0; i < month->weekday; i++)
        fputs("<td class=\"none\"></td>", to);
    for (int day = 0; day < month->days; day++) {
        const json_t *host = hottest(hosts, s, day);
        if (day > 0 && (month->weekday + day) % 7 == 0)
            fputs("</tr>\n<tr>", to);
        double celsius = begin_day(to, s, day_of(host, day));
        fprintf(to, "<small>%d</small>", day + 1);
        if (host != NULL) {
            fprintf(to, "<b>%.0f&deg;</b>", celsius);
            html_put(to, text_or(host, "name", "?"));
        }
        fputs("</td>", to);
    }
    fputs("</tr>\n</tbody>\n</table>\n", to);
}

static void put_grid(FILE *to, const struct month *month, const json_t *hosts,
                     const struct sensor *s)
{
    fprintf(to, "<h3>%s, by host</h3>\n<div class=\"wide\"><table class=\"heat\">\n<thead><tr><th>",
            s->name);
    for (int day = 0; day < month->days; day++)
        fprintf(to, "</th><th>%d", day + 1);
    fputs("</th></tr></thead>\n<tbody>\n", to);
    JSON_EACH (host, hosts) {
        html_printf(to, "<tr><th>%s</th>", text_or(host, "name", "?"));
        for (int day = 0; day < month->days; day++) {
            double celsius = begin_day(to, s, day_of(host, day));
            if (!isnan(celsius))
                fprintf(to, "%.0f", celsius);
            fputs("</td>", to);
        }
        fputs("</tr>\n", to);
    }
    fputs("</tbody>\n</table></div>\n", to);
}

static void put_heat(FILE *to, const struct month *month, const json_t *doc)
{
    const json_t *hosts = json_object_get(doc, "hosts");
    bool any = false;
    fputs("<h2>Temperatures</h2>\n", to);
    for (size_t i = 0; i < ARRAY_SIZE(sensors); i++) {
        if (!was_read(month, hosts, &sensors[i]))
            continue;
        if (!any)
            put_weeks(to, month, hosts, &sensors[i]);
        put_grid(to, month, hosts, &sensors[i]);
        any = true;
    }
    fputs(
        any ? "<p><small>The highest reading of each day, in &deg;C. A frame marks a day on which "
              "a sensor of that host was at its limit.</small></p>\n"
            : "<p>There are no temperature readings for this month.</p>\n",
        to);
    if (number_at(doc, "days_read") < month->days)
        fprintf(to, "<p><small>Readings exist for %lld of %d days.</small></p>\n",
                (long long)number_at(doc, "days_read"), month->days);
}

void month_page(FILE *to, const struct month *month, const json_t *doc)
{
    _cleanup_(freep) char *title = xasprintf("monthly report %s", month->name);
    page_begin(to, title, style);
    fprintf(to,
            "<h1>Monthly report %s</h1>\n<p class=\"why\"><small>Days are in UTC.</small></p>\n",
            month->name);
    put_sums(to, doc);
    put_reasons(to, json_object_get(doc, "reasons"));
    put_causes(to, json_object_get(doc, "causes"));
    put_predictions(to, doc);
    put_saved(to, doc);
    put_heat(to, month, doc);
    html_end(to);
}
