#include "agent/ctl/common/windows.h"

#include <strings.h>

#include "agent/ctl/common/cert_args.h"
#include "planner/worker/api/tzdata.h"
#include "planner/worker/api/zone.h"
#include "proto/base/tidy.h"
#include "proto/base/util.h"
#include "proto/base/window.h"
#include "proto/canon.h"

#define HOUR_S 3600
#define CHECKED_HOURS (400 * 24) /* a full year of clock changes */

/* Returns the text after the second HH:MM, which is empty if the window has no zone. */
static const char *zone_part(const char *text)
{
    const char *first = strchr(text, ':'), *second = first != NULL ? strchr(first + 1, ':') : NULL;
    if (second == NULL)
        return text + strlen(text);
    second += 1 + strspn(second + 1, "0123456789");
    return second + strspn(second, " \t");
}

/* Some zones, such as Africa/Casablanca, change their clocks on dates that no rule describes. */
static bool follows_its_rule(const struct tz_zone *zone)
{
    struct zone_rule rule;
    int64_t at = args_now() / 1000, offset;
    if (zone_rule_parse(zone->rule, &rule) == NULL)
        return false;
    for (int i = 0; i < CHECKED_HOURS; i++, at += HOUR_S)
        if (!zone_offset(zone->name, at, &offset) || offset != zone_rule_offset(&rule, at))
            return false;
    return true;
}

/* Appends nothing for UTC, so that agents without support for zones accept the window. A rule that
 * the text already has is replaced by the current one. */
static int add_zone(const char *typed, struct buf *out, struct err *err)
{
    _cleanup_(freep) char *name = text_trim(strndup(typed, strcspn(typed, "(")));
    struct zone_rule rule;
    if (name[0] == '\0' || strcasecmp(name, "UTC") == 0 || strcasecmp(name, "Z") == 0)
        return 0;
    if (zone_rule_parse_offset(name, &rule)) {
        if (rule.standard != 0)
            buf_addf(out, " %s", name);
        return 0;
    }
    const struct tz_zone *zone = tzdata_find(name);
    if (zone == NULL)
        return err_set(
            err, ERR_INVALID,
            "unknown time zone \"%.40s\"; expected UTC, a name such as Europe/Berlin, or "
            "an offset such as +01:00",
            name);
    if (!follows_its_rule(zone))
        return err_set(err, ERR_UNSUPPORTED,
                       "the clock changes of %s in the coming year follow no yearly rule; use UTC "
                       "or an offset such as +01:00",
                       zone->name);
    buf_addf(out, " %s (%s)", zone->name, zone->rule);
    return 0;
}

int windows_resolve(json_t *list, struct err *err)
{
    JSON_EACH_AT (i, item, list) {
        if (!json_is_string(item))
            continue;
        _cleanup_(freep) char *typed = window_expand_shorthand(json_string_value(item));
        const char *zone = zone_part(typed);
        _cleanup_(freep) char *times = strndup(typed, (size_t)(zone - typed));
        _cleanup_(freep) char *clean = window_normalise(times);
        _cleanup_(buf_done) struct buf text = {0};
        struct window window;
        buf_adds(&text, clean);
        if (add_zone(zone, &text, err) < 0)
            return err_wrap(err, "window \"%.40s\"", clean);
        if (window_parse(text.data, &window, err) < 0)
            return -(int)err->code;
        json_array_set_new(list, i, json_string(text.data));
    }
    return 0;
}

int windows_from_option(const char *text, json_t *command, struct err *err)
{
    _cleanup_json_ json_t *list = json_array();
    bool some_without = false, some_local = false;
    if (text == NULL)
        return 0;
    _cleanup_(freep) char *typed = window_expand_shorthand(text);
    for (const char *p = typed; *p != '\0'; p += *p != '\0') {
        _cleanup_(freep) char *one = strndup(p, window_list_first_entry_length(p));
        p += strlen(one);
        if (one[strspn(one, " ")] == '\0')
            continue;
        if (json_array_append_new(list, json_string(one)) < 0)
            return err_set(err, ERR_INVALID, "the windows are not UTF-8");
        some_without |= zone_part(one)[0] == '\0';
    }
    if (windows_resolve(list, err) < 0)
        return -(int)err->code;
    JSON_EACH (one, list)
        some_local |= zone_part(json_string_value(one))[0] != '\0';
    if (some_local && some_without)
        return err_set(err, ERR_INVALID,
                       "only some of the windows have a time zone; write the zone or "
                       "UTC after each window");
    json_object_set(command, "windows", list);
    return 0;
}
