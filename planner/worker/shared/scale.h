/* scale.h - converts preferences, which have no fixed range, to the planner's scores. Pure.
 *
 * A score follows from a preference's rank among a sample of hosts. The choice of a host therefore
 * does not depend on whether a policy counts in ones or in millions. */
#ifndef SKEIN_PLANNER_WORKER_SHARED_SCALE_H
#define SKEIN_PLANNER_WORKER_SHARED_SCALE_H

#include "proto/base/units.h"

#define SCALE_SAMPLES 32
#define SCALE_SCORE_MAX 100000

struct scale {
    milli values[SCALE_SAMPLES]; /* distinct, the highest first */
    int n;
};

void scale_add_sample(struct scale *s, milli preference);

/* Returns a score from 0 to SCALE_SCORE_MAX, which is 0 for an unknown preference. */
milli scale_score(const struct scale *s, milli preference);

#endif
