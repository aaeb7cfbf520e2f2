#include "agent/ctl/inspect/measurements.h"

#include <langinfo.h>
#include <time.h>

#include "agent/ctl/common/duration.h"
#include "agent/ctl/show/table.h"
#include "agent/ctl/show/text.h"
#include "proto/base/clock.h"
#include "proto/canon.h"

#define SINCE_MAX_S ((int64_t)3650 * 86400)
#define TREND_COLUMNS 20
#define TREND_LEVELS 8

static const struct row {
    const char *series, *title;
    const char *unit; /* NULL: a size in MiB */
} rows[] = {
    {"cpu_percent", "CPU", "%"},
    {"cpu_steal_percent", "CPU contention", "%"},
    {"memory_mib", "Memory", NULL},
    {"io_mib_s", "Disk", "MiB/s"},
    {"net_mbps", "Network", "Mbit/s"},
    {"cpu_celsius", "CPU temperature", "C"},
    {"inlet_celsius", "Inlet air", "C"},
    {"outlet_celsius", "Outlet air", "C"},
    {"watts", "Power", "W"},
};

const char *measurements_format_time(msec wall, char ret[LOCAL_TIME_SIZE])
{
    time_t seconds = wall / 1000;
    struct tm local;
    if (wall < 0 || localtime_r(&seconds, &local) == NULL)
        return "-";
    return strftime(ret, LOCAL_TIME_SIZE, "%Y-%m-%d %H:%M", &local) > 0 ? ret : "-";
}

void measurements_print_period(const json_t *response)
{
    time_t until = time_at(response, "until") / 1000;
    struct tm local;
    printf("%s to %s %s\n", LOCAL_TIME_TEXT(time_at(response, "from")),
           LOCAL_TIME_TEXT(time_at(response, "until")),
           localtime_r(&until, &local) != NULL ? local.tm_zone : "");
}

int measurements_parse_time(const char *option, const char *text, int64_t *ret, struct err *err)
{
    *ret = 0;
    if (text == NULL)
        return 0;
    int rc = duration_parse_since_option(option, text, clock_wall() / 1000 * 1000, SINCE_MAX_S, ret,
                                         err);
    if (rc == 0 && consists_of(text, DIGITS, SIZE_MAX))
        fprintf(stderr, "note: %s %s means seconds; for days, write %s %sd\n", option, text, option,
                text);
    return rc;
}

int measurements_attach(const struct cli *cli, json_t *subject, const char *kind, const char *id,
                        int64_t seconds, struct err *err)
{
    if (seconds == 0)
        return 0;
    _cleanup_(freep) char *path =
        xasprintf("/v1/measurements?%s=%s&seconds=%lld", kind, id, (long long)seconds);
    _cleanup_json_ json_t *response = NULL;
    int rc = cli_get(cli, path, &response, err);
    if (rc == 0)
        json_object_set(subject, "measurements", response);
    return rc;
}

/* Draws the maxima as a line of bars from 0 to the highest value. A gap stays blank. */
static json_t *trend_text(const json_t *series)
{
    static const char *const bars[TREND_LEVELS] = {"▁", "▂", "▃", "▄", "▅", "▆", "▇", "█"};
    static const char *const ascii[TREND_LEVELS] = {"_", ".", ":", "-", "=", "+", "*", "#"};
    const char *const *levels = strcmp(nl_langinfo(CODESET), "UTF-8") == 0 ? bars : ascii;
    const json_t *maxima = json_at(series, "max");
    size_t n = json_array_size(maxima), columns = MIN(n, (size_t)TREND_COLUMNS);
    milli top = MAX(milli_at(series, "overall.max"), 1);
    _cleanup_(buf_done) struct buf text = {0};
    for (size_t column = 0; column < columns; column++) {
        milli peak = -1;
        for (size_t i = column * n / columns; i < (column + 1) * n / columns; i++)
            if (json_is_number(json_array_get(maxima, i)))
                peak = MAX(peak, canon_to_milli(json_array_get(maxima, i)));
        int64_t level = sat_mul(MIN(peak, top), TREND_LEVELS - 1) / top;
        buf_adds(&text, peak < 0 ? " " : levels[level]);
    }
    return json_sprintf("[%s]", or_empty(text.data));
}

static json_t *value_text(const struct row *row, const json_t *series, const char *path)
{
    if (row->unit == NULL)
        return json_string(MIB_TEXT(number_at(series, path)));
    return json_sprintf("%s %s", MILLI_TEXT(milli_at(series, path)), row->unit);
}

static void print_state(const json_t *all, const char *name, const char *title)
{
    const json_t *series = json_object_get(all, name);
    /* Thousandths of the measured seconds are milliseconds. */
    msec duration = sat_mul(milli_at(series, "overall.mean"), number_at(series, "overall.seconds"));
    if (series != NULL && duration > 0)
        printf("%s for %s\n", title, MS_TEXT(duration));
}

void measurements_print(const json_t *subject)
{
    static const struct table_column columns[] = {
        {"METRIC", .path = "title"},
        {"MEAN", .path = "mean", .right = true},
        {"HIGHEST", .path = "max", .right = true},
        {"HIGHEST AT", .path = "at"},
        {"TREND", .path = "trend"},
    };
    const json_t *response = json_at(subject, "measurements"), *all = json_at(response, "series");
    _cleanup_json_ json_t *lines = json_array();
    if (response == NULL)
        return;
    printf("\nIn steps of %s, from ", MS_TEXT(sat_mul(number_at(response, "step_seconds"), 1000)));
    measurements_print_period(response);
    for (const struct row *row = rows; row < rows + ARRAY_SIZE(rows); row++) {
        const json_t *series = json_object_get(all, row->series);
        if (series == NULL)
            continue;
        json_array_append_new(lines, json_pack("{s:s, s:o, s:o, s:s, s:o}", "title", row->title,
                                               "mean", value_text(row, series, "overall.mean"),
                                               "max", value_text(row, series, "overall.max"), "at",
                                               LOCAL_TIME_TEXT(time_at(series, "overall.max_at")),
                                               "trend", trend_text(series)));
    }
    table_print_all(stdout, columns, ARRAY_SIZE(columns), lines, false);
    if (json_object_size(all) == 0)
        puts("Nothing was measured in this period.");
    print_state(all, "standby", "In standby");
    print_state(all, "offline", "Offline");
    print_state(all, "out_of_service", "Cordoned, draining or in maintenance");
}
