/* site_windows.c - the times at which a link between sites may be used. */
#include "planner/core/model/sites.h"
#include "proto/base/tidy.h"
#include "proto/base/util.h"

#define MINUTE ((msec)60000)
#define WEEK (MINUTE * 60 * 24 * 7)

int site_windows_parse(const char *text, struct site_windows *ret, struct err *err)
{
    *ret = (struct site_windows){0};
    while (text != NULL && *text != '\0') {
        size_t len = window_list_first_entry_length(text);
        _cleanup_(freep) char *item = text_trim(strndup(text, len));
        text += len + (text[len] != '\0');
        if (item[0] == '\0')
            continue;
        if (ret->n == SITE_WINDOWS_MAX)
            return err_set(err, ERR_LIMIT, "a link can have at most %d time windows",
                           SITE_WINDOWS_MAX);
        /* Accept the window as given or normalised, because an API client may not normalise it. */
        _cleanup_(freep) char *normal = window_normalise(item);
        if (window_parse(item, &ret->items[ret->n], err) < 0 &&
            window_parse(normal, &ret->items[ret->n], err) < 0)
            return -(int)err->code;
        ret->n++;
    }
    return 0;
}

static msec next_minute(msec at)
{
    return at / MINUTE * MINUTE + MINUTE;
}

msec site_windows_left(const struct site_windows *w, msec now)
{
    for (msec at = now; w->n > 0 && at <= now + WEEK; at = next_minute(at))
        if (!window_open(w->items, w->n, at))
            return at - now;
    return INT64_MAX;
}

msec site_windows_next(const struct site_windows *w, msec now, msec duration)
{
    /* The window that is open now returns in full length after a week. */
    for (msec at = now; at <= now + WEEK + MINUTE;) {
        msec left = site_windows_left(w, at);
        if (left > 0 && left >= duration)
            return at;
        at = next_minute(at + left);
    }
    return QUANTITY_UNKNOWN;
}
