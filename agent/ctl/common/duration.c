#include "agent/ctl/common/duration.h"

#include <ctype.h>
#include <strings.h>
#include <time.h>

#include "planner/worker/api/zone.h"
#include "proto/base/quantity.h"
#include "proto/base/texts.h"
#include "proto/base/time_of_day.h"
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
    if (strcmp(zone, LOCAL_ZONE) != 0)
        return zone_offset(zone, at, ret);
    if (localtime_r(&(time_t){at}, &local) == NULL)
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

/* Parses a time of day, `days` days after today. `clock` may have a zone; "" means midnight. */
static int read_time_on(struct tm today, int days, const char *clock, msec *ret, struct err *err)
{
    char date[32];
    today.tm_mday += days;
    timegm(&today); /* normalises the date */
    strftime(date, sizeof date, "%F", &today);
    _cleanup_(freep) char *text = xasprintf("%s %s", date, clock);
    return read_time(text, ret, err);
}

/* Parses a point in time. A weekday or a time of day alone means its last occurrence if direction
 * is -1, and its next if it is 1. Returns 1, 0 if the text is not a time, or -1 on an error. */
static int read_point(const char *typed, msec now, int direction, msec *ret, struct err *err)
{
    static const char *const days[] = {"yesterday", "today", "tomorrow"};
    _cleanup_(freep) char *text = time_of_day_to_24h(typed);
    struct tm today, named;
    if (strcasecmp(text, "now") == 0) {
        *ret = now;
        return 1;
    }
    tzset();
    localtime_r(&(time_t){now / 1000}, &today);
    for (int i = 0; i < (int)ARRAY_SIZE(days); i++)
        if (strncasecmp(text, days[i], strlen(days[i])) == 0)
            return read_time_on(today, i - 1, text + strlen(days[i]), ret, err) < 0 ? -1 : 1;
    size_t digits = strspn(text, "0123456789");
    if (digits > 0 && text[digits] == '-')
        return read_time(text, ret, err) < 0 ? -1 : 1;
    const char *after_day = strptime(text, "%a", &named);
    if (after_day != NULL ? isalpha((unsigned char)*after_day) : digits == 0 || text[digits] != ':')
        return 0;
    for (int day = 0;; day += direction) {
        if (after_day != NULL && (today.tm_wday + day + 14) % 7 != named.tm_wday)
            continue;
        if (read_time_on(today, day, after_day != NULL ? after_day : text, ret, err) < 0)
            return -1;
        if ((*ret - now) * direction >= 0)
            return 1;
    }
}

int duration_parse_next_time(const char *text, msec now, msec *ret, struct err *err)
{
    if (text[0] == '+' || strncasecmp(text, "in ", strlen("in ")) == 0) {
        int64_t seconds = 0;
        const char *delay = text + (text[0] == '+' ? 1 : strlen("in "));
        if (delay[strspn(delay, " .0123456789")] == '\0') /* shutdown(8) would take minutes */
            return err_set(err, ERR_INVALID, "'%.40s' needs a unit, as in +30m or +2h", text);
        if (duration_parse("the delay", delay, INT32_MAX, &seconds, err) < 0)
            return -(int)err->code;
        *ret = now + seconds * 1000;
        return 0;
    }
    int rc = read_point(text, now, 1, ret, err);
    if (rc == 0)
        return err_set(err, ERR_INVALID,
                       "'%.40s' is not a time like 22:00, 'sat 06:00' or '2026-12-24 22:00'", text);
    return rc < 0 ? -(int)err->code : 0;
}

bool duration_until(const char *text, msec now, msec *ret)
{
    msec end = 0;
    bool is_ahead = read_point(text, now, 1, &end, &(struct err){0}) > 0 && end > now;
    *ret = (end - now + 59999) / 60000 * 60000;
    return is_ahead;
}

int duration_parse_since_option(const char *what, const char *text, msec now, int64_t max,
                                int64_t *ret, struct err *err)
{
    _cleanup_(freep) char *clean = time_of_day_to_24h(text);
    char *ago = strcasestr(clean, " ago");
    msec start = 0;
    if (ago != NULL && ago[strlen(" ago")] == '\0')
        *ago = '\0';
    char *unit = NULL;
    long years = strtol(clean, &unit, 10);
    unit += strspn(unit, " ");
    if (years > 0 && (text_is(unit, "y") || text_is(unit, "year") || text_is(unit, "years"))) {
        *ret = MIN(sat_mul(years, (int64_t)365 * 86400), max);
        return 0;
    }
    int rc = read_point(clean, now, -1, &start, err);
    bool is_decimal = strchr(clean, '.') != NULL && clean[strspn(clean, ".0123456789")] == '\0';
    if (rc == 0 && !is_decimal && strspn(clean, "+.0123456789") > 0) /* "22.00" is a time of day */
        return duration_parse(what, clean, max, ret, err);
    if (rc == 0)
        return err_set(err, ERR_INVALID,
                       "%s '%.40s' is not a time like 90m, 22:00, yesterday or 2026-12-24", what,
                       text);
    if (rc < 0)
        return err_wrap(err, "%s", what);
    if (start > now)
        return err_set(err, ERR_INVALID, "%s '%.40s' is in the future", what, text);
    *ret = MIN((now - start) / 1000 + 1, max);
    return 0;
}
