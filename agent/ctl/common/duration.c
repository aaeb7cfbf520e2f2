#include "agent/ctl/common/duration.h"

#include <strings.h>
#include <time.h>

#include "proto/base/quantity.h"
#include "proto/base/tidy.h"
#include "proto/base/util.h"

int duration_parse(const char *what, const char *text, int64_t max, int64_t *ret, struct err *err)
{
    struct err why;
    if (quantity_parse_whole(text, UNIT_SECONDS, 1, max, ret, &why) < 0)
        return err_set(err, ERR_INVALID, "%s %s", what, why.msg);
    return 0;
}

#define LOCAL_ZONE "local"

static bool local_offset(const char *zone, int64_t at, int64_t *ret)
{
    struct tm local;
    if (strcmp(zone, LOCAL_ZONE) != 0 || localtime_r(&(time_t){at}, &local) == NULL)
        return false;
    *ret = local.tm_gmtoff;
    return true;
}

static int read_time(const char *text, msec *ret, struct err *err)
{
    struct time_rules rules = {.zone_offset = local_offset};
    const char *after_date = text + strnlen(text, strlen("2026-12-24"));
    bool has_zone = after_date[strspn(after_date, "Tt 0123456789:.")] != '\0';
    _cleanup_(freep) char *full = xasprintf("%s%s", text, has_zone ? "" : " " LOCAL_ZONE);
    return quantity_parse_time(full, rules, ret, err);
}

/* Parses a time of day, days_ago days before now. `clock` may have a zone; "" means midnight. */
static int read_time_on(int days_ago, const char *clock, msec now, msec *ret, struct err *err)
{
    struct tm day;
    localtime_r(&(time_t){now / 1000}, &day);
    day.tm_mday -= days_ago;
    timegm(&day); /* normalises the date */
    _cleanup_(freep) char *text =
        xasprintf("%04d-%02d-%02d %s", day.tm_year + 1900, day.tm_mon + 1, day.tm_mday, clock);
    return read_time(text, ret, err);
}

/* Parses a point in time. Returns 1 on success, 0 if the text is not a time, or -1 on an error. */
static int read_start(const char *text, msec now, msec *ret, struct err *err)
{
    static const char *const days[] = {"today", "yesterday"};
    size_t digits = strspn(text, "0123456789");
    for (size_t i = 0; i < ARRAY_SIZE(days); i++)
        if (strncasecmp(text, days[i], strlen(days[i])) == 0)
            return read_time_on((int)i, text + strlen(days[i]), now, ret, err) < 0 ? -1 : 1;
    if (digits == 0 || (text[digits] != '-' && text[digits] != ':'))
        return 0;
    if (text[digits] == '-')
        return read_time(text, ret, err) < 0 ? -1 : 1;
    if (read_time_on(0, text, now, ret, err) < 0 ||
        (*ret > now && read_time_on(1, text, now, ret, err) < 0))
        return -1;
    return 1;
}

int duration_parse_since_option(const char *what, const char *text, msec now, int64_t max,
                                int64_t *ret, struct err *err)
{
    _cleanup_(freep) char *clean = text_trim(xstrdup(text));
    msec start = 0;
    tzset();
    int rc = read_start(clean, now, &start, err);
    if (rc == 0 && duration_parse(what, text, max, ret, err) == 0)
        return 0;
    if (rc == 0 && strspn(clean, "+.0123456789") == 0)
        return err_set(err, ERR_INVALID,
                       "%s '%.40s' is not a time such as 90m, 22:00, yesterday or 2026-12-24", what,
                       text);
    if (rc == 0)
        return -ERR_INVALID;
    if (rc < 0)
        return err_wrap(err, "%s", what);
    if (start > now)
        return err_set(err, ERR_INVALID, "%s '%.40s' is in the future", what, text);
    *ret = MIN((now - start) / 1000 + 1, max);
    return 0;
}
