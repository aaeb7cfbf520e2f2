#include "proto/base/quantity.h"

#include <errno.h>
#include <strings.h>

#include "proto/base/texts.h"
#include "proto/base/tidy.h"

#define DAY_MS 86400e3
#define MIB 1048576.0

struct suffix {
    const char *names; /* each name has a space on both sides */
    double factor;     /* the unit's size in milliseconds, bytes or Mbit/s */
};

static const struct suffix durations[] = {
    {" ms msec millisecond milliseconds ", 1},
    {" s sec secs second seconds ", 1e3},
    {" m min mins minute minutes ", 60e3},
    {" h hr hrs hour hours ", 3600e3},
    {" d day days ", DAY_MS},
    {" w week weeks ", 7 * DAY_MS},
    {NULL, 0},
};

static const struct suffix sizes[] = {
    {" k ki kib ", 1024},     {" m mi mib ", MIB}, {" g gi gib ", 1024 * MIB},
    {" t ti tib ", MIB *MIB}, {NULL, 0},
};

/* Units of network speed. MB/s is not accepted, because it differs from Mb/s only in case. */
static const struct suffix speeds[] = {
    {" m mbit mbit/s mbps ", 1},
    {" g gbit gbit/s gbps ", 1e3},
    {NULL, 0},
};

static const struct {
    struct suffix unit;
    const struct suffix *suffixes;
    const char *examples;
} kinds[] = {
    [UNIT_MILLISECONDS] = {{"milliseconds", 1}, durations, "a duration such as 300ms or 2s"},
    [UNIT_SECONDS] = {{"seconds", 1e3}, durations, "a duration such as 90s, 30m, 2h or 7d"},
    [UNIT_DAYS] = {{"days", DAY_MS}, durations, "a duration such as 14d or 2w"},
    [UNIT_MIB] = {{"MiB", MIB}, sizes, "a size such as 512M or 8G"},
    [UNIT_MBPS] = {{"Mbit/s", 1}, speeds, "a speed such as 500 Mbit/s or 10 Gbit/s"},
};

/* Returns 0 if the word is not one of the suffixes. */
static double factor_of(const struct suffix *suffixes, const char *word, size_t len)
{
    _cleanup_(freep) char *padded = xasprintf(" %.*s ", (int)len, word);
    for (; suffixes->names != NULL; suffixes++)
        if (strcasestr(suffixes->names, padded) != NULL)
            return suffixes->factor;
    return 0;
}

/* Reads digits with an optional fraction. strtod() would also accept signs, exponents and "inf". */
static const char *read_decimal(const char *p, double *ret)
{
    double digits = 0, divisor = 1;
    bool fraction = false;
    for (; (*p >= '0' && *p <= '9') || (*p == '.' && !fraction); p++) {
        divisor *= fraction ? 10 : 1;
        fraction = fraction || *p == '.';
        digits = *p == '.' ? digits : digits * 10 + (*p - '0');
    }
    *ret = digits / divisor;
    return p;
}

static int refuse(const char *text, enum quantity_unit unit, const char *cause, struct err *err)
{
    return err_set(err, ERR_INVALID, "'%.40s' is not %s%s%s", text, kinds[unit].examples,
                   cause[0] != '\0' ? ": " : "", cause);
}

int quantity_parse(const char *text, enum quantity_unit unit, double *ret, struct err *err)
{
    _cleanup_(freep) char *clean = text_trim(xstrdup(text));
    const char *p = clean + (clean[0] == '+');
    double sum = 0, previous = 0;
    if (strchr(clean, ',') != NULL)
        return refuse(text, unit, "write decimals with a point, and no separators", err);
    do {
        double number;
        if (strspn(p + (*p == '.'), DIGITS) == 0 || strspn(p, DIGITS ".") > 18)
            return refuse(text, unit, "", err);
        p = read_decimal(p, &number);
        p += strspn(p, " ");
        size_t len = strspn(p, LETTERS "/");
        double factor = len > 0 ? factor_of(kinds[unit].suffixes, p, len) : kinds[unit].unit.factor;
        if (len == 0 && (previous > 0 || *p != '\0'))
            return refuse(text, unit, "each number needs a unit", err);
        if (unit == UNIT_MIB && len == 2 && (p[1] == 'B' || p[1] == 'b'))
            return refuse(text, unit, "GB and MB can be powers of 1000 or 1024, so write G or GiB",
                          err);
        if (factor <= 0 || (previous > 0 && kinds[unit].suffixes != durations))
            return refuse(text, unit, "", err);
        sum += number * factor;
        previous = factor;
        p += len + strspn(p + len, " ");
    } while (*p != '\0');
    *ret = sum / kinds[unit].unit.factor;
    return 0;
}

/* Names the limit in the largest unit that divides it. */
static int refuse_seconds(const char *text, int64_t max, struct err *err)
{
    static const struct {
        const char *name;
        int64_t seconds;
    } units[] = {{"day", 86400}, {"hour", 3600}, {"minute", 60}, {"second", 1}};

    size_t i = 0;
    while (i + 1 < ARRAY_SIZE(units) && max % units[i].seconds != 0)
        i++;
    long long n = max / units[i].seconds;
    return err_set(err, ERR_INVALID, "%.40s: must be between 1 second and %lld %s%s", text, n,
                   units[i].name, n == 1 ? "" : "s");
}

int quantity_parse_whole(const char *text, enum quantity_unit unit, int64_t min, int64_t max,
                         int64_t *ret, struct err *err)
{
    double value = 0;
    if (quantity_parse(text, unit, &value, err) < 0)
        return -ERR_INVALID;
    if (value >= (double)min && value <= (double)max) {
        int64_t whole = (int64_t)(value + 0.5);
        if (value - (double)whole < 1e-6 && (double)whole - value < 1e-6) {
            *ret = whole;
            return 0;
        }
    }
    if (unit == UNIT_SECONDS && min == 1 && (value < 1 || value > (double)max))
        return refuse_seconds(text, max, err);
    return err_set(err, ERR_INVALID, "%.40s: must be a whole number of %s from %lld to %lld", text,
                   kinds[unit].unit.names, (long long)min, (long long)max);
}

bool quantity_parse_count(const char *text, int64_t min, int64_t max, int64_t *ret)
{
    _cleanup_(freep) char *clean = text_trim(xstrdup(text));
    char *end;
    errno = 0;
    long long value = strtoll(clean, &end, 10);
    if (errno != 0 || end == clean || *end != '\0' || value < min || value > max)
        return false;
    *ret = value;
    return true;
}

/* Converts a local time. The offsets one day before and one day after are the two candidates. */
static int from_local(const char *text, const char *zone, struct time_rules rules, msec local,
                      msec *ret, struct err *err)
{
    int64_t offsets[2], actual, seconds = local / 1000;
    size_t n = 0;
    msec found = 0;
    if (rules.zone_offset == NULL || !rules.zone_offset(zone, seconds - 86400, &offsets[0]) ||
        !rules.zone_offset(zone, seconds + 86400, &offsets[1]))
        return err_set(err, ERR_INVALID,
                       "\"%.40s\" is not a known time zone; use %san offset such as +01:00", zone,
                       rules.zone_offset != NULL ? "a name such as Europe/Berlin, or " : "");
    for (size_t i = 0; i < (offsets[0] == offsets[1] ? 1u : 2u); i++)
        if (rules.zone_offset(zone, seconds - offsets[i], &actual) && actual == offsets[i]) {
            found = local - offsets[i] * 1000;
            n++;
        }
    if (n != 1)
        return err_set(err, ERR_INVALID,
                       "\"%.60s\" %s, because the clocks change; use an offset such as +01:00",
                       text, n == 0 ? "does not exist" : "occurs twice");
    *ret = found;
    return 0;
}

int quantity_parse_time(const char *text, struct time_rules rules, msec *ret, struct err *err)
{
    enum { DATE = 10, MINUTES = 5 };

    _cleanup_(freep) char *clean = text_trim(xstrdup(text));
    const char *rest = clean + strnlen(clean, DATE);
    if (*rest == 'T' || *rest == 't')
        rest++;
    rest += strspn(rest, " ");
    int len = (int)strspn(rest, DIGITS ":.");
    const char *zone = rest + len + strspn(rest + len, " ");
    bool is_offset = zone[0] == '+' || zone[0] == '-';
    bool is_utc = zone[0] == '\0' || strcasecmp(zone, "Z") == 0 || strcasecmp(zone, "UTC") == 0;

    _cleanup_(buf_done) struct buf full = {0};
    buf_addf(&full, "%.*sT%s", DATE, clean, strspn(rest, DIGITS) == 1 ? "0" : "");
    if (len == 0)
        buf_adds(&full, rules.date_means_end ? "23:59:59" : "00:00:00");
    buf_addf(&full, "%.*s%s", len, rest, len > 0 && len <= MINUTES ? ":00" : "");
    if (is_offset && strlen(zone) >= 3)
        buf_addf(&full, "%.3s:%s", zone, zone[3] == '\0' ? "00" : zone + 3 + (zone[3] == ':'));
    else
        buf_adds(&full, is_offset ? zone : "Z");

    msec at;
    if (time_parse(full.data, &at, NULL) < 0)
        return err_set(err, ERR_INVALID,
                       "\"%.40s\" is not a time like 2026-11-22T01:30:00Z or \"2026-11-22 01:30\"",
                       text);
    if (!is_offset && !is_utc)
        return from_local(text, zone, rules, at, ret, err);
    *ret = at;
    return 0;
}
