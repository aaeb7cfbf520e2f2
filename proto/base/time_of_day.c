#include "proto/base/time_of_day.h"

#include <ctype.h>
#include <time.h>

#include "proto/base/tidy.h"
#include "proto/base/util.h"

static bool is_word_at(const char *text, const char *at, const char *word)
{
    return (at == text || !isalpha((unsigned char)at[-1])) &&
           strncasecmp(at, word, strlen(word)) == 0 && !isalpha((unsigned char)at[strlen(word)]);
}

char *time_of_day_to_24h(const char *text)
{
    struct buf out = {0};
    buf_adds(&out, "");
    for (const char *p = text; *p != '\0';) {
        struct tm at = {0};
        bool starts_time =
            isdigit((unsigned char)*p) && (p == text || !strchr("0123456789:.", p[-1]));
        const char *end = strptime(p, "%I:%M:%S %p", &at);
        bool has_seconds = end != NULL;
        if (!has_seconds) {
            at = (struct tm){0};
            end = strptime(p, p[strspn(p, "0123456789")] == ':' ? "%I:%M %p" : "%I %p", &at);
        }
        if (starts_time && end != NULL && !isalpha((unsigned char)*end)) { /* not "America" */
            buf_addf(&out, "%02d:%02d", at.tm_hour, at.tm_min);
            if (has_seconds)
                buf_addf(&out, ":%02d", at.tm_sec);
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
