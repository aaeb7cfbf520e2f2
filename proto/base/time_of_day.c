#include "proto/base/time_of_day.h"

#include <ctype.h>
#include <time.h>

#include "proto/base/texts.h"
#include "proto/base/tidy.h"
#include "proto/base/util.h"

static bool is_word_at(const char *text, const char *at, const char *word)
{
    return (at == text || !isalpha((unsigned char)at[-1])) &&
           strncasecmp(at, word, strlen(word)) == 0 && !isalpha((unsigned char)at[strlen(word)]);
}

/* Appends the 12-hour time that starts at `at` in its 24-hour form. Returns the text after it, or
 * NULL if no such time starts there. */
static const char *convert_time(const char *text, const char *at, struct buf *out)
{
    struct tm time = {0};
    /* strptime() skips any number of spaces, so trying it everywhere would take quadratic time. */
    if (!isdigit((unsigned char)*at) || (at > text && strchr(DIGITS ":.", at[-1]) != NULL))
        return NULL;
    const char *end = strptime(at, "%I:%M:%S %p", &time);
    bool has_seconds = end != NULL;
    if (!has_seconds) {
        time = (struct tm){0};
        end = strptime(at, at[strspn(at, DIGITS)] == ':' ? "%I:%M %p" : "%I %p", &time);
    }
    if (end == NULL || isalpha((unsigned char)*end)) /* "7 America" has no "am" */
        return NULL;
    buf_addf(out, "%02d:%02d", time.tm_hour, time.tm_min);
    if (has_seconds)
        buf_addf(out, ":%02d", time.tm_sec);
    return end;
}

char *time_of_day_to_24h(const char *text)
{
    struct buf out = {0};
    buf_adds(&out, "");
    for (const char *p = text; *p != '\0';) {
        const char *end = convert_time(text, p, &out);
        if (end != NULL) {
            p = end;
        } else if (is_word_at(text, p, "midnight")) {
            buf_adds(&out, "00:00");
            p += strlen("midnight");
        } else if (is_word_at(text, p, "noon")) {
            buf_adds(&out, "12:00");
            p += strlen("noon");
        } else {
            buf_add(&out, p++, 1);
        }
    }
    return text_trim(buf_take(&out));
}

int time_parse_spaced(const char *text, msec *ret, struct err *err)
{
    const char *space = strchr(text, ' ');
    if (space == NULL)
        return time_parse(text, ret, err);
    _cleanup_(freep) char *joined = xasprintf("%.*sT%s", (int)(space - text), text, space + 1);
    return time_parse(joined, ret, NULL) == 0 ? 0 : time_parse(text, ret, err);
}
