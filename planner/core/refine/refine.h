/* refine.h - a better plan for the same goal: more of it reached, by fewer moves, at less cost, in
 * this order (job.h). Pure.
 *
 * Moves are taken back, sent elsewhere and exchanged for others while that is better. Where few VMs
 * matter every plan is looked at that could be better, those with stops on the way included. */
#ifndef SKEIN_PLANNER_CORE_REFINE_REFINE_H
#define SKEIN_PLANNER_CORE_REFINE_REFINE_H

#include "planner/core/plan/sequence.h"

/* When packing, saving this many watts of idle power justifies one more migration. */
#define PLANNER_WATTS_PER_MOVE 10

struct refine_conf {
    int64_t n_plus;    /* as for sequence_make() */
    msec elapsed_ms;   /* the same */
    int64_t moves_max; /* INT64_MAX: no bound */
    int64_t effort;    /* evaluations at most */
};

struct refined {
    bool better;
    bool was_done;  /* nothing was missing of the goal before */
    bool proven;    /* no plan reaches more of the goal, or as much by fewer moves ... */
    bool cheapest;  /* ... nor by as many at less cost */
    bool settled;   /* no plan is better in which just one move goes elsewhere */
    bool stopped;   /* by the caller's clock */
    int64_t effort; /* evaluations used */
};

/* plan: steps from l's beginning. *ret, empty at the call, gets the better ones. */
struct refined refine_plan(struct lower *l, const struct refine_conf *conf,
                           const struct sequence *plan, struct sequence *ret);

#endif
