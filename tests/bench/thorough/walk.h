/* walk.h - one annealing walk over an instance's assignments: moves and swaps, capacity and load at
 * prices that drift (relax.h), must rules always held. Pure; internal to the search.
 *
 * Annealing after Kirkpatrick et al. (Science 220, 1983). A try takes a VM and another host, judges
 * the move and the swaps with some VMs there at once, and makes the best that the temperature and
 * the rules allow. It looks mostly at hosts that are beyond a bound, and at VMs that are away.
 *
 * Warmth scatters VMs, since each has many hosts and one home; and what has scattered is hard to
 * bring back. So ways have a temperature of their own, far below that of the load, and being away
 * costs a toll: the moves that bring most for their way are made first, and are exchanged all
 * along. In the end everything costs what it does. */
#ifndef SKEIN_TESTS_BENCH_THOROUGH_WALK_H
#define SKEIN_TESTS_BENCH_THOROUGH_WALK_H

#include "tests/bench/thorough/ground.h"
#include "tests/bench/thorough/relax.h"

struct walk;

/* Walks in s, which stays the caller's. The ground has a VM and two hosts at least. */
struct walk *walk_new(const struct ground *g, struct state *s, uint64_t seed);
void walk_free(struct walk *x);

/* The mean of some dearer steps from here: what "warm" means for this instance. */
double walk_typical_step(struct walk *x);

/* The mean of what some moves cost by themselves. */
double walk_typical_way(struct walk *x);

struct walk_plan {
    double warm, cold; /* temperatures */
    double settles;    /* share of `warm` at which what is large has settled */
    double way_warm;   /* that of ways, which also ends at cold; above 0 */
    double toll;       /* in temperatures */
    double capacity;   /* its first price, in that of load */
    float capacity_rise, capacity_fall;
    struct relax_drift of_load;
};

/* Begin to anneal, over so many evaluations. */
void walk_begin(struct walk *x, const struct walk_plan *plan, int64_t tries);
void walk_on(struct walk *x, int64_t tries);

/* Wherever it is on that way: bring hosts within their capacity, so that the walk counts. Soon
 * done, and it may fail. */
void walk_end(struct walk *x);

/* So much of that way is gone, 0 to 1, whatever was done of it; and so many evaluations are all. */
void walk_steer(struct walk *x, double gone, int64_t tries);

/* The best assignment that fits, seen since the walk was made. */
int64_t walk_best_cost(const struct walk *x);
const int *walk_best(const struct walk *x);

/* Make it, or another's best, the current one. */
void walk_adopt(struct walk *x, const int *at);

#endif
