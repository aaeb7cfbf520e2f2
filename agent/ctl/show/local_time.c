#include "agent/ctl/show/local_time.h"

#include <stdio.h>
#include <string.h>
#include <time.h>

#include "proto/base/texts.h"
#include "proto/base/util.h"

const char *local_time_format(msec wall, char ret[TIME_TEXT_SIZE])
{
    struct tm local;
    if (wall < 0 || localtime_r(&(time_t){wall / 1000}, &local) == NULL)
        return strcpy(ret, "?");
    size_t n = strftime(ret, TIME_TEXT_SIZE, "%FT%T", &local);
    long minutes = labs(local.tm_gmtoff) / 60;
    if (minutes == 0)
        snprintf(ret + n, TIME_TEXT_SIZE - n, "Z");
    else
        snprintf(ret + n, TIME_TEXT_SIZE - n, "%c%02ld:%02ld", local.tm_gmtoff < 0 ? '-' : '+',
                 minutes / 60, minutes % 60);
    return ret;
}

/* Returns the length of the UTC timestamp at the start of the text, or 0 if there is none. */
static size_t read_timestamp(const char *text, msec *ret)
{
    char word[TIME_TEXT_SIZE];
    size_t n = strspn(text, DIGITS "-T:.") + 1;
    if (n < strlen("2026-12-01T09:12:40Z") || n >= sizeof word || text[n - 1] != 'Z')
        return 0;
    /* Inside a longer word, such as a file's name, it must stay as it is. */
    if (strspn(text + n + (text[n] == '.'), LETTERS DIGITS "_-/") > 0)
        return 0;
    snprintf(word, sizeof word, "%.*s", (int)n, text);
    return time_parse(word, ret, &(struct err){0}) == 0 ? n : 0;
}

char *local_time_convert(const char *text)
{
    struct buf result = {0};
    buf_adds(&result, "");
    for (const char *at = text; *at != '\0';) {
        msec wall = 0;
        bool begins_word = at == text || strchr(" (\n", at[-1]) != NULL;
        size_t n = begins_word ? read_timestamp(at, &wall) : 0;
        const char *local = n > 0 ? LOCAL_TIMESTAMP(wall) : "Z";
        if (ends_with(local, "Z")) {
            buf_add(&result, at++, 1);
        } else {
            buf_adds(&result, local);
            at += n;
        }
    }
    return buf_take(&result);
}

void local_time_vprintf(FILE *to, const char *fmt, va_list args)
{
    _cleanup_(freep) char *text = NULL;
    int len = vasprintf(&text, fmt, args);
    REQUIRE(len >= 0);
    _cleanup_(freep) char *local = local_time_convert(text);
    fputs(local, to);
}

void local_time_printf(FILE *to, const char *fmt, ...)
{
    va_list args;
    va_start(args, fmt);
    local_time_vprintf(to, fmt, args);
    va_end(args);
}
