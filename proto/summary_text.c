#include "proto/summary_text.h"

#include "proto/base/texts.h"
#include "proto/base/util.h"
#include "proto/json_read.h"

#define HOSTS_NAMED 4

static double real_at(const json_t *summary, const char *path)
{
    return json_number_value(json_at(summary, path));
}

char *summary_describe_saving(const json_t *summary)
{
    const char *power = text_at(summary, "saving.power");
    const char *currency = text_at(summary, "saving.currency");
    struct buf text = {0};
    if (number_at(summary, "recorded_seconds") <= 0)
        return xstrdup("unknown, because nothing was recorded");
    if (power == NULL)
        return xstrdup("none, because no host was in standby");
    if (text_is(power, "unknown"))
        return xstrdup("unknown, because the hosts in standby have no power readings");
    buf_addf(&text, "%.2f kWh", real_at(summary, "saving.kwh"));
    if (json_is_number(json_at(summary, "saving.money")))
        buf_addf(&text, " (%.2f%s%s)", real_at(summary, "saving.money"),
                 currency != NULL ? " " : "", or_empty(currency));
    buf_addf(&text, ", from %s power", power);
    if (real_at(summary, "saving.hours_without_power") > 0)
        buf_addf(&text, ", because %.1f host hours have no power readings",
                 real_at(summary, "saving.hours_without_power"));
    return buf_take(&text);
}

char *summary_compare_with_estimate(const json_t *summary)
{
    const char *missed = text_at(summary, "saving.missed");
    double estimate = real_at(summary, "saving.estimate_kwh");
    struct buf text = {0};
    if (estimate <= 0)
        return missed != NULL ? xasprintf("a saving, but %s", missed) : NULL;
    buf_addf(&text, "%.2f kWh in a whole night", estimate);
    if (json_is_number(json_at(summary, "saving.kwh")) &&
        number_at(summary, "recorded_seconds") > 0)
        buf_addf(&text, ", of which %.0f %% was saved",
                 100 * real_at(summary, "saving.kwh") / estimate);
    if (missed != NULL)
        buf_addf(&text, "; %s", missed);
    return buf_take(&text);
}

char *summary_describe_migrations(const json_t *summary)
{
    return xasprintf("%.0f succeeded, %.0f failed", real_at(summary, "migrations.succeeded"),
                     real_at(summary, "migrations.failed"));
}

char *summary_describe_plans(const json_t *policy)
{
    static const struct {
        const char *key, *noun;
    } counts[] = {{"plans", "plan"},      {"migrations", "migration"}, {"stops", "VM stop"},
                  {"starts", "VM start"}, {"standbys", "power-off"},   {"wake_ups", "wake-up"},
                  {"failures", "failure"}};

    struct buf text = {0};
    buf_adds(&text, text_of(policy, "policy"));
    for (size_t i = 0; i < ARRAY_SIZE(counts); i++) {
        long long n = json_integer_at_path(policy, counts[i].key);
        if (n > 0)
            buf_addf(&text, "%s %lld %s%s", i == 0 ? ":" : ",", n, counts[i].noun,
                     n == 1 ? "" : "s");
    }
    return buf_take(&text);
}

char *summary_describe_all(const json_t *summary)
{
    _cleanup_(freep) char *saving = summary_describe_saving(summary);
    _cleanup_(freep) char *migrations = summary_describe_migrations(summary);
    const json_t *alarms = json_at(summary, "alarms"), *standby = json_at(summary, "standby");
    struct buf text = {0};
    size_t open = 0;
    JSON_EACH (alarm, alarms)
        open += text_at(alarm, "until") == NULL;
    buf_addf(&text, "Saving: %s. Migrations: %s. Alarms: %zu open, %zu resolved", saving,
             migrations, open, json_array_size(alarms) - open);
    _cleanup_(freep) char *expected = summary_compare_with_estimate(summary);
    if (expected != NULL)
        buf_addf(&text, ". Expected: %s", expected);
    if (text_at(summary, "hottest.host") != NULL)
        buf_addf(&text, ". Hottest: %s, %.0f °C", text_of(summary, "hottest.host"),
                 real_at(summary, "hottest.celsius"));
    if (text_at(summary, "busiest.host") != NULL)
        buf_addf(&text, ". Busiest: %s, %.0f %% CPU", text_of(summary, "busiest.host"),
                 real_at(summary, "busiest.percent"));
    JSON_EACH_AT (i, host, standby)
        if (i < HOSTS_NAMED)
            buf_addf(&text, "%s%s %.1f h", i == 0 ? ". Standby: " : ", ", text_of(host, "host"),
                     real_at(host, "hours"));
    if (json_array_size(standby) > HOSTS_NAMED)
        buf_addf(&text, " and %zu more", json_array_size(standby) - HOSTS_NAMED);
    if (json_array_size(standby) > 0)
        buf_addf(&text, ". Baseline: %s", text_of(summary, "saving.baseline"));
    buf_adds(&text, ".");
    return buf_take(&text);
}
