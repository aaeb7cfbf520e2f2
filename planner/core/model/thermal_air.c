/* thermal_air.c - detects cooling failures from the inlet air.
 *
 * Fans keep a CPU cool until the BMC powers the server off for its inlet temperature, so only the
 * air shows that a room has failed. Each prefix of a host's zone path is a zone. The hosts of a
 * zone confirm or contradict each other, and stand in for hosts that measure nothing. */
#include <jansson.h>

#include "planner/core/model/thermal_assess.h"
#include "proto/base/util.h"

/* HPE servers shut down at this inlet temperature, and Dell servers warn at about the same. */
#define DEFAULT_LIMIT 42000
/* Air is hot if it has left ASHRAE's recommended range, and has risen this much within an hour. */
#define HOT_FROM 27000
#define HOT_RISE 5000
#define CONFIRMING_RISE 3000 /* suffices beside a host whose air is hot */
#define NEAR_LIMIT 3000

/* A chiller that restarts warms a room for some minutes. An evacuation therefore waits until the
 * air is this warm, unless it would then end too late. */
#define EVACUATE_FROM 30000
#define EVACUATE_BELOW_LIMIT 11500
#define LOOK_AHEAD_MINUTES 20
#define REACTION_MINUTES 3000
#define TREND_MINUTES 6
#define LEAST_TREND 50 /* per minute; less is noise */

/* A reading that jumps is implausible from these levels on. */
#define IMPOSSIBLE 55000
#define IMPOSSIBLE_ALONE 50000
#define ABOVE_NEIGHBOURS 10000
#define GRADUAL_SAMPLES 3
#define GRADUAL_MARGIN 2000

#define DEFAULT_MBPS 10000
#define MIB_PER_MINUTE_AND_MBPS 6 /* 7.15 on the wire, less the pages that are sent twice */
#define CONCURRENT_HOSTS 5        /* the default limit of concurrent migrations */

struct zone {
    struct zone *parent;                /* NULL for the whole cluster */
    size_t n_measuring, n_rising;       /* running hosts with an inlet sensor */
    size_t n_alarms;                    /* of these, the hosts whose air is hot by itself */
    size_t n_hot, n_failing;            /* of these, by their verdict */
    size_t n_hot_children;              /* zones */
    milli warmest_calm;                 /* of the hosts whose air is not rising */
    const struct thermal_host *hottest; /* of the hot hosts */
};

struct zones {
    struct zone **all; /* all[0] is the whole cluster */
    size_t n, cap;
    struct zone **of_host;
};

/* ---- one sensor ---- */

/* Returns the least-squares slope of the last minutes and the present reading. */
static milli trend_of(const struct thermal_series *past, milli now)
{
    int64_t n = 1, sum_t = 0, sum_tt = 0, sum_c = now, sum_tc = 0;
    for (size_t age = 1; age <= MIN(past->n, (size_t)TREND_MINUTES); age++) {
        int64_t t = -(int64_t)age, celsius = past->values[past->n - age];
        if (celsius == THERMAL_NO_SAMPLE)
            continue;
        n++;
        sum_t += t;
        sum_tt += t * t;
        sum_c += celsius;
        sum_tc += t * celsius;
    }
    return n > 1 ? (n * sum_tc - sum_t * sum_c) / (n * sum_tt - sum_t * sum_t) : 0;
}

static struct thermal_air read_air(const struct thermal_host *h)
{
    const struct thermal_series *past = &h->inlet_past;
    struct thermal_air air = {.celsius = h->inlet, .limit = h->inlet_max};
    if (air.limit == QUANTITY_UNKNOWN)
        air.limit = DEFAULT_LIMIT;
    for (size_t i = past->n; h->presence == THERMAL_IN_STANDBY && i-- > 0;)
        if (air.celsius == QUANTITY_UNKNOWN && past->values[i] != THERMAL_NO_SAMPLE)
            air.celsius = past->values[i];
    air.baseline = air.celsius;
    if (air.celsius == QUANTITY_UNKNOWN)
        return air;
    struct thermal_range hour = thermal_range_of(past, THERMAL_SAMPLES);
    if (hour.n > 0)
        air.baseline = MIN(air.baseline, hour.lowest);
    if (h->earlier_baseline != QUANTITY_UNKNOWN)
        air.baseline = MIN(air.baseline, h->earlier_baseline);
    if (h->presence == THERMAL_RUNNING)
        air.trend = trend_of(past, air.celsius);
    return air;
}

static bool measures(const struct thermal_host *h)
{
    return h->presence == THERMAL_RUNNING && h->air.celsius != QUANTITY_UNKNOWN &&
           h->verdict.cause != THERMAL_BY_SENSOR;
}

static bool is_hot_at(const struct thermal_air *air, milli celsius)
{
    return celsius >= HOT_FROM && (celsius >= air->limit || celsius - air->baseline >= HOT_RISE);
}

static bool is_hot(const struct thermal_air *air)
{
    bool creeps_to_limit = air->celsius >= MAX(air->limit - NEAR_LIMIT, (milli)HOT_FROM) &&
                           air->celsius - air->baseline >= CONFIRMING_RISE;
    return creeps_to_limit || is_hot_at(air, air->celsius);
}

static bool is_rising(const struct thermal_air *air)
{
    return is_hot(air) || air->celsius - air->baseline >= CONFIRMING_RISE;
}

static bool was_hot_recently(const struct thermal_host *h)
{
    milli peak = thermal_range_of(&h->inlet_past, THERMAL_SETTLE_MINUTES).highest;
    return peak < IMPOSSIBLE && is_hot_at(&h->air, peak);
}

/* Air warms over minutes, whereas a broken sensor jumps. */
static bool rose_gradually(const struct thermal_host *h)
{
    size_t n_between = 0;
    for (size_t i = 0; i < h->inlet_past.n; i++)
        n_between += h->inlet_past.values[i] >= h->air.baseline + GRADUAL_MARGIN &&
                     h->inlet_past.values[i] <= h->air.celsius - GRADUAL_MARGIN;
    return n_between >= GRADUAL_SAMPLES || h->earlier_baseline != QUANTITY_UNKNOWN;
}

static milli minutes_left(const struct thermal_air *air)
{
    if (air->celsius >= air->limit)
        return 0;
    if (air->trend < LEAST_TREND)
        return QUANTITY_UNKNOWN;
    return (air->limit - air->celsius) * 1000 / air->trend;
}

static bool must_evacuate(const struct thermal_air *air, milli evacuation_minutes)
{
    milli left = minutes_left(air);
    if (!is_hot(air))
        return false;
    /* The estimate is doubled, because busy guests and shared links slow migrations down. */
    if (left != QUANTITY_UNKNOWN && left <= 2 * evacuation_minutes + REACTION_MINUTES)
        return true;
    return air->celsius >= MAX(air->limit - EVACUATE_BELOW_LIMIT, (milli)EVACUATE_FROM) &&
           air->celsius + LOOK_AHEAD_MINUTES * air->trend >= air->limit - NEAR_LIMIT;
}

milli thermal_baseline_to_keep(const struct thermal_host *h)
{
    /* Air that settles at a harmless level, as after a change of the set point, becomes normal. */
    milli harmless = MAX(h->air.limit - EVACUATE_BELOW_LIMIT, (milli)EVACUATE_FROM);
    if (h->verdict.air != THERMAL_AIR_HOT || h->air.celsius < harmless)
        return QUANTITY_UNKNOWN;
    return h->air.baseline;
}

milli thermal_evacuation_minutes(const struct thermal_host *hosts, size_t n)
{
    milli sum = 0, longest = 0;
    int64_t n_cool = 0;
    for (const struct thermal_host *h = hosts; h < hosts + n; h++) {
        n_cool += h->presence != THERMAL_ABSENT && h->verdict.air != THERMAL_AIR_HOT;
        if (h->presence != THERMAL_RUNNING || h->verdict.air != THERMAL_AIR_HOT)
            continue;
        int64_t mbps = h->migration_mbps > 0 ? h->migration_mbps : DEFAULT_MBPS;
        milli minutes =
            sat_mul(MAX(h->used_mib, (int64_t)0), 1000) / mbps / MIB_PER_MINUTE_AND_MBPS;
        sum = sat_add(sum, minutes);
        longest = MAX(longest, minutes);
    }
    if (n_cool == 0)
        return QUANTITY_UNKNOWN;
    milli minutes = MAX(longest, sum / MIN(n_cool, (int64_t)CONCURRENT_HOSTS));
    return MIN(minutes, (milli)INT32_MAX);
}

/* ---- zones ---- */

static struct zone *add_zone(struct zones *zones, struct zone *parent)
{
    struct zone *zone = xcalloc(1, sizeof *zone);
    zone->parent = parent;
    ARRAY_RESERVE(zones->all, zones->cap, zones->n + 1);
    zones->all[zones->n++] = zone;
    return zone;
}

/* `index` maps the paths to positions in zones->all. A host without a path is a zone of its own. */
static struct zone *find_or_add_zone(struct zones *zones, json_t *index, const char *path)
{
    struct zone *zone = zones->all[0];
    if (path == NULL || path[0] == '\0')
        return add_zone(zones, zone);
    for (size_t len = 0; path[len] != '\0'; len += path[len] == '/') {
        len += strcspn(path + len, "/");
        const json_t *position = json_object_getn(index, path, len);
        if (position != NULL) {
            zone = zones->all[json_integer_value(position)];
        } else {
            json_object_setn_new_nocheck(index, path, len, json_integer((json_int_t)zones->n));
            zone = add_zone(zones, zone);
        }
    }
    return zone;
}

static void zones_init(struct zones *zones, const struct thermal_host *hosts, size_t n)
{
    json_t *index = json_object();
    zones->of_host = xcalloc(n, sizeof(struct zone *));
    add_zone(zones, NULL);
    for (size_t i = 0; i < n; i++)
        zones->of_host[i] = find_or_add_zone(zones, index, hosts[i].zone);
    json_decref(index);
}

static void zones_done(struct zones *zones)
{
    for (size_t i = 0; i < zones->n; i++)
        free(zones->all[i]);
    free(zones->all);
    free(zones->of_host);
}

static void count_readings(struct zones *zones, const struct thermal_host *hosts, size_t n)
{
    for (size_t i = 0; i < zones->n; i++)
        *zones->all[i] = (struct zone){.parent = zones->all[i]->parent};
    for (size_t i = 0; i < n; i++) {
        const struct thermal_air *air = &hosts[i].air;
        for (struct zone *z = zones->of_host[i]; z != NULL && measures(&hosts[i]); z = z->parent) {
            z->n_measuring++;
            z->n_alarms += is_hot(air);
            if (is_rising(air))
                z->n_rising++;
            else
                z->warmest_calm = MAX(z->warmest_calm, air->celsius);
        }
    }
}

static void count_hot_host(struct zone *rack, const struct thermal_host *h)
{
    for (struct zone *z = rack; z != NULL; z = z->parent) {
        if (z->n_hot++ == 0 && z->parent != NULL)
            z->parent->n_hot_children++;
        z->n_failing += h->verdict.state == THERMAL_FAILING;
        if (z->hottest == NULL || h->air.celsius > z->hottest->air.celsius)
            z->hottest = h;
    }
}

/* ---- verdicts ---- */

static void check_sensor(struct thermal_host *h, const struct zone *rack)
{
    if (!is_hot(&h->air) || rose_gradually(h))
        return;
    bool is_alone = rack->parent->n_rising == 1;
    bool is_outvoted = rack->n_rising == 1 && rack->n_measuring >= 3 &&
                       h->air.celsius >= rack->warmest_calm + ABOVE_NEIGHBOURS;
    if (is_outvoted || h->air.celsius >= (is_alone ? IMPOSSIBLE_ALONE : IMPOSSIBLE))
        thermal_raise(h, THERMAL_SUSPECT, THERMAL_BY_SENSOR,
                      "the inlet sensor has jumped to %.0f °C, which %s",
                      thermal_units(h->air.celsius),
                      is_outvoted ? "the host's neighbours contradict" : "is not plausible");
}

/* A host that has just woken has not seen the air rise, so it takes the baseline of the others. */
static void lend_baseline(const struct zones *zones, struct thermal_host *hosts, size_t n)
{
    milli sum = 0, n_hot = 0;
    for (const struct thermal_host *h = hosts; h < hosts + n; h++)
        if (measures(h) && is_hot(&h->air)) {
            sum += h->air.baseline;
            n_hot++;
        }
    for (size_t i = 0; i < n && n_hot > 0; i++) {
        struct thermal_host *h = &hosts[i];
        if (measures(h) && h->air.celsius >= HOT_FROM && zones->of_host[i]->parent->n_alarms > 0 &&
            thermal_range_of(&h->inlet_past, THERMAL_SAMPLES).n < THERMAL_SETTLE_MINUTES)
            h->air.baseline = MIN(h->air.baseline, sum / n_hot);
    }
}

static void judge_own_air(struct thermal_host *h, milli evacuation_minutes)
{
    const struct thermal_air *air = &h->air;
    h->verdict.minutes_left = minutes_left(air);
    if (!is_rising(air)) {
        thermal_raise(h, THERMAL_STRAINED, THERMAL_BY_INLET,
                      "the inlet air is back at %.0f °C, but was hot within the last %d minutes",
                      thermal_units(air->celsius), THERMAL_SETTLE_MINUTES);
        return;
    }
    thermal_raise(
        h, must_evacuate(air, evacuation_minutes) ? THERMAL_FAILING : THERMAL_STRAINED,
        THERMAL_BY_INLET, "the inlet air is at %.0f °C (%+.1f °C/min), and its limit is %.0f °C",
        thermal_units(air->celsius), thermal_units(air->trend), thermal_units(air->limit));
}

/* Judges a host without a reading by the smallest zone around it that has one. A larger zone counts
 * only if the failure spans several of its parts. Otherwise, a failed room would condemn a second
 * room whose hosts are all in standby. */
static void judge_by_neighbours(struct thermal_host *h, const struct zone *rack)
{
    const struct zone *z = rack;
    while (z->n_measuring == 0 && z->parent != NULL)
        z = z->parent;
    bool slept_in_hot_air = h->presence == THERMAL_IN_STANDBY && is_hot(&h->air);
    bool is_mostly_hot = z->hottest != NULL && 2 * z->n_hot > z->n_measuring;
    if (is_mostly_hot && (z == rack || z->n_hot_children >= 2 || slept_in_hot_air)) {
        h->verdict.air = THERMAL_AIR_HOT;
        h->verdict.minutes_left = z->hottest->verdict.minutes_left;
        thermal_raise(h, 2 * z->n_failing >= z->n_hot ? THERMAL_FAILING : THERMAL_STRAINED,
                      THERMAL_BY_ZONE, "the inlet air of its neighbour %.64s is at %.0f °C",
                      z->hottest->name, thermal_units(z->hottest->air.celsius));
    } else if (slept_in_hot_air && z != rack) {
        h->verdict.air = THERMAL_AIR_HOT;
        thermal_raise(h, THERMAL_STRAINED, THERMAL_BY_LAST_READING,
                      "the inlet air was at %.0f °C when the host entered standby",
                      thermal_units(h->air.celsius));
    } else if (z->hottest != NULL && (z == rack || (is_mostly_hot && z == rack->parent))) {
        thermal_raise(h, THERMAL_STRAINED, THERMAL_BY_ZONE, "it may share the hot air of %.64s",
                      z->hottest->name);
    }
}

static void judge_zones(struct thermal_host *hosts, size_t n)
{
    _cleanup_(zones_done) struct zones zones = {0};
    zones_init(&zones, hosts, n);
    count_readings(&zones, hosts, n);
    for (size_t i = 0; i < n; i++)
        if (measures(&hosts[i]))
            check_sensor(&hosts[i], zones.of_host[i]);
    count_readings(&zones, hosts, n); /* now without the suspect sensors */
    lend_baseline(&zones, hosts, n);

    for (size_t i = 0; i < n; i++) {
        struct thermal_host *h = &hosts[i];
        if (!measures(h))
            continue;
        /* A cool room also warms a little when it takes the load, but it then levels off. */
        const struct zone *rack = zones.of_host[i];
        bool follows =
            rack->n_alarms > 0 || (rack->parent->n_alarms > 0 && h->air.trend >= LEAST_TREND);
        if (is_hot(&h->air) || was_hot_recently(h) || (follows && is_rising(&h->air)))
            h->verdict.air = THERMAL_AIR_HOT;
    }
    milli evacuation_minutes = MAX(thermal_evacuation_minutes(hosts, n), (milli)0);
    for (size_t i = 0; i < n; i++)
        if (hosts[i].verdict.air == THERMAL_AIR_HOT) {
            judge_own_air(&hosts[i], evacuation_minutes);
            count_hot_host(zones.of_host[i], &hosts[i]);
        }
    for (size_t i = 0; i < n; i++)
        if (!measures(&hosts[i]) && hosts[i].presence != THERMAL_ABSENT)
            judge_by_neighbours(&hosts[i], zones.of_host[i]);
}

void thermal_assess_air(struct thermal_host *hosts, size_t n)
{
    bool any_hot = false;
    for (struct thermal_host *h = hosts; h < hosts + n; h++) {
        h->air = read_air(h);
        any_hot = any_hot || is_hot(&h->air) || (measures(h) && was_hot_recently(h));
    }
    if (any_hot)
        judge_zones(hosts, n);
    for (struct thermal_host *h = hosts; h < hosts + n; h++)
        if (measures(h) && h->air.celsius >= h->air.limit - NEAR_LIMIT)
            thermal_raise(h, THERMAL_STRAINED, THERMAL_BY_INLET,
                          "the inlet air is at %.0f °C, close to its limit of %.0f °C",
                          thermal_units(h->air.celsius), thermal_units(h->air.limit));
}
