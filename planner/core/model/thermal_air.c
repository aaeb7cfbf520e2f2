/* thermal_air.c - detects cooling failures from the inlet air.
 *
 * Fans keep a CPU cool until the BMC powers the server off for its inlet temperature, so only the
 * air shows that a room has failed. Each prefix of a host's zone path is a zone. The hosts of a
 * zone confirm or contradict each other, and stand in for hosts that measure nothing. */
#include "planner/core/model/thermal_priv.h"
#include "proto/base/util.h"

/* A chiller that restarts warms a room for some minutes. An evacuation therefore waits until the
 * air is this warm, unless it would then end too late. */
#define EVACUATE_FROM 30000
#define EVACUATE_BELOW_LIMIT 11500
#define LOOK_AHEAD_MINUTES 20
#define REACTION_MINUTES 3000

#define DEFAULT_MBPS 10000
#define MIB_PER_MINUTE_AND_MBPS 6 /* 7.15 on the wire, less the pages that are sent twice */
#define CONCURRENT_HOSTS 5        /* the default limit of concurrent migrations */

static milli minutes_left(const struct thermal_air *air)
{
    if (air->celsius >= air->limit)
        return 0;
    if (air->trend < AIR_LEAST_TREND)
        return QUANTITY_UNKNOWN;
    return (air->limit - air->celsius) * 1000 / air->trend;
}

static bool must_evacuate(const struct thermal_air *air, milli evacuation_minutes)
{
    milli left = minutes_left(air);
    if (!air->is_hot)
        return false;
    /* The estimate is doubled, because busy guests and shared links slow migrations down. */
    if (left != QUANTITY_UNKNOWN && left <= 2 * evacuation_minutes + REACTION_MINUTES)
        return true;
    return air->celsius >= MAX(air->limit - EVACUATE_BELOW_LIMIT, (milli)EVACUATE_FROM) &&
           air->celsius + LOOK_AHEAD_MINUTES * air->trend >= air->limit - AIR_NEAR_LIMIT;
}

milli thermal_baseline_to_keep(const struct thermal_host *h)
{
    /* Air that settles at a harmless level, as after a change of the set point, becomes normal. */
    milli harmless = MAX(h->air.limit - EVACUATE_BELOW_LIMIT, (milli)EVACUATE_FROM);
    /* An agent that has just started sees no trend, however fast the air rises. */
    bool has_trend = thermal_range_of(&h->inlet_past, THERMAL_SAMPLES).n >= AIR_TREND_MINUTES;
    bool has_settled = h->air.celsius < harmless && has_trend && h->air.trend < AIR_LEAST_TREND;
    if (h->verdict.air != THERMAL_AIR_HOT || h->air.is_doubted || has_settled)
        return QUANTITY_UNKNOWN;
    return h->air.baseline;
}

milli thermal_evacuation_minutes(const struct thermal_host *hosts, size_t n)
{
    milli sum = 0, longest = 0;
    int64_t n_cool = 0;
    for (const struct thermal_host *h = hosts; h < hosts + n; h++) {
        n_cool += !thermal_is_lost(h) && h->verdict.air != THERMAL_AIR_HOT;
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

static void count_hot_host(struct thermal_zone *rack, const struct thermal_host *h)
{
    for (struct thermal_zone *z = rack; z != NULL; z = z->parent) {
        if (z->n_hot++ == 0 && z->parent != NULL)
            z->parent->n_hot_children++;
        z->n_failing += h->verdict.state == THERMAL_FAILING;
        if (z->hottest == NULL || h->air.celsius > z->hottest->air.celsius)
            z->hottest = h;
    }
}

static void judge_own_air(struct thermal_host *h, milli evacuation_minutes)
{
    const struct thermal_air *air = &h->air;
    h->verdict.minutes_left = minutes_left(air);
    if (!air->is_rising) {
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

/* Returns true if nothing measures the zone any more, and its hosts have just left in hot air. */
static bool was_abandoned_in_heat(const struct thermal_zone *z)
{
    return z != NULL && z->depth > 0 && z->n_measuring == 0 &&
           z->n_recent_sleepers + z->n_lost_in_heat > 0;
}

/* Judges a host without a reading by the smallest zone around it that has one. A larger zone counts
 * only if the failure spans several of its parts. Otherwise, a failed room would condemn a second
 * room whose hosts are all in standby. */
static void judge_by_neighbours(struct thermal_host *h, const struct thermal_zone *rack)
{
    const struct thermal_zone *z = rack;
    while (z->n_measuring == 0 && z->parent != NULL)
        z = z->parent;
    bool slept_in_hot_air = thermal_slept_in_hot_air(h);
    bool is_overruled =
        h->ignores_inlet || (h->inlet_limits.is_tagged && h->air.celsius >= AIR_HOT_FROM);
    bool has_missed_heat = h->presence == THERMAL_IN_STANDBY && !is_overruled;
    bool is_mostly_hot = z->hottest != NULL && 2 * z->n_hot > z->n_measuring;
    bool shares_air = z == rack || z->n_hot_children >= 2 || slept_in_hot_air;
    if ((is_mostly_hot && shares_air) || (h->memory.misses_heat && z->hottest != NULL)) {
        /* Without zones, a majority does not show that this host is in the same room. */
        bool is_in_zone = z->depth > 0 && is_mostly_hot && shares_air;
        if (is_in_zone || (h->memory.misses_heat && thermal_confirms_own_inlet(h)))
            h->verdict.justifies = z->hottest->verdict.justifies;
        h->verdict.air = THERMAL_AIR_HOT;
        h->verdict.minutes_left = z->hottest->verdict.minutes_left;
        /* A sensor that reads too low still gives a lower bound. */
        bool fails_anyway = h->memory.misses_heat && h->air.is_hot && must_evacuate(&h->air, 0);
        thermal_raise(
            h, fails_anyway || 2 * z->n_failing >= z->n_hot ? THERMAL_FAILING : THERMAL_STRAINED,
            THERMAL_BY_ZONE, "the inlet air of its neighbour %.64s is at %.0f °C", z->hottest->name,
            thermal_units(z->hottest->air.celsius));
    } else if (h->memory.misses_heat) {
        h->verdict.air = THERMAL_AIR_HOT;
        thermal_raise(h, h->presence == THERMAL_RUNNING ? THERMAL_FAILING : THERMAL_STRAINED,
                      THERMAL_BY_ZONE,
                      "its inlet sensor does not show the hot air of its neighbours");
    } else if (slept_in_hot_air && z != rack) {
        h->verdict.air = THERMAL_AIR_HOT;
        thermal_raise(h, THERMAL_STRAINED, THERMAL_BY_LAST_READING,
                      "the inlet air was at %.0f °C when the host entered standby",
                      thermal_units(h->air.celsius));
    } else if (z->hottest != NULL && (z == rack || (is_mostly_hot && z == rack->parent))) {
        thermal_raise(h, THERMAL_STRAINED, THERMAL_BY_ZONE, "it may share the hot air of %.64s",
                      z->hottest->name);
    } else if (has_missed_heat &&
               (was_abandoned_in_heat(rack) || was_abandoned_in_heat(rack->parent))) {
        if (was_abandoned_in_heat(rack))
            h->verdict.air = THERMAL_AIR_HOT;
        thermal_raise(h, THERMAL_STRAINED, THERMAL_BY_ZONE,
                      "its neighbours last reported hot air, less than an hour ago");
    }
}

/* Heat can shut down every host of a room, which must not end the cooling failure. */
static void judge_lost_host(struct thermal_host *h, const struct thermal_zone *rack)
{
    bool has_cooled = rack->depth > 0 && rack->n_measuring > 0 && rack->n_hot == 0;
    /* A rise that is too short to rule out a broken sensor counts if a neighbour has shared it. */
    bool is_shared = rack->n_lost_rising + rack->n_rising > 1;
    bool is_confirmed = thermal_was_lost_in_rising_air(h) && h->air.is_hot && is_shared;
    h->air.was_hot_when_lost = (thermal_was_lost_in_hot_air(h) || is_confirmed) && !has_cooled;
}

static void judge_zones(struct thermal_host *hosts, size_t n)
{
    _cleanup_(thermal_zones_done) struct thermal_zones zones = {0};
    thermal_zones_init(&zones, hosts, n);
    thermal_doubt_sensors(&zones, hosts, n);

    for (size_t i = 0; i < n; i++) {
        struct thermal_host *h = &hosts[i];
        if (!thermal_measures(h))
            continue;
        /* A cool room also warms a little when it takes the load, but it then levels off. */
        const struct thermal_zone *rack = zones.of_host[i];
        bool follows =
            rack->n_alarms > 0 || (rack->parent->n_alarms > 0 && h->air.trend >= AIR_LEAST_TREND);
        if (h->air.is_hot || thermal_was_hot_recently(h) || (follows && h->air.is_rising))
            h->verdict.air = THERMAL_AIR_HOT;
    }
    milli evacuation_minutes = MAX(thermal_evacuation_minutes(hosts, n), (milli)0);
    for (size_t i = 0; i < n; i++)
        if (hosts[i].verdict.air == THERMAL_AIR_HOT) {
            judge_own_air(&hosts[i], evacuation_minutes);
            count_hot_host(zones.of_host[i], &hosts[i]);
        }
    thermal_weigh_evidence(&zones, hosts, n);
    for (size_t i = 0; i < n; i++) {
        struct thermal_host *h = &hosts[i];
        if (h->presence != THERMAL_ABSENT && !thermal_measures(h))
            judge_by_neighbours(h, zones.of_host[i]);
        if (thermal_is_lost(h) && h->verdict.air != THERMAL_AIR_HOT)
            judge_lost_host(h, zones.of_host[i]);
    }
    for (size_t i = 0; i < n; i++)
        if (hosts[i].presence == THERMAL_RUNNING && hosts[i].verdict.state == THERMAL_OK)
            thermal_check_refuge(&hosts[i], zones.of_host[i]);
}

void thermal_assess_air(struct thermal_host *hosts, size_t n)
{
    for (struct thermal_host *h = hosts; h < hosts + n; h++)
        thermal_read_inlet(h);
    judge_zones(hosts, n);
    for (struct thermal_host *h = hosts; h < hosts + n; h++)
        h->memory.rose_gradually = h->air.is_hot && h->air.is_gradual;
    for (struct thermal_host *h = hosts; h < hosts + n; h++)
        if (thermal_measures(h) && h->air.celsius >= h->air.limit - AIR_NEAR_LIMIT)
            thermal_raise(h, THERMAL_STRAINED, THERMAL_BY_INLET,
                          "the inlet air is at %.0f °C, %s its limit of %.0f °C",
                          thermal_units(h->air.celsius),
                          h->air.celsius > h->air.limit ? "above" : "close to",
                          thermal_units(h->air.limit));
}
