/* csv_time.c - the forms in which tables give a time. */
#include <math.h>
#include <stdio.h>
#include <time.h>

#include "planner/trace/csv_parts.h"
#include "proto/base/quantity.h"
#include "proto/base/time_of_day.h"

#define DAY_SECONDS 86400
#define YEAR_2100 4102444800.0 /* in seconds since 1970 */
#define SECONDS_MAX 1e11       /* a larger number counts milli-, micro- or nanoseconds */
/* Spreadsheets count the days since 30 December 1899. */
#define DAY_OF_1970 25569
#define DAY_OF_2000 36526
#define DAY_OF_2100 73051

static const struct {
    const char *name, *description;
} formats[] = {
    [TIME_DETECT] = {"", "dates"},
    [TIME_SECONDS] = {"seconds", "Unix times"},
    [TIME_DAYS] = {"days", "a spreadsheet's day numbers"},
    [TIME_DMY] = {"dmy", "day/month/year"},
    [TIME_MDY] = {"mdy", "month/day/year"},
};

enum time_format csv_find_time_format(const char *name)
{
    size_t i = FIND_INDEX_BY_TEXT(formats, ARRAY_SIZE(formats), name, or_empty(name));
    return i < ARRAY_SIZE(formats) ? (enum time_format)i : TIME_DETECT;
}

const char *csv_describe_time_format(enum time_format format)
{
    return formats[format].description;
}

static bool parse_plain_number(const char *text, double *ret)
{
    const char *suffix;
    return csv_parse_number(text, ret, &suffix) && *suffix == '\0';
}

/* Reads the three numbers of a date. Returns the text after them, or NULL. */
static const char *split_date(const char *text, int ret[3])
{
    for (int i = 0; i < 3; i++) {
        size_t digits = strspn(text, DIGITS);
        bool has_separator = strspn(text + digits, "-/.") == 1;
        if (digits == 0 || digits > 4 || (i < 2 && !has_separator))
            return NULL;
        ret[i] = (int)strtol(text, NULL, 10);
        text += digits + (i < 2);
    }
    return text;
}

enum time_format csv_detect_time_format(struct csv_cursor cursor, int column)
{
    _cleanup_(csv_row_done) struct csv_row row = {0};
    double first = NAN, number;
    while (csv_read_row(&cursor, &row)) {
        const char *text = csv_field(&row, column);
        int parts[3];
        if (parse_plain_number(text, &number)) {
            if (number < DAY_OF_2000 || number > DAY_OF_2100)
                return TIME_SECONDS;
            if (number != first && fabs(number - first) < 1)
                return TIME_DAYS;
            first = isnan(first) ? number : first;
        } else if (split_date(text, parts) == NULL || parts[0] > 31) {
            return TIME_DETECT; /* the order is clear */
        } else if (parts[0] > 12 || text[strspn(text, DIGITS)] == '.') {
            return TIME_DMY;
        } else if (parts[1] > 12) {
            return TIME_MDY;
        }
    }
    return TIME_DETECT;
}

static const char *read_named_month(const char *text, int ret[3])
{
    static const char *const forms[] = {"%d %b %Y", "%d-%b-%Y", "%b %d, %Y", "%b %d %Y",
                                        "%a, %d %b %Y"};
    for (size_t i = 0; i < ARRAY_SIZE(forms); i++) {
        struct tm date = {0};
        const char *rest = strptime(text, forms[i], &date);
        if (rest == NULL)
            continue;
        ret[0] = date.tm_year + 1900;
        ret[1] = date.tm_mon + 1;
        ret[2] = date.tm_mday;
        return rest;
    }
    return NULL;
}

/* A local time that a clock change repeats or skips takes one of the two offsets. */
static double local_to_utc(double local, const struct csv_options *options)
{
    int64_t offset = 0;
    for (int round = 0; round < 2 && options->time_zone != NULL; round++)
        options->zone_offset(options->time_zone, (int64_t)local - offset, &offset);
    return local - (double)offset;
}

static int refuse_time(const char *text, struct err *err)
{
    return err_set(err, ERR_INVALID,
                   "cannot read the time \"%.40s\"; use a form such as 2026-11-24 23:05:00 or "
                   "seconds since 1970, or choose another --time-column",
                   text);
}

static int parse_date(const char *text, enum time_format format, const struct csv_options *options,
                      double *ret, struct err *err)
{
    int parts[3];
    const char *rest = split_date(text, parts);
    bool is_year_last = rest != NULL && parts[0] <= 31;
    if (rest == NULL)
        rest = read_named_month(text, parts);
    if (rest == NULL)
        return refuse_time(text, err);
    int year = parts[0], month = parts[1], day = parts[2];
    if (is_year_last) {
        if (format != TIME_DMY && format != TIME_MDY)
            return err_set(err, ERR_INVALID,
                           "\"%.40s\" can begin with the day or the month; add --time-format dmy "
                           "or --time-format mdy",
                           text);
        year = parts[2];
        month = parts[format == TIME_DMY];
        day = parts[format == TIME_MDY];
    }
    _cleanup_(freep) char *clock = time_of_day_to_24h(rest + strspn(rest, "Tt, "));
    _cleanup_(freep) char *iso =
        xasprintf("%04d-%02d-%02d %s", year < 100 ? year + 2000 : year, month, day, clock);
    msec at;
    if (quantity_parse_time(iso, (struct time_rules){.zone_offset = options->zone_offset}, &at,
                            err) < 0)
        return refuse_time(text, err);
    bool has_zone = clock[strspn(clock, DIGITS ":.")] != '\0';
    *ret = has_zone ? (double)at / 1000 : local_to_utc((double)at / 1000, options);
    return 0;
}

int csv_parse_time(const char *text, enum time_format format, const struct csv_options *options,
                   uint32_t *ret_seconds, struct err *err)
{
    double at = 0;
    if (!parse_plain_number(text, &at)) {
        if (parse_date(text, format, options, &at, err) < 0)
            return -(int)err->code;
    } else if (format == TIME_DAYS) {
        at = local_to_utc(fmin((at - DAY_OF_1970) * DAY_SECONDS, SECONDS_MAX), options);
    } else if (format == TIME_SECONDS) {
        for (int i = 0; i < 3 && at >= SECONDS_MAX; i++)
            at /= 1000;
    } else {
        return err_set(err, ERR_INVALID,
                       "the time %.40s can count seconds or a spreadsheet's days; add "
                       "--time-format seconds or --time-format days",
                       text);
    }
    if (at < 0 || at > YEAR_2100)
        return refuse_time(text, err);
    *ret_seconds = (uint32_t)llround(at);
    return 0;
}
