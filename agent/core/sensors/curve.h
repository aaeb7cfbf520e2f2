/* curve.h - what a machine draws at each load, learned from what it drew. Pure.
 *
 * Each tenth of load remembers the mean of what was measured there; one reading changes little, and
 * the less the more there were. What was never seen is told by the straight line through the rest.
 * A few hundred bytes, whatever the time. */
#ifndef SKEIN_AGENT_CORE_SENSORS_CURVE_H
#define SKEIN_AGENT_CORE_SENSORS_CURVE_H

#include <jansson.h>

#include "proto/base/units.h"

#define CURVE_LOADS 11 /* 0, 10, ... 100 % */

struct curve {
    struct curve_mean {
        double load, watts, readings;
    } means[CURVE_LOADS];

    double load;      /* of late, by which a load that changes is known */
    double before[2]; /* watts, of the last readings: one that is nonsense stands alone */
    msec read_at;     /* monotonic; 0: never */
    milli told[CURVE_LOADS];
    bool tells;
    bool whole; /* it is learned from the watts of the whole machine */
};

/* May it learn from watts of this kind? Those of a part teach nothing once the whole machine's were
 * seen, and with the first of these it begins anew. */
bool curve_takes(struct curve *curve, bool partly);
/* A reading: used of cores (in thousandths) and milliwatts. Those under a load that changes teach
 * nothing. */
void curve_learn(struct curve *curve, milli used, milli cores, milli watts, msec now);
/* Adds a load from 0 to 1 and the watts, both averaged over the same interval. */
void curve_add_mean(struct curve *curve, double load, double watts);
/* Milliwatts at each load, never falling; NULL while too little was seen. It changes only when it
 * was wrong by more than noise: it is told to the whole fleet. */
const milli *curve_tell(struct curve *curve);

json_t *curve_json(const struct curve *curve); /* to remember it; a new reference */
void curve_from_json(struct curve *curve,
                     const json_t *doc); /* nonsense and NULL: nothing is known */

#endif
