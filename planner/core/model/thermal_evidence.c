/* thermal_evidence.c - the greater the harm of a response to heat, the more evidence it needs.
 *
 * One inlet sensor justifies migrations. Every other response needs its row of the table, and an
 * independent witness: a host that shares the air and also measures danger, or the host's own
 * exhaust, CPU or fans. The planner enforces the result for every policy. */
#include "planner/core/model/thermal_priv.h"
#include "proto/base/util.h"

/* The distances are those from the inlet reading to the critical threshold. */
static const struct requirement {
    enum thermal_action action;
    milli within;        /* this distance suffices */
    milli rising_within; /* so does this one, if the trend covers it ... */
    int minutes;         /* ... in this time */
    int last_minutes;    /* any distance suffices if runaway air covers it in this time */
} requirements[] = {
    {THERMAL_STOP_VMS, .within = 2000, .rising_within = 6000, .minutes = 10, .last_minutes = 6},
    /* Powering off slows the warming of a room, but only if it begins early. */
    {THERMAL_POWER_OFF, .within = 3000, .rising_within = 8000, .minutes = 30},
};

#define LONG_TREND_MINUTES 15 /* one step of a coarse sensor looks steep in a shorter time */
#define RUNAWAY_TREND 1500    /* per minute; more than the steps of a coarse sensor explain */
#define RUNAWAY_ABOVE 35000   /* free cooling and open doors level off below this temperature */

/* ---- the table ---- */

/* In a small room, the air can cover the last degrees faster than guests shut down. The rise must
 * have been seen in several steps, because a single jump also has a steep trend. */
static bool runs_away(const struct thermal_air *air, milli distance, int minutes)
{
    bool is_beyond_normal = air->is_gradual && air->celsius > RUNAWAY_ABOVE;
    return is_beyond_normal && air->trend >= RUNAWAY_TREND && distance <= air->trend * minutes;
}

static bool meets(const struct thermal_host *h, const struct requirement *r)
{
    milli distance = h->inlet_limits.critical - h->air.celsius;
    /* The trend of a host in standby is unknown, and it can only be a witness. */
    if (h->presence == THERMAL_IN_STANDBY)
        return distance <= r->rising_within;
    /* The cooling is back, or the sensor is still warm from the host's standby. */
    if (h->air.trend <= -AIR_CLEAR_TREND)
        return false;
    if (distance <= r->within || runs_away(&h->air, distance, r->last_minutes))
        return true;
    milli trend = MIN(h->air.trend, thermal_inlet_trend(h, LONG_TREND_MINUTES));
    return distance <= r->rising_within && trend * r->minutes >= distance;
}

/* Returns the response that the host's reading would justify if it were confirmed. */
static enum thermal_action claimed_action(const struct thermal_host *h)
{
    if (!h->air.is_hot || h->air.is_doubted || thermal_is_lost(h))
        return THERMAL_MIGRATE;
    for (size_t i = 0; i < ARRAY_SIZE(requirements); i++)
        if (meets(h, &requirements[i]))
            return requirements[i].action;
    return THERMAL_MIGRATE;
}

/* ---- other hosts ---- */

/* A large zone can have several stuck sensors. A reading that was not seen to rise therefore counts
 * only if half of the zone agrees. */
static bool is_witness_in(const struct thermal_host *h, const struct thermal_zone *z)
{
    bool half_agrees = 2 * z->n_rising + z->n_hot_sleepers >= z->n_measuring;
    bool may_have_jumped = !h->air.is_gradual && h->presence == THERMAL_RUNNING;
    return claimed_action(h) != THERMAL_MIGRATE && (half_agrees || !may_have_jumped);
}

static bool is_confirmed_in(const struct thermal_host *h, const struct thermal_zone *z)
{
    return is_witness_in(h, z) && z->n_witnesses >= 2;
}

static bool has_witness(const struct thermal_host *h, const struct thermal_zone *rack)
{
    if (is_confirmed_in(h, rack) || thermal_confirms_own_inlet(h))
        return true;
    bool rack_contradicts = rack->n_rising == 1 && rack->n_measuring > 1;
    return !rack_contradicts && is_confirmed_in(h, rack->parent);
}

void thermal_weigh_evidence(struct thermal_zones *zones, struct thermal_host *hosts, size_t n)
{
    for (size_t i = 0; i < n; i++)
        for (struct thermal_zone *z = zones->of_host[i]; z != NULL; z = z->parent)
            z->n_witnesses += is_witness_in(&hosts[i], z);
    for (size_t i = 0; i < n; i++) {
        struct thermal_host *h = &hosts[i];
        if (thermal_measures(h) && h->air.is_hot && has_witness(h, zones->of_host[i]))
            h->verdict.justifies = claimed_action(h);
    }
}
