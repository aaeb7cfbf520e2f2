#include "proto/base/zone_rule.h"

#include <string.h>

#include "proto/base/texts.h"

#define DAY 86400
#define HOUR 3600
#define OFFSET_HOURS_MAX 24  /* POSIX */
#define CHANGE_HOURS_MAX 167 /* RFC 8536 */

/* Each reader returns the text after its part. It returns NULL after an error, or if s is NULL. */

static const char *skip(const char *s, char c)
{
    return s != NULL && *s == c ? s + 1 : NULL;
}

static const char *skip_name(const char *s)
{
    if (s != NULL && *s == '<')
        return skip(s + 1 + strspn(s + 1, LETTERS DIGITS "+-"), '>');
    return s != NULL && strspn(s, LETTERS) >= 3 ? s + strspn(s, LETTERS) : NULL;
}

static const char *read_number(const char *s, int32_t min, int32_t max, int32_t *ret)
{
    size_t len = s != NULL ? strspn(s, DIGITS) : 0;
    if (len == 0 || len > 3)
        return NULL;
    *ret = 0;
    for (size_t i = 0; i < len; i++)
        *ret = *ret * 10 + (s[i] - '0');
    return *ret >= min && *ret <= max ? s + len : NULL;
}

/* Reads [+-]H[:MM[:SS]] as seconds. */
static const char *read_time(const char *s, int32_t max_hours, int32_t *ret)
{
    int32_t hours = 0, minutes = 0, seconds = 0;
    if (s == NULL)
        return NULL;
    int32_t sign = *s == '-' ? -1 : 1;
    s = read_number(s + (*s == '+' || *s == '-'), 0, max_hours, &hours);
    if (skip(s, ':') != NULL)
        s = read_number(s + 1, 0, 59, &minutes);
    if (skip(s, ':') != NULL)
        s = read_number(s + 1, 0, 59, &seconds);
    *ret = sign * (hours * HOUR + minutes * 60 + seconds);
    return s;
}

/* Offsets count westwards in the text. */
static const char *read_offset(const char *s, int32_t *ret)
{
    int32_t west = 0;
    s = read_time(s, OFFSET_HOURS_MAX, &west);
    *ret = -west;
    return s;
}

/* Reads ",Mm.w.d[/TIME]" or ",Jn[/TIME]". */
static const char *read_change(const char *s, struct zone_change *c)
{
    *c = (struct zone_change){.seconds = 2 * HOUR};
    s = skip(s, ',');
    if (skip(s, 'J') != NULL) {
        s = read_number(s + 1, 1, 365, &c->week);
    } else {
        s = read_number(skip(s, 'M'), 1, 12, &c->month);
        s = read_number(skip(s, '.'), 1, 5, &c->week);
        s = read_number(skip(s, '.'), 0, 6, &c->weekday);
    }
    return skip(s, '/') != NULL ? read_time(s + 1, CHANGE_HOURS_MAX, &c->seconds) : s;
}

const char *zone_rule_parse(const char *text, struct zone_rule *ret)
{
    struct zone_rule rule = {0};
    const char *s = read_offset(skip_name(text), &rule.standard);
    rule.summer = rule.standard;
    if (skip_name(s) != NULL) {
        s = skip_name(s);
        rule.summer += HOUR;
        if (*s != ',')
            s = read_offset(s, &rule.summer);
        s = read_change(read_change(s, &rule.start), &rule.end);
    }
    if (s != NULL)
        *ret = rule;
    return s;
}

bool zone_rule_parse_offset(const char *text, struct zone_rule *ret)
{
    if ((text[0] != '+' && text[0] != '-') || strspn(text + 1, DIGITS) < 2)
        return false;
    int32_t hours = (text[1] - '0') * 10 + text[2] - '0', minutes = 0;
    const char *rest = text + 3 + (text[3] == ':');
    if (hours > 14 || strlen(rest) != 2 || read_number(rest, 0, 59, &minutes) != rest + 2)
        return false;
    int32_t offset = (text[0] == '-' ? -1 : 1) * (hours * HOUR + minutes * 60);
    *ret = (struct zone_rule){.standard = offset, .summer = offset};
    return true;
}

/* ---- the calendar */

static bool is_leap(int64_t y)
{
    return (y % 4 == 0 && y % 100 != 0) || y % 400 == 0;
}

/* Days from 1970-01-01 to the first day of the year. */
static int64_t days_to_year(int64_t y)
{
    int64_t p = y - 1;
    return 365 * (y - 1970) + (p / 4 - p / 100 + p / 400) - (1969 / 4 - 1969 / 100 + 1969 / 400);
}

static int64_t year_of(int64_t seconds)
{
    int64_t y = 1970 + seconds / (365 * DAY + DAY / 4);
    while (days_to_year(y + 1) * DAY <= seconds)
        y++;
    while (days_to_year(y) * DAY > seconds)
        y--;
    return y;
}

static int month_length(int64_t y, int month)
{
    static const int lengths[] = {31, 28, 31, 30, 31, 30, 31, 31, 30, 31, 30, 31};
    return lengths[month - 1] + (month == 2 && is_leap(y));
}

/* Seconds since 1970, in the local time that then ends. */
static int64_t turn_at(const struct zone_change *t, int64_t y)
{
    int64_t day = days_to_year(y);
    if (t->month == 0)
        return (day + t->week - 1 + (is_leap(y) && t->week > 59)) * DAY + t->seconds;
    for (int m = 1; m < t->month; m++)
        day += month_length(y, m);
    int first = (int)((day + 4) % 7); /* 1970-01-01 was a Thursday */
    int date = (t->weekday - first + 7) % 7 + (t->week - 1) * 7;
    while (date >= month_length(y, t->month))
        date -= 7;
    return (day + date) * DAY + t->seconds;
}

int64_t zone_rule_offset(const struct zone_rule *rule, int64_t at)
{
    if (rule->summer == rule->standard)
        return rule->standard;
    int64_t y = year_of(at + rule->standard);
    int64_t start = turn_at(&rule->start, y) - rule->standard;
    int64_t end = turn_at(&rule->end, y) - rule->summer;
    bool summer = start < end ? at >= start && at < end : at >= start || at < end;
    return summer ? rule->summer : rule->standard;
}
