/* What can be believed, and which of it counts. */
#include <fnmatch.h>
#include <stdio.h>

#include "agent/core/sensors/chips.h"
#include "planner/core/model/tag_key.h"
#include "proto/base/names.h"
#include "proto/base/util.h"
#include "proto/json_read.h"

#define CELSIUS(n) ((milli)(n)*1000)

/* What a working sensor of a place can show. Above it silicon is dead, and a machine is no server.
 */
static const struct {
    const char *name;
    milli least, most;             /* exclusive */
    milli limit_least, limit_most; /* of its limit, inclusive */
} places[PLACE_N] = {
    [PLACE_CPU] = {"cpu", 0, CELSIUS(125), CELSIUS(40), CELSIUS(125)},
    [PLACE_INLET] = {"inlet", 0, CELSIUS(70), CELSIUS(20), CELSIUS(70)},
    [PLACE_OUTLET] = {"outlet", 0, CELSIUS(100), CELSIUS(20), CELSIUS(100)},
    [PLACE_WATTS] = {"watts", 1000 - 1, 20000000, 1, 0},
};

/* A lower critical limit is on another scale, such as the 70 °C that HPE's BMCs state. */
#define THROTTLE_LEAST CELSIUS(85)

/* A thermistor beside a processor that has not yet switched itself off. */
#define BOARD_MOST CELSIUS(100)
#define MACHINE_LEAST                                                                              \
    2000 /* milliwatts; meters without a power supply that tells show 0 or 1 W                     \
          */

const char *sensor_place_name(enum sensor_place place)
{
    return places[place].name;
}

/* What a sensor is taken for. */
struct claim {
    enum chip_rank rank;
    unsigned flags;
    const char *what;
};

/* A name can itself contain characters that are special in a pattern. */
static bool matches(const char *pattern, const char *name)
{
    return strcasecmp(pattern, name) == 0 || fnmatch(pattern, name, FNM_CASEFOLD) == 0;
}

static bool is_named(const char *pattern, const struct sensor *s)
{
    char name[256];
    snprintf(name, sizeof name, "%s/%s", s->chip, s->label);
    return pattern != NULL && matches(pattern, name);
}

bool sensor_is_ignored(const struct sensor *s, const struct sensor_names *names)
{
    if (names == NULL || names->ignored == NULL)
        return false;
    json_t *patterns = names_split(names->ignored, NAMES_COMMAS);
    bool is_ignored = false;
    JSON_EACH (item, patterns) {
        const char *pattern = json_string_value(item);
        is_ignored |= is_named(pattern, s) || matches(pattern, s->label);
    }
    json_decref(patterns);
    return is_ignored;
}

static struct claim claim_of(struct sensor *s, const struct sensor_names *names)
{
    static const enum sensor_place order[] = {PLACE_INLET, PLACE_OUTLET, PLACE_CPU, PLACE_WATTS};

    for (size_t i = 0; names != NULL && i < ARRAY_SIZE(order); i++)
        if ((order[i] == PLACE_WATTS) == (s->kind == SENSOR_WATTS) &&
            is_named(names->of[order[i]], s)) {
            s->place = order[i];
            return (struct claim){RANK_NAMED, 0, "selected in the configuration"};
        }
    const struct chip_row *row = chips_find(s);
    s->place = row != NULL ? row->place : PLACE_NONE;
    if (row == NULL)
        return (struct claim){RANK_LAST, 0, "the sensor measures nothing that Skein uses"};
    return (struct claim){row->rank, row->flags, row->what};
}

static milli limit_of(const struct sensor *s, const struct claim *claim)
{
    const milli limits[] = {s->max, s->crit};
    for (size_t i = 0; i < ARRAY_SIZE(limits) && (claim->flags & CHIP_NO_LIMIT) == 0; i++)
        if (limits[i] >= places[s->place].limit_least && limits[i] <= places[s->place].limit_most)
            return limits[i];
    return QUANTITY_UNKNOWN;
}

static milli critical_limit_of(const struct sensor *s, const struct claim *claim)
{
    struct sensor without_warning = *s;
    without_warning.max = QUANTITY_UNKNOWN;
    return limit_of(&without_warning, claim);
}

/* The critical limit of a CPU's own sensor is where it throttles. A mainboard's limit is not. */
static milli throttle_of(const struct sensor *s, const struct claim *claim)
{
    bool is_plausible = s->crit >= THROTTLE_LEAST && s->crit <= places[PLACE_CPU].limit_most;
    if (!is_plausible || (claim->flags & CHIP_NO_LIMIT) != 0 || claim->rank == RANK_BOARD)
        return QUANTITY_UNKNOWN;
    return s->crit;
}

/* k10temp reports no limit, but the BMC may know it. */
static void borrow_throttle(const struct sensor *sensors, const struct claim *claims, size_t n,
                            struct sensors_reading *ret)
{
    if (ret->cpu == QUANTITY_UNKNOWN || ret->cpu_max != QUANTITY_UNKNOWN)
        return;
    for (size_t i = 0; i < n; i++)
        if (sensors[i].place == PLACE_CPU && strcmp(sensors[i].chip, "bmc") == 0)
            ret->cpu_throttle = MAX(ret->cpu_throttle, throttle_of(&sensors[i], &claims[i]));
}

/* A finding offers this list as the value of sensors.ignore, so each item must match its part. */
static void list_failed_part(const char *label, struct sensors_reading *ret)
{
    size_t len = strlen(ret->failed_parts), room = sizeof ret->failed_parts - len;
    const char *separator = len > 0 ? ", " : "";
    bool fits = strlen(separator) + strlen(label) < room;
    if (len > 0 && !fits)
        return;
    snprintf(ret->failed_parts + len, room, "%s%s", separator, label);
    /* Peers refuse a summary with a control character or a truncated UTF-8 sequence, and a comma
     * would split the item. */
    for (char *at = ret->failed_parts + len + strlen(separator); *at != '\0'; at++)
        if (*at < ' ' || *at > '~' || *at == ',')
            *at = '?';
}

static void judge_part(struct sensor *s, struct sensors_reading *ret)
{
    s->place = PLACE_NONE;
    s->counts = false;
    s->why = s->fault ? "this part has failed" : "the speed of a fan";
    if (!s->fault) {
        if (s->value >= 0)
            ret->fan_percent = MAX(ret->fan_percent, MIN(s->value, (milli)100000));
        return;
    }
    list_failed_part(s->label, ret);
}

/* Why a sensor tells nothing now; NULL: it can be believed. */
static const char *doubt(const struct sensor *s, const struct claim *claim)
{
    if (s->fault)
        return "the chip reports this sensor as faulty";
    if (s->value == QUANTITY_UNKNOWN)
        return "cannot be read";
    if (s->value <= places[s->place].least || s->value >= places[s->place].most)
        return "implausible value: the sensor is disconnected or broken";
    if (s->kind == SENSOR_WATTS && (claim->flags & CHIP_ADD) == 0 && s->value < MACHINE_LEAST)
        return "implausible value: too low for a running machine";
    if (claim->rank != RANK_BOARD || s->kind != SENSOR_CELSIUS)
        return NULL;
    milli limit = limit_of(s, claim);
    if (limit != QUANTITY_UNKNOWN && s->crit > limit)
        limit = s->crit; /* between the two it is hot, and works */
    if (s->value >= BOARD_MOST || (limit != QUANTITY_UNKNOWN && s->value > limit))
        return "the sensor reads above its limit, which is typical of an unconnected input";
    return NULL;
}

/* Of the believed ones of the place's best rank all that are added up count, or the highest. */
static void choose(struct sensor *sensors, const struct claim *claims, size_t n,
                   enum sensor_place place, struct sensors_reading *ret)
{
    milli *const values[PLACE_N] = {[PLACE_CPU] = &ret->cpu,
                                    [PLACE_INLET] = &ret->inlet,
                                    [PLACE_OUTLET] = &ret->outlet,
                                    [PLACE_WATTS] = &ret->watts};
    milli *value = values[place], limit = QUANTITY_UNKNOWN;
    enum chip_rank best = RANK_LAST + 1;
    size_t highest = n;
    for (size_t i = 0; i < n; i++)
        if (sensors[i].place == place && sensors[i].why == NULL)
            best = MIN(best, claims[i].rank);
    for (size_t i = 0; i < n; i++) {
        struct sensor *s = &sensors[i];
        if (s->place != place || s->why != NULL)
            continue;
        s->why = claims[i].rank == best ? "another sensor reads higher"
                                        : "a more suitable sensor is available";
        if (claims[i].rank != best)
            continue;
        if ((claims[i].flags & CHIP_ADD) != 0) {
            *value = sat_add(*value == QUANTITY_UNKNOWN ? 0 : *value, s->value);
            s->counts = true;
            s->why = claims[i].what;
        } else if (highest == n || s->value > *value) {
            highest = i;
            *value = s->value;
            limit = limit_of(s, &claims[i]);
            if (place == PLACE_CPU)
                ret->cpu_throttle = throttle_of(s, &claims[i]);
            if (place == PLACE_INLET)
                ret->inlet_critical = critical_limit_of(s, &claims[i]);
        }
    }
    if (highest < n) {
        sensors[highest].counts = true;
        sensors[highest].why = claims[highest].what;
    }
    if (place == PLACE_CPU)
        ret->cpu_max = limit;
    else if (place == PLACE_INLET)
        ret->inlet_max = limit;
    else if (place == PLACE_WATTS)
        ret->watts_partly = best == RANK_BOARD || best == RANK_LAST;
}

static const char *explain_unselected(const char *selected, const struct sensor *sensors, size_t n)
{
    if (strcasecmp(selected, TAG_NO_SENSOR) == 0)
        return "the configuration disables this reading";
    for (size_t i = 0; i < n; i++)
        if (is_named(selected, &sensors[i]))
            return "the configuration selects another sensor";
    return "the configuration selects a sensor that does not exist";
}

void sensors_judge(struct sensor *sensors, size_t n, const struct sensor_names *names,
                   struct sensors_reading *ret)
{
    *ret = (struct sensors_reading){.inlet = QUANTITY_UNKNOWN,
                                    .inlet_max = QUANTITY_UNKNOWN,
                                    .inlet_critical = QUANTITY_UNKNOWN,
                                    .outlet = QUANTITY_UNKNOWN,
                                    .cpu = QUANTITY_UNKNOWN,
                                    .cpu_max = QUANTITY_UNKNOWN,
                                    .watts = QUANTITY_UNKNOWN,
                                    .cpu_throttle = QUANTITY_UNKNOWN,
                                    .fan_percent = QUANTITY_UNKNOWN};
    _cleanup_(freep) struct claim *claims = xcalloc(n + 1, sizeof *claims);
    for (size_t i = 0; i < n; i++) {
        struct sensor *s = &sensors[i];
        if (sensor_is_ignored(s, names)) {
            s->place = PLACE_NONE;
            s->counts = false;
            s->why = "the host's tag sensors.ignore lists it";
            continue;
        }
        if (s->kind == SENSOR_PART) {
            judge_part(s, ret);
            continue;
        }
        claims[i] = claim_of(s, names);
        s->counts = false;
        if (s->place == PLACE_NONE)
            s->why = claims[i].what;
        else if (names != NULL && names->of[s->place] != NULL && claims[i].rank != RANK_NAMED)
            s->why = explain_unselected(names->of[s->place], sensors, n);
        else
            s->why = doubt(s, &claims[i]);
    }
    for (enum sensor_place p = PLACE_CPU; p < PLACE_N; p++)
        choose(sensors, claims, n, p, ret);
    borrow_throttle(sensors, claims, n, ret);
}
