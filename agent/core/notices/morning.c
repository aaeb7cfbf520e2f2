#include "agent/core/notices/morning.h"

#include "proto/base/util.h"
#include "proto/json_read.h"
#include "proto/summary_text.h"

#define ITEMS_MAX 5 /* of each list, so that the summary fits into one chat message */

static double real_at(const json_t *doc, const char *path)
{
    return json_number_value(json_at(doc, path));
}

static const char *plural(double n)
{
    return n == 1 ? "" : "s";
}

static void add_alarm_counts(struct buf *text, const json_t *alarms)
{
    size_t n = json_array_size(alarms), open = 0;
    JSON_EACH (alarm, alarms)
        open += text_at(alarm, "until") == NULL;
    if (n == 0)
        buf_adds(text, "no alarms");
    else
        buf_addf(text, "%zu alarm%s (%zu open)", n, plural((double)n), open);
}

char *morning_make_subject(const json_t *summary)
{
    struct buf text = {0};
    double migrations = real_at(summary, "migrations.succeeded");
    buf_adds(&text, "summary of last night: ");
    if (real_at(summary, "saving.kwh") > 0)
        buf_addf(&text, "%.1f kWh saved, ", real_at(summary, "saving.kwh"));
    buf_addf(&text, "%.0f migration%s, ", migrations, plural(migrations));
    add_alarm_counts(&text, json_at(summary, "alarms"));
    return buf_take(&text);
}

static json_t *describe_alarm(const json_t *alarm)
{
    return json_sprintf("- %s %s: %s", text_at(alarm, "until") == NULL ? "open" : "resolved",
                        text_of(alarm, "severity"), text_of(alarm, "message"));
}

static json_t *describe_standby(const json_t *host)
{
    return json_sprintf("- %s: %.1f h", text_of(host, "host"), real_at(host, "hours"));
}

static json_t *describe_plans(const json_t *policy)
{
    _cleanup_(freep) char *text = summary_describe_plans(policy);
    return json_sprintf("- %s", text);
}

static void add_list(json_t *paragraphs, const char *title, const json_t *items,
                     json_t *(*describe)(const json_t *item))
{
    size_t n = json_array_size(items);
    if (n == 0)
        return;
    json_t *lines = json_pack("[s]", title);
    for (size_t i = 0; i < n && i < ITEMS_MAX; i++)
        json_array_append_new(lines, describe(json_array_get(items, i)));
    if (n > ITEMS_MAX)
        json_array_append_new(lines, json_sprintf("- and %zu more", n - ITEMS_MAX));
    json_array_append_new(paragraphs, lines);
}

static json_t *list_figures(const json_t *summary)
{
    _cleanup_(freep) char *saving = summary_describe_saving(summary);
    _cleanup_(freep) char *migrations = summary_describe_migrations(summary);
    json_t *lines = json_pack("[o]", json_sprintf("Saving: %s", saving));
    _cleanup_(freep) char *expected = summary_compare_with_estimate(summary);
    if (expected != NULL)
        json_array_append_new(lines, json_sprintf("Expected: %s", expected));
    if (json_array_size(json_at(summary, "standby")) > 0)
        json_array_append_new(lines,
                              json_sprintf("Baseline: %s", text_of(summary, "saving.baseline")));
    json_array_append_new(lines, json_sprintf("Migrations: %s", migrations));
    if (text_at(summary, "hottest.host") != NULL)
        json_array_append_new(lines,
                              json_sprintf("Hottest: %s, %.0f °C", text_of(summary, "hottest.host"),
                                           real_at(summary, "hottest.celsius")));
    if (text_at(summary, "busiest.host") != NULL)
        json_array_append_new(lines, json_sprintf("Busiest: %s, %.0f %% CPU",
                                                  text_of(summary, "busiest.host"),
                                                  real_at(summary, "busiest.percent")));
    return lines;
}

json_t *morning_make_paragraphs(const json_t *summary)
{
    json_t *paragraphs = json_array();
    add_list(paragraphs, "Alarms:", json_at(summary, "alarms"), describe_alarm);
    json_array_append_new(paragraphs, list_figures(summary));
    add_list(paragraphs, "In standby:", json_at(summary, "standby"), describe_standby);
    add_list(paragraphs, "Automatic plans in 24 hours:", json_at(summary, "automatic_plans"),
             describe_plans);
    json_array_append_new(paragraphs, json_pack("[s]", "For details, run: skein summary"));
    return paragraphs;
}
