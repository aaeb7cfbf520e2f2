#include "agent/ctl/report/month.h"

#include <stdio.h>
#include <strings.h>
#include <time.h>

#include "proto/base/util.h"

struct month month_of(msec at)
{
    struct month m = {0};
    struct tm day;
    time_t seconds = at / 1000;
    gmtime_r(&seconds, &day);
    struct tm first = {.tm_year = day.tm_year, .tm_mon = day.tm_mon, .tm_mday = 1}, next = first;
    next.tm_mon++;
    m.begin = (msec)timegm(&first) * 1000;
    m.end = (msec)timegm(&next) * 1000;
    m.days = (int)((m.end - m.begin) / MONTH_DAY_MS);
    m.weekday = (first.tm_wday + 6) % 7;
    strftime(m.name, sizeof m.name, "%Y-%m", &first);
    return m;
}

bool month_read(const char *word, msec now, struct month *ret)
{
    char first[TIME_TEXT_SIZE];
    struct err err;
    msec at = now;
    snprintf(first, sizeof first, "%.7s-01T00:00:00Z", word);
    if (strcasecmp(word, "last") == 0)
        at = month_of(now).begin - 1;
    else if (strcasecmp(word, "this") != 0 &&
             (strlen(word) != MONTH_NAME_SIZE - 1 || time_parse(first, &at, &err) < 0))
        return false;
    *ret = month_of(at);
    return true;
}

bool month_has(const struct month *month, msec at)
{
    return at >= month->begin && at < month->end;
}
