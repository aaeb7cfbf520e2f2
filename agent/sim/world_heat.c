/* world_heat.c - power drawn, and the heat that it makes.
 *
 * Two first-order lags a host. Air at the inlet is the room's, plus what the rack's neighbours blow
 * back (the heat recirculation matrix of Tang et al., IEEE Cluster 2006, of which only the terms of
 * the host itself and of those beside it are kept). The processor stands above the inlet by its
 * power times the resistance of heat sink and fan. As the CPU warms, the fans speed up, and then it
 * throttles. In a room without cooling the air warms until the BMCs power the hosts off. */
#include <math.h>

#include "agent/sim/world_priv.h"

#define STANDBY_WATTS 4.0
#define BLOWN_BACK_OWN 0.002       /* degrees at the inlet for each watt: its own ... */
#define BLOWN_BACK_NEIGHBOUR 0.003 /* ... and from each neighbour */
#define INLET_LAG 3.0              /* air and racks follow slower than the processor */

#define FAN_LEAST_PERCENT 60.0
#define FAN_RAMP_CELSIUS 10.0 /* below cpu_max, at which the fans reach full speed */
#define FAN_FULL_GAIN 0.15
#define THROTTLE_BAND_CELSIUS 2.0
#define THROTTLED_MOST 0.75

/* A room without cooling starts at 1 °C/min, like measured rooms. */
#define ROOM_EXCESS_CELSIUS 32.0
#define ROOM_WARMING_SECONDS 1920.0
#define ROOM_COOLING_SECONDS 300.0
#define ROOM_OTHER_HEAT 0.2 /* the share that does not come from the simulated hosts */
#define SHUTDOWN_ABOVE_INLET_MAX 7.0
#define SHUTDOWN_SECONDS 60.0

/* Returns the power draw of a running host at this CPU load, in watts. */
static double host_power_at(const struct host *h, double used_cores)
{
    double load = used_cores / h->cores * (CURVE_POINTS - 1);
    load = MIN(MAX(load, 0), (double)(CURVE_POINTS - 1));
    size_t at = MIN((size_t)load, (size_t)CURVE_POINTS - 2);
    double part = load - (double)at;
    return h->curve_watts[at] * (1 - part) + h->curve_watts[at + 1] * part;
}

static double power_now(const struct host *h)
{
    switch (h->power) {
    case POWER_ON:
        return host_power_at(h, h->used);
    case POWER_BOOTING:
        return host_power_at(h, h->cores / 2);
    case POWER_STANDBY:
        return STANDBY_WATTS;
    case POWER_OFF:
        break;
    }
    return 0;
}

/* The next one up or down in the same rack, or NULL. */
static const struct host *beside(const struct world *w, const struct host *h, size_t rank)
{
    return rank < w->n_hosts && w->by_rack[rank]->rack == h->rack ? w->by_rack[rank] : NULL;
}

double heat_blown_back(const struct world *w, const struct host *h)
{
    double celsius = h->watts * BLOWN_BACK_OWN;
    const struct host *const others[] = {beside(w, h, h->rank - 1), beside(w, h, h->rank + 1)};
    for (size_t i = 0; i < ARRAY_SIZE(others); i++)
        celsius += others[i] != NULL ? others[i]->watts * BLOWN_BACK_NEIGHBOUR : 0;
    return celsius;
}

double heat_inlet_target(const struct world *w, const struct host *h)
{
    return h->room + h->room_excess + h->inlet_add + heat_blown_back(w, h);
}

static double fan_ramp(const struct host *h)
{
    return fmin(fmax(1 - (h->cpu_max - h->cpu) / FAN_RAMP_CELSIUS, 0), 1);
}

double heat_fan_percent(const struct host *h)
{
    return FAN_LEAST_PERCENT + (100 - FAN_LEAST_PERCENT) * fan_ramp(h);
}

double heat_fan_effect(const struct host *h)
{
    return 1 + FAN_FULL_GAIN * fan_ramp(h);
}

void heat_update_power(struct world *w)
{
    for (size_t i = 0; i < w->n_hosts; i++)
        w->hosts[i]->watts = power_now(w->hosts[i]);
}

static void warm_rooms(struct world *w, double seconds)
{
    double watts = 1, watts_at_loss = 1;
    for (size_t i = 0; i < w->n_hosts; i++)
        if (w->hosts[i]->lost_cooling) {
            watts += w->hosts[i]->watts;
            watts_at_loss += w->hosts[i]->watts_at_loss;
        }
    double heat = ROOM_OTHER_HEAT + (1 - ROOM_OTHER_HEAT) * fmin(watts / watts_at_loss, 2);
    for (size_t i = 0; i < w->n_hosts; i++) {
        struct host *h = w->hosts[i];
        if (h->lost_cooling)
            h->room_excess +=
                (ROOM_EXCESS_CELSIUS * heat - h->room_excess) * seconds / ROOM_WARMING_SECONDS;
        else
            h->room_excess -= h->room_excess * seconds / ROOM_COOLING_SECONDS;
    }
}

/* The hardware follows the real temperatures, and not a sensor that is held. */
static void protect_host(struct world *w, struct host *h, double seconds)
{
    double into_band = 1 - (h->cpu_throttle - h->cpu) / THROTTLE_BAND_CELSIUS;
    h->throttled = THROTTLED_MOST * fmin(fmax(into_band, 0), 1);
    double shutdown = fmax(h->inlet_max + SHUTDOWN_ABOVE_INLET_MAX, h->inlet_critical);
    bool is_too_hot = h->power == POWER_ON && h->inlet >= shutdown;
    h->overheated_seconds = is_too_hot ? h->overheated_seconds + seconds : 0;
    if (h->overheated_seconds < SHUTDOWN_SECONDS)
        return;
    host_stop(w, h, POWER_OFF);
    moves_settle(w);
    moves_rates(w);
}

void heat_pass(struct world *w, double seconds)
{
    double cpu_part = 1 - exp(-seconds / w->conf.heat_seconds);
    double inlet_part = 1 - exp(-seconds / (w->conf.heat_seconds * INLET_LAG));
    heat_update_power(w);
    warm_rooms(w, seconds);
    for (size_t i = 0; i < w->n_hosts; i++) {
        struct host *h = w->hosts[i];
        h->joules += h->watts * seconds;
        h->inlet += (heat_inlet_target(w, h) - h->inlet) * inlet_part;
        double rise = h->watts * h->celsius_per_watt / (h->fan * heat_fan_effect(h));
        h->cpu += (h->inlet + h->cpu_add + rise - h->cpu) * cpu_part;
        protect_host(w, h, seconds);
    }
}

double celsius_shown(double now, double held)
{
    return isnan(held) ? now : held;
}
