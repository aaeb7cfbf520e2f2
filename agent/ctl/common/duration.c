#include "agent/ctl/common/duration.h"

#include <stdlib.h>
#include <string.h>

#include "proto/base/util.h"

/* Names the limit in the largest unit that divides it. */
static int refuse_range(const char *what, const char *text, int64_t max, struct err *err)
{
    static const struct {
        const char *name;
        int64_t seconds;
    } units[] = {{"day", 86400}, {"hour", 3600}, {"minute", 60}, {"second", 1}};

    size_t i = 0;
    while (i + 1 < ARRAY_SIZE(units) && max % units[i].seconds != 0)
        i++;
    long long n = max / units[i].seconds;
    return err_set(err, ERR_INVALID, "%s %s: must be between 1 second and %lld %s%s", what, text, n,
                   units[i].name, n == 1 ? "" : "s");
}

int duration_parse(const char *what, const char *text, int64_t max, int64_t *ret, struct err *err)
{
    static const struct {
        const char *unit;
        int64_t seconds;
    } units[] = {{"", 1}, {"s", 1}, {"m", 60}, {"h", 3600}, {"d", 86400}};

    char *end;
    long long n = strtoll(text, &end, 10);
    for (size_t i = 0; text[0] >= '0' && text[0] <= '9' && i < ARRAY_SIZE(units); i++) {
        if (strcmp(end, units[i].unit) != 0)
            continue;
        if (n < 1 || n > max / units[i].seconds)
            return refuse_range(what, text, max, err);
        *ret = n * units[i].seconds;
        return 0;
    }
    return err_set(err, ERR_INVALID, "%s %s: must be a duration such as 90s, 30m, 2h or 7d", what,
                   text);
}
