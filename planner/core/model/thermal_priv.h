/* thermal_priv.h - what the files of the thermal assessment share. */
#ifndef SKEIN_PLANNER_CORE_MODEL_THERMAL_PRIV_H
#define SKEIN_PLANNER_CORE_MODEL_THERMAL_PRIV_H

#include "planner/core/model/thermal_assess.h"

#define AIR_HOT_FROM 27000 /* the end of ASHRAE's recommended range */
#define AIR_NEAR_LIMIT 3000
#define AIR_IMPOSSIBLE 55000 /* for a reading that has jumped */
#define AIR_TREND_MINUTES 6
#define AIR_LEAST_TREND 50     /* per minute; less is noise */
#define AIR_CLEAR_TREND 300    /* more than one step of a sensor with whole degrees can cause */
#define SAMPLE_GAP_MINUTES 5   /* recordings and fast simulations skip minutes */
#define THROTTLED_PERCENT 2000 /* turbo bursts throttle a healthy CPU for milliseconds */

/* ---- thermal_assess.c ---- */

/* Sets the host's state, unless it already has one that is at least as severe. */
void thermal_raise(struct thermal_host *host, enum thermal_state state, enum thermal_cause cause,
                   const char *fmt, ...) __attribute__((format(printf, 4, 5)));

struct thermal_range {
    milli lowest, highest; /* QUANTITY_UNKNOWN without samples */
    size_t n;
};

struct thermal_range thermal_range_of(const struct thermal_series *series, size_t last_minutes);

bool thermal_fans_are_exhausted(const struct thermal_host *host);
milli thermal_util_percent(const struct thermal_host *host);

/* ---- thermal_inlet.c: one sensor ---- */

void thermal_read_inlet(struct thermal_host *host); /* sets host->air */
void thermal_set_baseline(struct thermal_host *host, milli baseline);
bool thermal_measures(const struct thermal_host *host); /* it runs, and its reading is used */
bool thermal_is_lost(const struct thermal_host *h);     /* its readings have ended unexpectedly */
bool thermal_was_lost_in_hot_air(const struct thermal_host *h); /* within the hour */
/* Likewise, but the rise may be small, or the jump of a broken sensor. */
bool thermal_was_lost_in_rising_air(const struct thermal_host *h);
bool thermal_slept_in_hot_air(const struct thermal_host *host);
bool thermal_was_hot_recently(const struct thermal_host *host);
bool thermal_inlet_is_frozen(const struct thermal_host *host, size_t minutes);
milli thermal_inlet_trend(const struct thermal_host *host, size_t minutes);

/* ---- thermal_zones.c ---- */

/* Each prefix of a host's zone path is a zone. A host's own zone is called its rack, and the parent
 * its room. A host without a path is a rack of its own, and its room is the whole cluster. */
struct thermal_zone {
    struct thermal_zone *parent; /* NULL for the whole cluster */
    size_t depth;

    /* By the readings; see thermal_zones_count(). */
    size_t n_measuring;
    size_t n_rising, n_alarms;    /* of these, the hosts whose air is rising, and hot */
    size_t n_climbing, n_cooling; /* of the rising hosts, by their present trend */
    size_t n_alarmed_children;    /* zones */
    size_t n_hot_sleepers;
    size_t n_recent_sleepers; /* of these, the hosts that have run within the hour */
    size_t n_lost_in_heat; /* hosts that fell silent within the hour, after their air had risen */
    size_t n_lost_rising;  /* see thermal_was_lost_in_rising_air() */
    milli warmest_calm;    /* of the hosts whose air is not rising */
    milli sum_celsius, sum_rise;
    milli sum_alarms; /* of the hot readings */

    /* By the verdicts. */
    size_t n_hot, n_failing;            /* of the measuring hosts */
    size_t n_hot_children;              /* zones */
    size_t n_witnesses;                 /* see thermal_evidence.c */
    const struct thermal_host *hottest; /* of the hot hosts */
};

struct thermal_zones {
    struct thermal_zone **all; /* all[0] is the whole cluster */
    size_t n, cap;
    struct thermal_zone **of_host;
};

void thermal_zones_init(struct thermal_zones *zones, const struct thermal_host *hosts, size_t n);
void thermal_zones_done(struct thermal_zones *zones);
/* Resets all zones, and counts the readings that are not doubted. */
void thermal_zones_count(struct thermal_zones *zones, const struct thermal_host *hosts, size_t n);

/* ---- thermal_doubt.c ---- */

/* Marks the implausible inlet sensors, corrects baselines, and leaves the zones counted. */
void thermal_doubt_sensors(struct thermal_zones *zones, struct thermal_host *hosts, size_t n);
/* Makes a host the last choice at the first sign of hidden heat, because more load would mask it.
 */
void thermal_check_refuge(struct thermal_host *host, const struct thermal_zone *rack);

/* ---- thermal_chassis.c ---- */

/* Returns how far the CPU or the exhaust has warmed beyond what the load and the inlet explain. */
milli thermal_hidden_rise(const struct thermal_host *host);
/* Returns true if the host's other sensors confirm its hot inlet reading. */
bool thermal_confirms_own_inlet(const struct thermal_host *host);

/* ---- thermal_evidence.c ---- */

/* Sets verdict.justifies of the hosts that measure hot air. */
void thermal_weigh_evidence(struct thermal_zones *zones, struct thermal_host *hosts, size_t n);

/* ---- thermal_air.c ---- */

void thermal_assess_air(struct thermal_host *hosts, size_t n);

#endif
