/* history_page.c - the first part of a survey's page: what Skein would have saved. */
#include "agent/ctl/show/html.h"
#include "agent/ctl/survey/history.h"
#include "proto/canon.h"

#define AXIS_LABELS 5
#define HOUR_MS ((msec)3600000)
#define DAY_MS (24 * HOUR_MS)
#define HOSTS_UNFOLDED 40
#define NIGHTS_UNFOLDED 32

const char history_page_style[] =
    ".figures { display: grid; grid-template-columns: repeat(auto-fit, minmax(10em, 1fr)); gap: "
    ".8em }\n"
    ".figures div { background: var(--card); border-radius: .5em; padding: .8em 1em }\n"
    ".figures dt, .figures dd + dd { color: var(--soft) } .figures dd { margin: 0 }\n"
    ".figures dt + dd { font-size: 1.7em; font-weight: 600 }\n"
    ".sleep { display: grid; grid-template-columns: fit-content(30%) 1fr max-content; gap: .15em "
    ".8em; align-items: center }\n"
    ".sleep svg { width: 100%; height: 1em; background: var(--card); fill: var(--good) }\n"
    ".axis { display: flex } .axis small { min-width: 0; box-sizing: border-box; border-left: 1px "
    "solid var(--line); "
    "padding-left: .3em }\n";

static void put_paragraph(FILE *to, const json_t *history, void (*say)(const json_t *, json_t *))
{
    _cleanup_json_ json_t *sentences = json_array();
    say(history, sentences);
    _cleanup_(freep) char *text = json_join(sentences, " ");
    html_printf(to, "<p class=\"why\">%s</p>\n", text);
}

static void put_list(FILE *to, const char *title, const json_t *sentences)
{
    html_printf(to, "<h2>%s</h2>\n<ul>\n", title);
    JSON_EACH (sentence, sentences)
        html_printf(to, "<li>%s</li>\n", json_string_value(sentence));
    fputs("</ul>\n", to);
}

static const char *describe_power(const json_t *h)
{
    int64_t n_hosts = (int64_t)json_array_size(json_at(h, "hosts"));
    if (number_at(h, "power.measured") == n_hosts)
        return "measured";
    return number_at(h, "power.assumed") == n_hosts ? "assumed" : "partly measured";
}

static void put_figures(FILE *to, const json_t *h)
{
    _cleanup_(freep) char *money = history_format_money(h, history_number(h, "kwh"));
    fprintf(to,
            "<dl class=\"figures\">\n<div><dt>Energy saved</dt><dd>%.1f kWh</dd><dd>of %.0f kWh, "
            "from %s power</dd></div>\n",
            history_number(h, "kwh"), history_number(h, "without.kwh"), describe_power(h));
    html_printf(to, "<div><dt>Money saved</dt><dd>%s</dd>", money);
    fprintf(to, "<dd>at %s%g", json_path_is_true(h, "price_assumed") ? "an assumed " : "",
            history_number(h, "price"));
    html_printf(to, " %s per kWh</dd></div>\n", text_of(h, "currency"));
    fprintf(to,
            "<div><dt>CPU shortage</dt><dd>%.3f %%</dd><dd>of the demand; %.3f %% without "
            "Skein</dd></div>\n",
            history_number(h, "with.unmet_pct"), history_number(h, "without.unmet_pct"));
    fprintf(to,
            "<div><dt>Live migrations</dt><dd>%.0f</dd><dd>host wake-ups: %.0f</dd></div>\n</dl>\n",
            history_number(h, "migrations"), history_number(h, "wake_ups"));
}

static void put_host(FILE *to, const json_t *host, msec start, msec length)
{
    html_printf(to, "<bdi>%s</bdi><svg role=\"img\" aria-label=\"Standby of %s\">",
                text_of(host, "host"), text_of(host, "host"));
    JSON_EACH (period, json_at(host, "periods")) {
        msec from = time_at(period, "from"), until = time_at(period, "until");
        const char *begins = TIME_TEXT(from), *ends = TIME_TEXT(until);
        fprintf(to,
                "<rect x=\"%.2f%%\" width=\"%.2f%%\" height=\"100%%\"><title>%.10s %.5s to %.10s "
                "%.5s UTC</title></rect>",
                100.0 * (double)(from - start) / (double)length,
                100.0 * (double)(until - from) / (double)length, begins, begins + 11, ends,
                ends + 11);
    }
    if (json_path_is_true(host, "voter") && json_array_size(json_at(host, "periods")) == 0)
        fputs("</svg><small>voter, stays on</small>\n", to);
    else
        fprintf(to, "</svg><small>%.0f h</small>\n", history_number(host, "standby_hours"));
}

/* The labels are whole days or hours apart. The last one also covers the remainder. */
static void put_axis(FILE *to, msec start, msec length)
{
    msec unit = length >= 2 * DAY_MS ? DAY_MS : HOUR_MS;
    msec step = (length / (AXIS_LABELS + 1) / unit + 1) * unit;
    fputs("<span></span><div class=\"axis\">", to);
    for (msec i = 0; i < MAX(length / step, 1); i++) {
        const char *at = TIME_TEXT(start + i * step);
        fprintf(to, "<small style=\"width: %.2f%%\">%.10s %.5s</small>",
                100.0 * (double)MIN(step, length) / (double)length, at, at + 11);
    }
    fputs("</div>", to);
}

static void put_standby(FILE *to, const json_t *h)
{
    msec start = time_at(h, "import.from"), length = time_at(h, "import.until") - start;
    fprintf(to,
            "<h2>When the hosts would have been off</h2>\n<details%s><summary>Green bars show the "
            "time in "
            "standby</summary>\n<div class=\"sleep\">\n",
            json_array_size(json_at(h, "hosts")) <= HOSTS_UNFOLDED ? " open" : "");
    JSON_EACH (host, json_at(h, "hosts"))
        put_host(to, host, start, length);
    put_axis(to, start, length);
    fputs("<small>UTC</small></div></details>\n", to);
}

static void put_nights(FILE *to, const json_t *h)
{
    static const struct column {
        const char *key, *title;
        int decimals;
    } columns[] = {
        {"standby_hosts", "Hosts in standby", 0},
        {"migrations", "Migrations", 0},
        {"kwh", "kWh saved", 1},
        {"day_migrations", "Migrations next day", 0},
        {"day_kwh", "kWh saved next day", 1},
    };

    html_printf(to,
                "<h2>Night by night</h2>\n<details%s><summary>A night lasts from %s, but a host "
                "stays off until "
                "it is needed</summary>\n<table><thead><tr><th>Night of</th>",
                json_array_size(json_at(h, "nights")) <= NIGHTS_UNFOLDED ? " open" : "",
                text_of(h, "window"));
    for (size_t i = 0; i < ARRAY_SIZE(columns); i++)
        fprintf(to, "<th>%s</th>", columns[i].title);
    fputs("</tr></thead>\n", to);
    JSON_EACH (night, json_at(h, "nights")) {
        html_printf(to, "<tr><td>%s</td>", text_of(night, "date"));
        for (const struct column *c = columns; c < columns + ARRAY_SIZE(columns); c++)
            fprintf(to, "<td data-title=\"%s\">%.*f</td>", c->title, c->decimals,
                    history_number(night, c->key));
        fputs("</tr>\n", to);
    }
    fputs("</table></details>\n", to);
}

void history_put_page(FILE *to, const json_t *history)
{
    put_paragraph(to, history, history_say_verdict);
    put_paragraph(to, history, history_say_other_reserve);
    put_figures(to, history);
    put_paragraph(to, history, history_say_limit);
    if (history_number(history, "standby_host_hours") > 0)
        put_standby(to, history);
    put_nights(to, history);
    put_list(to, "Assumptions", json_at(history, "assumptions"));
    put_list(to, "Data", json_at(history, "import.notes"));
}
