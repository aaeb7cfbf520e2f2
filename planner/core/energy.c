#include "planner/core/energy.h"

#include <stdio.h>

#include "proto/base/texts.h"
#include "proto/base/tidy.h"
#include "proto/json_read.h"

#define PRICE_MAX 1e6
#define DAY_MINUTES 1440
#define DEEP_NIGHT_MINUTE 120 /* 02:00 */
#define POLICY_FROM "22:00"   /* the defaults of night_consolidation */
#define POLICY_TO "05:30"

static double clamp_utilisation(double utilisation)
{
    return MIN(MAX(utilisation, 0.0), 1.0);
}

static double multiple_of_idle(double utilisation)
{
    return 1 + (1 / ENERGY_IDLE_SHARE - 1) * clamp_utilisation(utilisation);
}

struct energy_model energy_model_from_reading(double watts, double utilisation)
{
    struct energy_model model = {.source = ENERGY_ASSUMED};
    double idle = ENERGY_ASSUMED_IDLE_WATTS;
    if (watts > 0) {
        model.source = ENERGY_FROM_READING;
        idle = watts / multiple_of_idle(utilisation);
    }
    for (int i = 0; i < ENERGY_POINTS; i++)
        model.watts[i] = idle * multiple_of_idle((double)i / (ENERGY_POINTS - 1));
    return model;
}

struct energy_model energy_model_from_host(const json_t *host)
{
    const json_t *curve = json_at(host, "power.curve_watts");
    if (json_array_size(curve) == ENERGY_POINTS) {
        struct energy_model model = {.source = ENERGY_FROM_CURVE};
        JSON_EACH_AT (i, watts, curve)
            model.watts[i] = json_number_value(watts);
        return model;
    }
    double cores = json_number_value(json_at(host, "cpu.cores"));
    double used = json_number_value(json_at(host, "cpu.used_cores"));
    return energy_model_from_reading(json_number_value(json_at(host, "power.watts")),
                                     cores > 0 ? used / cores : 0);
}

double energy_watts_at(const struct energy_model *model, double utilisation)
{
    double position = clamp_utilisation(utilisation) * (ENERGY_POINTS - 1);
    size_t below = MIN((size_t)position, (size_t)ENERGY_POINTS - 2);
    double rise = model->watts[below + 1] - model->watts[below];
    return model->watts[below] + rise * (position - (double)below);
}

int energy_night_minutes(const struct window *night)
{
    return night->to > night->from ? night->to - night->from
                                   : night->to - night->from + DAY_MINUTES;
}

/* Of several windows, the night is the most frequent one that includes 02:00 but not the whole day.
 */
static int score_as_night(const struct window *w)
{
    int length = energy_night_minutes(w);
    int until_deep_night = (DEEP_NIGHT_MINUTE - w->from + DAY_MINUTES) % DAY_MINUTES;
    if (length == DAY_MINUTES)
        return 0;
    return __builtin_popcount(w->days) + (until_deep_night < length ? 7 : 0);
}

struct window energy_find_night(const json_t *params)
{
    _cleanup_(freep) char *hours =
        xasprintf("%s %s-%s", text_or(params, "days", "mon-sun"),
                  text_or(params, "from", POLICY_FROM), text_or(params, "to", POLICY_TO));
    const char *list = is_nonempty(text_at(params, "windows")) ? text_of(params, "windows") : hours;
    struct window night = {0};
    int best = -1;
    window_parse(POLICY_FROM "-" POLICY_TO, &night, &(struct err){0});
    while (*list != '\0') {
        size_t len = window_list_first_entry_length(list);
        _cleanup_(freep) char *typed = xasprintf("%.*s", (int)len, list);
        _cleanup_(freep) char *text = window_normalise(typed);
        struct window window = {0};
        if (window_parse(text, &window, &(struct err){0}) == 0 && score_as_night(&window) > best) {
            best = score_as_night(&window);
            night = window;
        }
        list += len + (list[len] != '\0');
    }
    return night;
}

/* "1,500" could also mean fifteen hundred, so it keeps its comma and is refused. */
static void replace_decimal_comma(char *number)
{
    char *comma = number + strspn(number, DIGITS);
    if (*comma != ',')
        return;
    bool may_group_thousands = number[0] != '0' && strspn(comma + 1, DIGITS) == 3;
    if (!may_group_thousands)
        *comma = '.';
}

bool energy_parse_price(const char *text, struct energy_price *ret)
{
    _cleanup_(freep) char *copy = xstrdup(text);
    char *number = copy + strcspn(copy, DIGITS "."), *end = NULL;
    replace_decimal_comma(number);
    double price = strtod(number, &end);
    _cleanup_(freep) char *currency = xasprintf("%.*s%s", (int)(number - copy), copy, end);
    char *unit = strchr(currency, '/');
    if (unit != NULL && strcasecmp(unit, "/kWh") == 0)
        *unit = '\0';
    text_trim(currency);
    bool is_currency = strlen(currency) < sizeof ret->currency &&
                       strpbrk(currency, DIGITS "-,/ ") == NULL && !text_tidy(currency);
    if (end == number || price > PRICE_MAX || !is_currency)
        return false;
    ret->per_kwh = price;
    snprintf(ret->currency, sizeof ret->currency, "%s", currency);
    return true;
}
