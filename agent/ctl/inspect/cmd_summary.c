/* skein summary: what happened in the last night, and what it saved. */
#include "agent/ctl/common/declare.h"
#include "agent/ctl/common/dispatch.h"
#include "agent/ctl/inspect/measurements.h"
#include "agent/ctl/show/local_time.h"
#include "agent/ctl/show/text.h"
#include "proto/canon.h"
#include "proto/summary_text.h"

#define LINES_MAX 12 /* of one list, without -o wide */
#define GAP_MIN_MS 300000

/* Only the first line of a list has the label. */
static void print_label(const char *label, size_t line)
{
    printf("%-11s ", line == 0 ? label : "");
}

static void print_remainder(const json_t *list, size_t shown)
{
    if (json_array_size(list) <= shown)
        return;
    print_label("", 0);
    printf("and %zu more; use -o wide to see all\n", json_array_size(list) - shown);
}

static void print_saving(const json_t *summary)
{
    _cleanup_(freep) char *saving = summary_describe_saving(summary);
    print_label("saving", 0);
    puts(saving);
    _cleanup_(freep) char *expected = summary_compare_with_estimate(summary);
    if (expected != NULL) {
        _cleanup_(freep) char *local = local_time_convert(expected);
        print_label("expected", 0);
        puts(local);
    }
    if (text_at(summary, "saving.power") != NULL) {
        print_label("baseline", 0);
        puts(text_of(summary, "saving.baseline"));
    }
    if (milli_at(summary, "saving.used_kwh") > 0) {
        print_label("used", 0);
        printf("%.2f kWh\n", json_number_value(json_at(summary, "saving.used_kwh")));
    }
}

static void print_standby(const json_t *hosts, size_t limit)
{
    for (size_t i = 0; i < MIN(json_array_size(hosts), limit); i++) {
        const json_t *host = json_array_get(hosts, i), *periods = json_at(host, "periods");
        size_t n = json_array_size(periods);
        print_label("standby", i);
        printf("%s for %s", text_of(host, "host"), MS_TEXT(sat_mul(milli_at(host, "hours"), 3600)));
        if (n > 1)
            printf(" in %zu periods", n);
        if (n > 0)
            printf(", from %s to %s", LOCAL_TIME_TEXT(time_at(json_array_get(periods, 0), "from")),
                   LOCAL_TIME_TEXT(time_at(json_array_get(periods, n - 1), "until")));
        putchar('\n');
    }
    print_remainder(hosts, limit);
}

static void print_peak(const json_t *summary, const char *name, const char *key, const char *unit)
{
    const json_t *peak = json_at(summary, name);
    if (!json_is_object(peak))
        return;
    print_label(name, 0);
    printf("%s, %s %s at %s\n", text_of(peak, "host"), MILLI_TEXT(milli_at(peak, key)), unit,
           LOCAL_TIME_TEXT(time_at(peak, "at")));
}

static void print_alarms(const json_t *alarms, size_t limit)
{
    if (json_array_size(alarms) == 0) {
        print_label("alarms", 0);
        puts("none");
    }
    for (size_t i = 0; i < MIN(json_array_size(alarms), limit); i++) {
        const json_t *alarm = json_array_get(alarms, i);
        msec from = time_at(alarm, "from"), until = time_at(alarm, "until");
        print_label("alarms", i);
        if (until == QUANTITY_UNKNOWN)
            printf("OPEN since %s", LOCAL_TIME_TEXT(from));
        else
            printf("%s for %s", LOCAL_TIME_TEXT(from), AGE_TEXT(sat_sub(until, from)));
        printf(": %s\n", text_of(alarm, "message"));
    }
    print_remainder(alarms, limit);
}

static void print_summary(const json_t *summary, size_t limit)
{
    _cleanup_(freep) char *migrations = summary_describe_migrations(summary);
    const char *period = text_of(summary, "period");
    msec gap = sat_sub(sat_sub(time_at(summary, "until"), time_at(summary, "from")),
                       sat_mul(number_at(summary, "recorded_seconds"), 1000));
    print_label(strcmp(period, "custom") == 0 ? "period" : period, 0);
    measurements_print_period(summary);
    if (gap >= GAP_MIN_MS) {
        print_label("gap", 0);
        printf("%s without measurements\n", MS_TEXT(gap));
    }
    print_saving(summary);
    print_standby(json_at(summary, "standby"), limit);
    print_label("migrations", 0);
    puts(migrations);
    JSON_EACH_AT (i, policy, json_at(summary, "automatic_plans")) {
        _cleanup_(freep) char *plans = summary_describe_plans(policy);
        print_label("automatic", i);
        printf("%s in 24 hours\n", plans);
    }
    print_peak(summary, "hottest", "celsius", "C");
    print_peak(summary, "busiest", "percent", "% CPU");
    print_alarms(json_at(summary, "alarms"), limit);
}

struct summary_args {
    const char *since;
};

CLI_COMMAND(
    cmd_summary, struct summary_args, a, (.name = "summary", .formats = CLI_JSON | CLI_WIDE),
    "usage: skein summary [--since TIME] [-o table|wide|json]\n\n"
    "Show what happened last night: the energy saved, the hosts in standby, the migrations, the\n"
    "hottest and busiest moments, and the alarms. During a night, show that night so far.\n\n"
    "The night has the hours and the time zone of the power policy, unless the cluster setting\n"
    "summary.night is set. energy.price adds the saving in money.\n\n",
    OPTION("--since TIME", a.since,
           "summarise the time since TIME instead, such as 7d, 22:00 or monday"),
    HELP_ENTRY("-o wide", "do not shorten long lists"),
    EXAMPLES("  skein summary\n"
             "  skein summary --since 30d -o json | jq .saving.kwh\n"))
{
    _cleanup_json_ json_t *summary = NULL;
    int64_t seconds = 0;
    if (measurements_parse_time("--since", a.since, &seconds, err) < 0)
        return cli_usage(cli, "%s", err->msg);
    _cleanup_(freep) char *path = seconds > 0
                                      ? xasprintf("/v1/summary?seconds=%lld", (long long)seconds)
                                      : xstrdup("/v1/summary?plans=1");
    if (cli_get(cli, path, &summary, err) < 0)
        return cli_failed(err);
    if (cli->format == CLI_JSON)
        cli_print_json(summary);
    else
        print_summary(summary, cli->format == CLI_WIDE ? SIZE_MAX : LINES_MAX);
    return 0;
}
