#include "proto/base/time_of_day.h"

#include <ctype.h>
#include <time.h>

#include "proto/base/tidy.h"
#include "proto/base/util.h"

char *time_of_day_to_24h(const char *text)
{
    struct buf out = {0};
    buf_adds(&out, "");
    for (const char *p = text; *p != '\0';) {
        struct tm at = {0};
        bool starts_time =
            isdigit((unsigned char)*p) && (p == text || !strchr("0123456789:.", p[-1]));
        const char *end =
            strptime(p, p[strspn(p, "0123456789")] == ':' ? "%I:%M %p" : "%I %p", &at);
        if (starts_time && end != NULL && !isalpha((unsigned char)*end)) { /* not "America" */
            buf_addf(&out, "%02d:%02d", at.tm_hour, at.tm_min);
            p = end;
        } else {
            buf_add(&out, p++, 1);
        }
    }
    return text_trim(buf_take(&out));
}
