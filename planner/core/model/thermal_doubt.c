/* thermal_doubt.c - finds the inlet sensors that other sensors contradict.
 *
 * A wrong hot reading causes needless work, and a wrong cool one draws VMs into a failed room. A
 * host whose reading is doubted is judged by its neighbours, like a host without a sensor. */
#include "planner/core/model/thermal_priv.h"
#include "proto/base/util.h"

#define IMPOSSIBLE_ALONE 50000
#define FAR_FROM_NEIGHBOURS 10000
#define LIKE_NEIGHBOURS 2000
#define COLDEST_SUPPLY_AIR 10000
#define VOTERS_LEAST 3 /* two sensors outvote a third */

/* A sensor misses heat if it has risen this much less than the others, ... */
#define LAG_IF_STALLED 4000
#define LAG_IF_RISING 8000
/* ... or than the host's own CPU or exhaust. */
#define LAG_BEHIND_OWN_HOST 5000
#define FIRST_LAG_BEHIND_OWN_HOST 2000
#define SIGN_OF_LIFE 1500

/* In "dc/room/rack", the racks share the air. The parts of a shorter path can be separate rooms. */
#define ROOM_DEPTH 2

static void doubt(struct thermal_host *h, const char *why)
{
    h->air.is_doubted = true;
    thermal_raise(h, THERMAL_SUSPECT, THERMAL_BY_SENSOR, "the inlet sensor reads %.0f °C, which %s",
                  thermal_units(h->air.celsius), why);
}

/* Returns the mean of the zone's other hosts, given the zone's sum and the host's own value. */
static milli mean_of_others(const struct thermal_zone *z, milli sum, milli own)
{
    return (sum - own) / MAX((milli)z->n_measuring - 1, (milli)1);
}

static const struct thermal_zone *voting_zone(const struct thermal_zone *rack)
{
    return rack->n_measuring >= VOTERS_LEAST ? rack : rack->parent;
}

/* ---- outliers ---- */

static bool is_hot_outlier(const struct thermal_host *h, const struct thermal_zone *z)
{
    return z->n_rising == 1 && z->n_measuring >= VOTERS_LEAST &&
           h->air.celsius >= z->warmest_calm + FAR_FROM_NEIGHBOURS;
}

static void check_hot_reading(struct thermal_host *h, const struct thermal_zone *rack)
{
    /* Other racks can have other air, so they outvote only a reading that never changes. */
    bool is_stuck = thermal_inlet_is_frozen(h, THERMAL_SAMPLES) && is_hot_outlier(h, rack->parent);
    bool is_outvoted = is_stuck || is_hot_outlier(h, rack);
    bool is_alone = rack->parent->n_rising == 1;
    if (is_outvoted && !thermal_confirms_own_inlet(h))
        doubt(h, "the host's neighbours contradict");
    else if (h->air.celsius >=
             MAX((milli)(is_alone ? IMPOSSIBLE_ALONE : AIR_IMPOSSIBLE), h->air.limit))
        doubt(h, "is not plausible");
}

static void check_cool_reading(struct thermal_host *h, const struct thermal_zone *rack)
{
    const struct thermal_zone *z = voting_zone(rack);
    milli celsius = h->air.celsius;
    if (z->n_measuring < VOTERS_LEAST ||
        mean_of_others(z, z->sum_celsius, celsius) - celsius < FAR_FROM_NEIGHBOURS)
        return;
    /* The bottom of a rack can really be this much cooler than its top, but not all of a sudden. */
    milli peak = thermal_range_of(&h->inlet_past, THERMAL_SAMPLES).highest;
    bool has_dropped_alone = z->n_rising == 0 && peak >= celsius + FAR_FROM_NEIGHBOURS;
    if (has_dropped_alone || celsius < COLDEST_SUPPLY_AIR)
        doubt(h, "is far below the host's neighbours");
}

/* ---- baselines ---- */

/* A sensor that only catches up with a calm room was cold from a standby, or wrong. */
static void discard_low_baseline(struct thermal_host *h, const struct thermal_zone *rack)
{
    const struct thermal_zone *z = voting_zone(rack);
    bool rises_alone =
        h->air.is_rising && z->n_rising == 1 && z->n_measuring > 1 && z->n_hot_sleepers == 0;
    if (rises_alone &&
        h->air.celsius <= mean_of_others(z, z->sum_celsius, h->air.celsius) + LIKE_NEIGHBOURS)
        thermal_set_baseline(h, h->air.celsius);
}

/* Returns true if a neighbour measures hot air, or has entered standby in it within the hour. */
static bool is_near_hot_air(const struct thermal_zone *rack)
{
    return rack->parent->n_alarms + rack->parent->n_recent_sleepers > 0;
}

/* A host that has just woken has not seen the air rise, so it takes the baseline of the others. */
static void lend_baseline(const struct thermal_zones *zones, struct thermal_host *hosts, size_t n)
{
    milli sum = 0, n_hot = 0;
    for (const struct thermal_host *h = hosts; h < hosts + n; h++)
        if ((thermal_measures(h) && h->air.is_hot) || thermal_slept_in_hot_air(h)) {
            sum += h->air.baseline;
            n_hot++;
        }
    for (size_t i = 0; i < n && n_hot > 0; i++) {
        struct thermal_host *h = &hosts[i];
        bool is_warm = thermal_measures(h) && h->air.celsius >= AIR_HOT_FROM;
        bool is_new = thermal_range_of(&h->inlet_past, THERMAL_SAMPLES).n < THERMAL_SETTLE_MINUTES;
        if (is_warm && is_new && is_near_hot_air(zones->of_host[i]))
            thermal_set_baseline(h, MIN(h->air.baseline, sum / n_hot));
    }
}

/* ---- sensors that miss a cooling failure ---- */

/* Returns true if the air of all other hosts in the zone is warming, but this reading stays behind.
 */
static bool lags_behind(const struct thermal_host *h, const struct thermal_zone *z)
{
    const struct thermal_air *air = &h->air;
    size_t n_others = z->n_measuring - 1;
    bool others_agree = z->n_alarms - air->is_hot >= 2 && z->n_rising - air->is_rising == n_others;
    size_t n_others_cooling = z->n_cooling - (air->is_rising && air->trend <= -AIR_LEAST_TREND);
    if (!others_agree || n_others_cooling > 0)
        return false;
    if (z->n_climbing == n_others && thermal_inlet_is_frozen(h, AIR_TREND_MINUTES))
        return true;
    milli rise = air->celsius - air->baseline;
    milli lag = MIN(mean_of_others(z, z->sum_rise, rise) - rise,
                    mean_of_others(z, z->sum_celsius, air->celsius) - air->celsius);
    return lag >= (air->trend < AIR_LEAST_TREND ? LAG_IF_STALLED : LAG_IF_RISING);
}

/* Returns true if the sensor showed nothing while the rack's other hosts were powered off for heat.
 * A new leader has no memory of the earlier doubt. */
static bool missed_evacuation(const struct thermal_host *h, const struct thermal_zone *rack)
{
    bool others_agree =
        rack->n_recent_sleepers + rack->n_alarms >= 2 && rack->n_alarms + 1 == rack->n_measuring;
    if (rack->n_recent_sleepers == 0 || !others_agree || h->air.is_rising)
        return false;
    struct thermal_range hour = thermal_range_of(&h->inlet_past, THERMAL_SAMPLES);
    return hour.n == THERMAL_SAMPLES && hour.highest < AIR_HOT_FROM;
}

static bool lags_behind_neighbours(const struct thermal_host *h, const struct thermal_zone *rack)
{
    const struct thermal_zone *room = rack->parent;
    bool whole_room_is_hot = room->depth >= ROOM_DEPTH && room->n_alarmed_children >= 2;
    return thermal_measures(h) && (lags_behind(h, rack) || missed_evacuation(h, rack) ||
                                   (whole_room_is_hot && lags_behind(h, room)));
}

/* If the zones leave open whether a failure affects the host, only its other sensors can tell. */
static milli lag_behind_own_host(const struct thermal_host *h, const struct thermal_zone *rack)
{
    const struct thermal_zone *room = rack->parent;
    size_t own_alarm = thermal_measures(h) && h->air.is_hot;
    size_t own_rise = thermal_measures(h) && h->air.is_rising;
    size_t n_neighbours = rack->n_measuring - thermal_measures(h);
    bool room_fails = room->n_alarms + room->n_hot_sleepers > own_alarm &&
                      room->n_rising + room->n_hot_sleepers - own_rise >= 2;
    bool is_near_failure = rack->n_alarms > own_alarm || room_fails;
    bool has_calm_neighbour = rack->n_rising - own_rise < n_neighbours;
    return is_near_failure && !has_calm_neighbour ? thermal_hidden_rise(h) : 0;
}

/* An evacuation removes the evidence: the CPU cools down, and the neighbours are powered off. */
static bool still_misses_heat(const struct thermal_host *h, const struct thermal_zone *rack)
{
    const struct thermal_zone *z = rack->parent;
    bool measures = thermal_measures(h);
    if (z->n_alarms - (measures && h->air.is_hot) == 0) {
        /* The last readings of hosts in standby count until a second sensor measures normal air. */
        size_t n_others = rack->n_measuring - measures;
        if (z->n_hot_sleepers == 0 || n_others > 0)
            return false;
    }
    if (!measures)
        return true;
    bool is_unchanged = h->memory.missed_at != QUANTITY_UNKNOWN &&
                        llabs(h->air.celsius - h->memory.missed_at) < SIGN_OF_LIFE;
    return is_unchanged ||
           (z->n_alarms > 0 && h->air.celsius <= z->sum_alarms / (milli)z->n_alarms - SIGN_OF_LIFE);
}

static void check_missed_heat(struct thermal_host *h, const struct thermal_zone *rack)
{
    struct thermal_memory *memory = &h->memory;
    if (h->presence != THERMAL_RUNNING) {
        memory->misses_heat = memory->misses_heat && still_misses_heat(h, rack);
        return;
    }
    if (!memory->misses_heat || !still_misses_heat(h, rack)) {
        memory->misses_heat =
            lags_behind_neighbours(h, rack) || lag_behind_own_host(h, rack) >= LAG_BEHIND_OWN_HOST;
        memory->missed_at = h->air.celsius;
    }
    if (memory->misses_heat && thermal_measures(h))
        doubt(h, "does not follow the host's neighbours");
}

void thermal_check_refuge(struct thermal_host *h, const struct thermal_zone *rack)
{
    if (lag_behind_own_host(h, rack) >= FIRST_LAG_BEHIND_OWN_HOST)
        thermal_raise(h, THERMAL_STRAINED, THERMAL_BY_ZONE,
                      "it warms without more load, so it may share the hot air of other hosts");
}

void thermal_doubt_sensors(struct thermal_zones *zones, struct thermal_host *hosts, size_t n)
{
    thermal_zones_count(zones, hosts, n);
    for (size_t i = 0; i < n; i++) {
        struct thermal_host *h = &hosts[i];
        if (!thermal_measures(h))
            continue;
        discard_low_baseline(h, zones->of_host[i]);
        if (!h->air.is_hot)
            check_cool_reading(h, zones->of_host[i]);
        else if (!h->air.is_gradual)
            check_hot_reading(h, zones->of_host[i]);
    }
    /* Each pass sees the zones without the readings that earlier passes have rejected. */
    thermal_zones_count(zones, hosts, n);
    lend_baseline(zones, hosts, n);
    thermal_zones_count(zones, hosts, n);
    for (size_t i = 0; i < n; i++)
        check_missed_heat(&hosts[i], zones->of_host[i]);
    thermal_zones_count(zones, hosts, n);
}
