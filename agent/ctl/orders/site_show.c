/* site_show.c - the forecast and the report of a site drain, as text and as an HTML page. */
#include "agent/ctl/orders/site_drain.h"
#include "agent/ctl/show/html.h"
#include "agent/ctl/show/local_time.h"
#include "agent/ctl/show/table.h"
#include "agent/ctl/show/text.h"
#include "proto/base/shell.h"
#include "proto/canon.h"

static const struct table_column move_columns[] = {{.name = "WAVE", .right = true},
                                                   {.name = "VM"},
                                                   {.name = "FROM"},
                                                   {.name = "TO"},
                                                   {.name = "DATA", .right = true},
                                                   {.name = "DURATION", .right = true},
                                                   {.name = "DOWNTIME", .right = true},
                                                   {.name = "PLAN", .wide = true},
                                                   {.name = "RESULT", .wide = true, .wrap = true}};
static const struct table_column blocked_columns[] = {{.name = "VM"},
                                                      {.name = "HOST"},
                                                      {.name = "CODE"},
                                                      {.name = "REASON", .wrap = true},
                                                      {.name = "REMEDY", .wrap = true}};

static bool is_report(const json_t *doc)
{
    return json_path_equals(doc, "kind", "report");
}

/* ---- the content, which both forms share ---- */

/* "12 GiB", or with a measurement "11 GiB (12 GiB)". */
static json_t *figure(const json_t *o, const char *key)
{
    const char *(*format)(int64_t, char[TEXT_SIZE]) = strcmp(key, "mib") == 0 ? text_mib : text_ms;
    const json_t *measured = json_object_get(o, "measured");
    char a[TEXT_SIZE], b[TEXT_SIZE];
    const char *predicted = format(number_at(json_object_get(o, "predicted"), key), a);
    return measured == NULL
               ? json_string(predicted)
               : json_sprintf("%s (%s)", format(number_at(measured, key), b), predicted);
}

static json_t *move_rows(const json_t *doc)
{
    const json_t *waves = json_object_get(doc, "waves");
    json_t *rows = json_array();
    JSON_EACH_AT (i, wave, waves) {
        JSON_EACH (m, json_object_get(wave, "moves")) {
            bool is_undone = text_at(m, "rolled_back_by") != NULL;
            bool succeeded = json_path_equals(m, "state", "SUCCEEDED");
            const char *message = succeeded ? "" : text_of(m, "message");
            json_t *result =
                json_sprintf("%s%s%s%s", text_of(m, "state"), is_undone ? ", rolled back" : "",
                             message[0] != '\0' ? ": " : "", message);
            json_array_append_new(
                rows, json_pack("[o, s, s, s, o, o, o, s, o]", json_sprintf("%zu", i + 1),
                                text_or(m, "vm", "?"), text_or(m, "from", "?"),
                                text_or(m, "to", "?"), figure(m, "mib"), figure(m, "ms"),
                                figure(m, "downtime_ms"), text_of(wave, "plan"), result));
        }
    }
    return rows;
}

static json_t *blocked_rows(const json_t *doc)
{
    const json_t *blocked = json_object_get(doc, "blocked");
    json_t *rows = json_array();
    JSON_EACH (b, blocked) {
        if (is_report(doc) && json_path_equals(b, "code", "IN_FLIGHT"))
            continue; /* its wave lists it */
        json_array_append_new(rows, json_pack("[s, s, s, s, s]", text_or(b, "vm", "?"),
                                              text_or(b, "host", "?"), text_or(b, "code", "?"),
                                              text_or(b, "message", "?"), text_of(b, "remedy")));
    }
    return rows;
}

static json_t *link_sentence(const json_t *doc)
{
    int64_t mbps = number_at(doc, "link.mbps");
    const char *windows = text_at(doc, "link.windows");
    _cleanup_(freep) char *when =
        windows != NULL ? xasprintf(" Migrations start only during %s (UTC).", windows)
                        : xstrdup("");
    if (mbps != QUANTITY_UNKNOWN)
        return json_sprintf("The link has a budget of %lld Mbit/s.%s", (long long)mbps, when);
    return json_sprintf(
        "The link has no budget, so migrations may saturate it. To set one, run: %s.%s",
        SHELL("skein config set links.%s.%s.mbps MBIT_PER_SECOND", text_or(doc, "site", "?"),
              text_or(doc, "to_site", "?")),
        when);
}

static json_t *mapping_sentence(const json_t *m, const char *site)
{
    const char *kind = text_of(m, "kind"), *from = text_or(m, "from", "?");
    int64_t vms = number_at(m, "vms");
    _cleanup_(freep) char *rule = strcmp(kind, "replicated") == 0
                                      ? xasprintf("Storage %s is replicated", from)
                                      : xasprintf("%s %s is mapped to %s",
                                                  strcmp(kind, "network") == 0 ? "Network"
                                                  : from[0] == '/'             ? "Directory"
                                                                               : "Pool",
                                                  from, text_or(m, "to", "?"));
    if (vms == QUANTITY_UNKNOWN)
        return json_sprintf(
            "%s; the forecast cannot tell which VMs use a directory without a pool.", rule);
    if (vms == 0)
        return json_sprintf("%s, but no VM in %s uses %s; check the spelling.", rule, site, from);
    return json_sprintf("%s for %lld VM%s.", rule, (long long)vms, vms == 1 ? "" : "s");
}

/* Explains the migrations that make the totals misleading. */
static void add_exceptions(const json_t *doc, json_t *sentences)
{
    const json_t *waves = json_object_get(doc, "waves");
    size_t unmeasured = 0, undone = 0;
    JSON_EACH (wave, waves) {
        JSON_EACH (m, json_object_get(wave, "moves")) {
            undone += text_at(m, "rolled_back_by") != NULL;
            unmeasured += json_path_equals(m, "state", "SUCCEEDED") &&
                          number_at(m, "measured.mib") == QUANTITY_UNKNOWN;
        }
    }
    if (undone > 0)
        json_array_append_new(sentences,
                              json_sprintf("The totals include %zu migration%s rolled back.",
                                           undone, undone == 1 ? " that was" : "s that were"));
    if (unmeasured > 0)
        json_array_append_new(
            sentences, json_sprintf("The measured totals lack the data of %zu migration%s, for "
                                    "example because an agent restarted.",
                                    unmeasured, unmeasured == 1 ? "" : "s"));
}

static void add_report_sentences(const json_t *doc, json_t *sentences)
{
    const json_t *f = json_object_get(doc, "signed_forecast");
    json_array_append_new(sentences, json_string("Predictions are in brackets."));
    add_exceptions(doc, sentences);
    if (number_at(doc, "migrations") > number_at(doc, "vms"))
        json_array_append_new(
            sentences,
            json_sprintf(
                "The totals cover %lld migrations, because VMs that returned have moved again.",
                (long long)number_at(doc, "migrations")));
    if (json_is_object(f))
        json_array_append_new(
            sentences,
            json_sprintf("The forecast at the time of signing was %lld VM%s and %s in %s.",
                         (long long)number_at(f, "vms"), number_at(f, "vms") == 1 ? "" : "s",
                         MIB_TEXT(number_at(f, "mib")),
                         MS_TEXT(sat_mul(number_at(f, "seconds"), 1000))));
    json_array_append_new(sentences,
                          json_sprintf("VMs still in %s: %lld.", text_or(doc, "site", "?"),
                                       (long long)number_at(doc, "vms_left")));
    json_array_append_new(
        sentences,
        json_string(
            "To list any copied disks that the source hosts still keep, run: skein leftovers"));
}

static json_t *summary(const json_t *doc)
{
    _cleanup_json_ json_t *mib = figure(doc, "mib"), *ms = figure(doc, "ms"),
                          *downtime = figure(doc, "downtime_ms");
    size_t waves = json_array_size(json_object_get(doc, "waves"));
    int64_t vms = number_at(doc, "vms");
    json_t *sentences = json_pack(
        "[o]",
        json_sprintf("%lld VM%s %s in %zu wave%s: %s of data, %s of migration time, "
                     "longest downtime %s.",
                     (long long)vms, vms == 1 ? "" : "s", is_report(doc) ? "moved" : "can move",
                     waves, waves == 1 ? "" : "s", json_string_value(mib), json_string_value(ms),
                     json_string_value(downtime)));
    if (is_report(doc))
        add_report_sentences(doc, sentences);
    else if (waves > 0)
        json_array_append_new(sentences,
                              json_sprintf("If the drain starts now, it ends in about %s, at %s.",
                                           MS_TEXT(time_at(doc, "ends_at") - time_at(doc, "at")),
                                           LOCAL_TIMESTAMP(time_at(doc, "ends_at"))));
    json_array_append_new(sentences, link_sentence(doc));
    JSON_EACH (mapping, json_object_get(doc, "mappings"))
        json_array_append_new(sentences, mapping_sentence(mapping, text_or(doc, "site", "?")));
    return sentences;
}

/* ---- text ---- */

static void print_rows(FILE *to, const struct table_column *columns, size_t n, bool wide,
                       const json_t *rows)
{
    struct table *t = table_new(columns, n, wide);
    JSON_EACH (row, rows) {
        table_line(t);
        for (size_t k = 0; k < n; k++)
            table_set(t, k, json_string_value(json_array_get(row, k)));
    }
    table_print(t, to);
}

void site_print(FILE *to, const json_t *doc)
{
    _cleanup_json_ json_t *safe = text_sanitize_json_copy(doc);
    _cleanup_json_ json_t *moves = move_rows(safe), *blocked = blocked_rows(safe),
                          *sentences = summary(safe);
    print_rows(to, move_columns, ARRAY_SIZE(move_columns), is_report(safe), moves);
    JSON_EACH (sentence, sentences)
        fprintf(to, "%s\n", json_string_value(sentence));
    if (json_array_size(blocked) > 0)
        fprintf(to, "VMs that cannot move:\n");
    print_rows(to, blocked_columns, ARRAY_SIZE(blocked_columns), false, blocked);
    fflush(to);
}

/* ---- the page ---- */

static void write_rows(FILE *to, const char *title, const struct table_column *columns, size_t n,
                       bool wide, const json_t *rows)
{
    if (json_array_size(rows) == 0)
        return;
    fprintf(to, "<h2>%s</h2>\n<div class=\"wide\"><table>\n<tr>", title);
    for (size_t k = 0; k < n; k++)
        if (wide || !columns[k].wide)
            fprintf(to, "<th%s>%s</th>", columns[k].right ? " class=\"n\"" : "", columns[k].name);
    fputs("</tr>\n", to);
    JSON_EACH (row, rows) {
        fputs("<tr>", to);
        for (size_t k = 0; k < n && (wide || !columns[k].wide); k++) {
            fputs(columns[k].right ? "<td class=\"n\">" : "<td>", to);
            html_printf(to, "<bdi>%s</bdi></td>", json_string_value(json_array_get(row, k)));
        }
        fputs("</tr>\n", to);
    }
    fputs("</table></div>\n", to);
}

void site_write_page(FILE *to, const json_t *doc)
{
    _cleanup_json_ json_t *moves = move_rows(doc), *blocked = blocked_rows(doc),
                          *sentences = summary(doc);
    _cleanup_(freep) char *title =
        xasprintf("%s for the move from %s to %s", is_report(doc) ? "Report" : "Forecast",
                  text_or(doc, "site", "?"), text_or(doc, "to_site", "?"));
    html_begin(to, title, ".n { text-align: right; white-space: nowrap }\n");
    html_printf(to, "<h1>%s</h1>\n<p><small>As of %s</small></p>\n<ul>\n", title,
                text_or(doc, "at", "?"));
    JSON_EACH (sentence, sentences)
        html_printf(to, "<li>%s</li>\n", json_string_value(sentence));
    fputs("</ul>\n", to);
    write_rows(to, "VMs that cannot move", blocked_columns, ARRAY_SIZE(blocked_columns), false,
               blocked);
    write_rows(to, "Waves", move_columns, ARRAY_SIZE(move_columns), is_report(doc), moves);
    html_end(to);
}
