#include "agent/io/config/summary_settings.h"

#include <stdio.h>

#include "agent/core/orders/settings.h"
#include "planner/core/energy.h"
#include "planner/worker/api/tzdata.h"
#include "proto/base/texts.h"
#include "proto/base/tidy.h"
#include "proto/base/time_of_day.h"
#include "proto/json_read.h"

#define DAY_SECONDS 86400
#define EVERY_DAY 0x7f
#define DAY_MINUTES 1440
#define STANDBY_WATTS_MAX 1000
#define ESTIMATE_KWH_MAX 1e6

static bool parse_zone(const char *name, struct zone_rule *ret)
{
    if (name[0] == '\0' || strcasecmp(name, "UTC") == 0 || zone_rule_parse_offset(name, ret))
        return true;
    tzdata_refresh();
    const struct tz_zone *zone = tzdata_find(name);
    return zone != NULL && zone_rule_parse(zone->rule, ret) != NULL;
}

static bool parse_night(const char *text, struct summary_settings *s)
{
    _cleanup_(freep) char *typed = time_of_day_to_24h(text);
    char *first = strchr(typed, ':'), *end = first != NULL ? strchr(first + 1, ':') : NULL;
    struct err err = {0};
    if (end == NULL)
        return false;
    end += 1 + strspn(end + 1, DIGITS);
    _cleanup_(freep) char *zone = text_trim(xstrdup(end));
    *end = '\0';
    _cleanup_(freep) char *times = window_normalise(typed);
    return window_parse(times, &s->night, &err) == 0 && s->night.days == EVERY_DAY &&
           parse_zone(zone, &s->night.zone);
}

static bool parse_send(const char *text, struct summary_settings *s)
{
    static const char *const words[] = {"no", "yes", "false", "true", "off", "on"};
    for (size_t i = 0; i < ARRAY_SIZE(words); i++) {
        s->notices.send = i % 2 == 1 ? SUMMARY_ALWAYS : SUMMARY_NEVER;
        if (strcasecmp(text, words[i]) == 0)
            return true;
    }
    s->notices.send = SUMMARY_AFTER_AUTOMATIC_PLANS;
    return strcasecmp(text, SUMMARY_SEND_DEFAULT) == 0;
}

static bool parse_plans(const char *text, struct summary_settings *s)
{
    s->notices.announces_each_plan = strcasecmp(text, "each") == 0;
    return s->notices.announces_each_plan || strcasecmp(text, NOTICES_PLANS_DEFAULT) == 0;
}

static bool parse_price(const char *text, struct summary_settings *s)
{
    struct energy_price price;
    if (!energy_parse_price(text, &price))
        return false;
    s->price = price.per_kwh;
    snprintf(s->currency, sizeof s->currency, "%s", price.currency);
    return true;
}

_Static_assert(ENERGY_STANDBY_WATTS == 5, "ENERGY_STANDBY_DEFAULT is the same number as text");

static bool parse_standby_watts(const char *text, struct summary_settings *s)
{
    char *end = NULL;
    double watts = strtod(text, &end);
    if (end == text || !(watts >= 0 && watts <= STANDBY_WATTS_MAX))
        return false;
    s->standby_watts = (milli)(watts * 1000);
    end += strspn(end, " ");
    return *end == '\0' || strcasecmp(end, "W") == 0;
}

static bool parse_estimate(const char *text, struct summary_settings *s)
{
    char *end = NULL;
    double kwh = strtod(text, &end);
    if (end == text || !(kwh >= 0 && kwh <= ESTIMATE_KWH_MAX))
        return false;
    s->estimate_kwh = kwh;
    end += strspn(end, " ");
    return *end == '\0' || strcasecmp(end, "kWh") == 0;
}

static const struct setting {
    const char *key, *fallback;
    bool (*parse)(const char *text, struct summary_settings *s);
    const char *expected;
} known[] = {
    {SUMMARY_NIGHT_KEY, SUMMARY_NIGHT_DEFAULT, parse_night,
     "two times and an optional time zone, such as \"20:00-07:00 Europe/Berlin\""},
    {SUMMARY_SEND_KEY, SUMMARY_SEND_DEFAULT, parse_send, "yes, no or auto"},
    {NOTICES_PLANS_KEY, NOTICES_PLANS_DEFAULT, parse_plans, "summary or each"},
    {ENERGY_PRICE_KEY, "0", parse_price, "the price of one kWh, such as \"0.30 EUR\""},
    {ENERGY_STANDBY_KEY, ENERGY_STANDBY_DEFAULT, parse_standby_watts, "0 to 1000 watts"},
    {ENERGY_ESTIMATE_KEY, "0", parse_estimate, "the saving of one night, such as \"0.9 kWh\""},
};

static bool parse_trimmed(const struct setting *setting, const char *text,
                          struct summary_settings *s)
{
    _cleanup_(freep) char *trimmed = text_trim(xstrdup(text));
    return setting->parse(trimmed, s);
}

int summary_validate_setting(const char *key, const char *text, struct err *err)
{
    const struct setting *setting = FIND_BY_TEXT(known, ARRAY_SIZE(known), key, key);
    struct summary_settings unused = {0};
    REQUIRE(setting != NULL);
    if (!parse_trimmed(setting, text, &unused))
        return err_set(err, ERR_INVALID, "%s: expected %s", key, setting->expected);
    return 0;
}

struct summary_settings summary_read_settings(const struct settings *settings)
{
    struct summary_settings s = {0};
    for (size_t i = 0; i < ARRAY_SIZE(known); i++) {
        const char *text = settings_get(settings, known[i].key);
        if (text == NULL || !parse_trimmed(&known[i], text, &s))
            known[i].parse(known[i].fallback, &s);
    }
    return s;
}

void summary_follow_power_policy(const json_t *params, struct window *night)
{
    const struct window of_policy = energy_find_night(params);
    if (energy_night_minutes(&of_policy) < DAY_MINUTES) /* otherwise the policy has no night */
        *night = of_policy;
    if (!night->has_zone)
        parse_zone(text_of(params, "zone"), &night->zone);
}

static int64_t local_to_utc(const struct zone_rule *zone, int64_t local)
{
    return local - zone_rule_offset(zone, local - zone->standard);
}

void summary_find_night(const struct window *night, int64_t now, int64_t *ret_from,
                        int64_t *ret_until)
{
    int64_t midnight = (now + zone_rule_offset(&night->zone, now)) / DAY_SECONDS * DAY_SECONDS;
    int64_t start = (int64_t)night->from * 60, end = (int64_t)night->to * 60;
    if (end <= start)
        end += DAY_SECONDS;
    if (local_to_utc(&night->zone, midnight + start) > now)
        midnight -= DAY_SECONDS;
    *ret_from = local_to_utc(&night->zone, midnight + start);
    /* A clock change can skip a very short night. */
    *ret_until = MAX(local_to_utc(&night->zone, midnight + end), *ret_from + 1);
}
