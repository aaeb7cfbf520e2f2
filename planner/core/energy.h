/* energy.h - the power model, the night and the price behind every saving that Skein reports. Pure.
 */
#ifndef SKEIN_PLANNER_CORE_ENERGY_H
#define SKEIN_PLANNER_CORE_ENERGY_H

#include <jansson.h>
#include <stdbool.h>

#include "proto/base/window.h"

#define ENERGY_POINTS 11              /* of a curve: 0, 10, ... 100 % CPU */
#define ENERGY_ASSUMED_IDLE_WATTS 120 /* of a host without any power reading */
#define ENERGY_IDLE_SHARE 0.4         /* of the power at full load, for a host without a curve */
#define ENERGY_PAUSE_KEY "power.paused_until"     /* the cluster setting of skein power pause */
#define ENERGY_ESTIMATE_KEY "energy.estimate_kwh" /* of one night, from skein power enable */
#define ENERGY_STANDBY_WATTS 5                    /* the default of energy.standby_watts */
#define ENERGY_JOULES_PER_KWH 3.6e6

enum energy_source {
    ENERGY_ASSUMED,      /* nothing was measured */
    ENERGY_FROM_READING, /* the power at one load was measured, and the slope is assumed */
    ENERGY_FROM_CURVE,   /* the power is known at several loads */
    ENERGY_SOURCES
};

struct energy_model {
    enum energy_source source;
    double watts[ENERGY_POINTS];
};

/* For a host without a curve. watts is its reading at this CPU utilisation (0 to 1), or 0. */
struct energy_model energy_model_from_reading(double watts, double utilisation);
/* Uses the best data that this host of a snapshot has. */
struct energy_model energy_model_from_host(const json_t *host);
double energy_watts_at(const struct energy_model *model, double utilisation);

/* Returns the hours that count as the night, from the parameters of night_consolidation, which may
 * be NULL. The parameter "zone" is left to the caller. */
struct window energy_find_night(const json_t *params);
int energy_night_minutes(const struct window *night);

struct energy_price {
    double per_kwh;
    char currency[16]; /* may be empty */
};

/* Accepts "0.30", "0.30 EUR", "0,30 €/kWh" and "$0.12". */
bool energy_parse_price(const char *text, struct energy_price *ret);

#endif
