#include "agent/ctl/survey/survey_page.h"

#include "agent/ctl/show/html.h"
#include "agent/ctl/show/text.h"
#include "agent/ctl/survey/history.h"
#include "agent/ctl/survey/survey_picture.h"
#include "agent/ctl/survey/survey_text.h"

#define MOVES_UNFOLDED 12

static const char style[] =
    "body { overflow-wrap: anywhere } a, summary { color: light-dark(#0a5f73, #6cc7da) }\n"
    ":root { color-scheme: light dark } summary { cursor: pointer; margin: .6em 0 }\n"
    "h2 { font-size: 1.35em; margin-top: 1.8em; break-after: avoid }\n"
    "td:first-child { font-weight: 600; min-width: 6em } tr { break-inside: avoid }\n"
    ".said { font-size: 1.1em; padding: .8em 1em .8em 2em; border-radius: .5em }\n"
    ".said { background: var(--card) } .said li { margin: .25em 0 }\n"
    "nav { display: flex; flex-wrap: wrap; gap: .5em 1.5em }\n"
    ".moves { list-style: none; padding: 0 } .moves li { margin: .7em 0; break-inside: avoid }\n"
    "code { padding: .4em .7em; text-indent: 0; background: var(--card); border-radius: .3em }\n"
    "code { user-select: all }\n"
    "@media screen and (max-width: 45em) { thead { display: none }\n"
    "  tr { display: block; padding: .4em 0; border-top: 1px solid var(--line) }\n"
    "  td { display: block; padding: 0; border: 0 }\n"
    "  td[data-title]::before { content: attr(data-title) ': '; color: var(--soft) } }\n"
    "@media print { nav { display: none } ::details-content { content-visibility: visible } }\n";

static void put_cell(FILE *to, const char *title, const char *text)
{
    html_printf(to, "<td data-title=\"%s\"><bdi>%s</bdi></td>", title, text);
}

static void put_stuck(FILE *to, const struct survey *s)
{
    const json_t *stuck = json_object_get(s->advice, "stuck");
    if (json_array_size(stuck) == 0) {
        fputs("<p>None: every VM could move to another host.</p>\n", to);
        return;
    }
    fputs("<table><thead><tr><th>VM</th><th>Host</th><th>Reason</th><th>Remedy</th></tr>"
          "</thead>\n",
          to);
    JSON_EACH (one, stuck) {
        html_printf(to, "<tr><td><bdi>%s</bdi></td>", text_or(one, "vm", "?"));
        put_cell(to, "Host", text_or(one, "host", "?"));
        put_cell(to, "Reason", text_or(one, "message", "?"));
        put_cell(to, "Remedy", text_or(one, "relax", "–"));
        fputs("</tr>\n", to);
    }
    fputs("</table>\n", to);
}

/* ---- moves ---- */

static void put_move(FILE *to, const struct survey *s, const json_t *move)
{
    _cleanup_(freep) char *command = survey_command(move, s->uris);
    fprintf(to, "<li><small>Step %lld</small> <strong>", (long long)number_at(move, "step"));
    html_printf(to, "<bdi>%s</bdi></strong> from <bdi>%s</bdi> to <bdi>%s</bdi>: ",
                text_or(move, "vm", "?"), text_or(move, "from", "?"), text_or(move, "to", "?"));
    html_printf(to, "%s<code>%s</code></li>\n", text_or(move, "reason", ""), command);
}

/* all: as in survey_policy.h. */
static void put_moves(FILE *to, const struct survey *s, const json_t *all)
{
    const json_t *moves = json_object_get(all, "moves");
    size_t n = json_array_size(moves);
    if (n == 0) {
        fputs("<p>No VM would move.</p>\n", to);
        return;
    }
    survey_put_changes(to, s, all);
    fprintf(to,
            "<details%s><summary>Commands for %zu move%s, %s in total</summary>\n<p>This order is "
            "safe. "
            "Moves of one step may run at the same time; wait for them to finish before you start "
            "the next step.</p>\n"
            "<ol class=\"moves\">\n",
            n <= MOVES_UNFOLDED ? " open" : "", n, n == 1 ? "" : "s",
            MS_TEXT(number_at(all, "ms")));
    JSON_EACH (one, moves)
        put_move(to, s, one);
    fputs("</ol></details>\n", to);
}

static void put_balance(FILE *to, const struct survey *s)
{
    put_moves(to, s, json_object_get(s->advice, "balance"));
}

static void put_night(FILE *to, const struct survey *s)
{
    const json_t *night = json_object_get(s->advice, "night"), *hosts = json_at(night, "hosts");
    if (json_array_size(hosts) == 0) {
        fprintf(to, "<p>%s</p>\n", survey_no_standby(s->advice));
        return;
    }
    _cleanup_(freep) char *names = survey_names(hosts, 6);
    int64_t watts = number_at(night, "watts");
    html_printf(to, "<p>%s", names);
    fprintf(to,
            " could enter standby. That saves about <strong>%lld&nbsp;W, or %s&nbsp;kWh per "
            "night</strong>. The estimate assumes a constant load",
            (long long)watts, MILLI_TEXT(milli_at(night, "kwh")));
    if (json_is_true(json_at(night, "assumed")))
        fprintf(to, ", and %d&nbsp;W for an idle host without a power sensor",
                ENERGY_ASSUMED_IDLE_WATTS);
    _cleanup_(freep) char *hours = survey_format_nightly_power_saving(night);
    html_printf(to, ". %s</p>\n", hours);
    put_moves(to, s, night);
}

static void put_policy(FILE *to, const struct survey *s)
{
    put_moves(to, s, json_object_get(s->advice, "policy"));
}

/* ---- the rest ---- */

static void put_differences(FILE *to, const struct survey *s)
{
    const json_t *differences = json_object_get(s->advice, "differences");
    if (json_array_size(differences) == 0) {
        fputs("<p>The hosts do not differ in networks, shared storage, CPU model, QEMU or "
              "libvirt.</p>\n",
              to);
        return;
    }
    fputs("<table><thead><tr><th>Item</th><th>Present on</th><th>Missing on</th></tr></thead>\n",
          to);
    JSON_EACH (one, differences) {
        _cleanup_(freep) char *on = survey_names(json_object_get(one, "on"), 6),
                              *off = survey_names(json_object_get(one, "not_on"), 6);
        html_printf(to, "<tr><td><bdi>%s</bdi></td>", text_or(one, "what", "?"));
        put_cell(to, "Present on", on);
        put_cell(to, "Missing on", off);
        fputs("</tr>\n", to);
    }
    fputs("</table>\n", to);
}

static void put_next(FILE *to, const struct survey *s)
{
    if (s->silent != NULL)
        fputs("<p>" SURVEY_UNSEEN "</p>\n", to);
    fputs("<p>With Skein installed, agents monitor temperature and load, propose such moves, and "
          "run them "
          "once an authorised user has approved them. One command drains a host for maintenance. "
          "Every move and every refusal comes with a reason. To install Skein on these hosts, "
          "run:</p>\n"
          "<p><code>skein setup ",
          to);
    html_printf(to, "%s</code></p>\n", s->hosts);
}

static void put_said(FILE *to, const struct survey *s)
{
    fputs("<ul class=\"said\">\n", to);
    JSON_EACH (one, s->sentences)
        html_printf(to, "<li>%s</li>\n", json_string_value(one));
    JSON_EACH (one, s->silent)
        html_printf(to, "<li><span class=\"no\">Not seen:</span> <bdi>%s</bdi> (%s).</li>\n",
                    text_or(one, "host", "?"), text_or(one, "why", "?"));
    fputs("</ul>\n", to);
}

static const struct section {
    const char *id, *title;
    void (*put)(FILE *to, const struct survey *s);
} sections[] = {
    {"hosts", "Hosts", survey_put_picture},
    {"stuck", "VMs that cannot move", put_stuck},
    {"balance", "Load balancing", put_balance},
    {"night", "Power saving", put_night},
    {"policy", "What your policy would do", put_policy},
    {"differences", "Differences between hosts", put_differences},
    {"failure", "Failure and maintenance", survey_put_host_table},
    {"next", "Next steps", put_next},
};

static bool is_shown(const struct section *section, const struct survey *s)
{
    if (section->put == put_night)
        return json_object_get(s->advice, "history") == NULL;
    return section->put != put_policy || json_object_get(s->advice, "policy") != NULL;
}

void survey_page(FILE *to, const struct survey *s)
{
    const char *at = TIME_TEXT(s->model->taken_at);
    _cleanup_(freep) char *styles =
        xasprintf("%s%s%s", survey_picture_style, style, history_page_style);
    const json_t *history = json_object_get(s->advice, "history");
    const struct section *end = sections + ARRAY_SIZE(sections);
    html_begin(to, "Fleet survey", styles);
    fprintf(to,
            "<main>\n<h1>%s</h1>\n<p class=\"why\">Surveyed on %.10s at %.5s UTC. Nothing "
            "was changed on any host.</p>\n",
            history != NULL ? "What Skein would have saved" : "Your fleet", at,
            at + strcspn(at, "T") + (strchr(at, 'T') != NULL));
    if (history != NULL) {
        history_put_page(to, history);
        fputs("<h2>The fleet today</h2>\n", to);
    } else {
        fputs("<p>" SURVEY_ONE_MOMENT "</p>\n", to);
    }
    put_said(to, s);
    fputs("<nav aria-label=\"Sections\">", to);
    for (const struct section *one = sections; one < end; one++)
        if (is_shown(one, s))
            fprintf(to, "<a href=\"#%s\">%s</a>", one->id, one->title);
    fputs("</nav>\n", to);
    for (const struct section *one = sections; one < end; one++) {
        if (!is_shown(one, s))
            continue;
        fprintf(to, "<h2 id=\"%s\">%s</h2>\n", one->id, one->title);
        one->put(to, s);
    }
    fputs("</main>\n", to);
    html_end(to);
}
