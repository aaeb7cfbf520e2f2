/* relax.h - load and room of all hosts laid out for judging many moves and swaps quickly, where
 * capacity may be exceeded at a price: what a search looks at beside the exact state. Pure.
 *
 * Each safety level, capacity and balance is a bound of a host, and costs by how far the host is
 * beyond it. Where all hosts together must exceed a safety level, being below it is counted
 * instead: that differs by a constant, and so a host costs nothing where it does its share of the
 * least that is possible.
 *
 * Plans may not exceed capacity, but a search that must not either can hardly move in a full
 * cluster: it walks through overfull assignments and pays for them. A bound that stays exceeded
 * gets dearer, and one that holds gets cheaper again (constraint weighting).
 *
 * Numbers are floating point and used to judge only; what is made is counted exactly by the state.
 * They are added in a fixed order, so that every machine judges alike. */
#ifndef SKEIN_TESTS_BENCH_THOROUGH_RELAX_H
#define SKEIN_TESTS_BENCH_THOROUGH_RELAX_H

#include "planner/core/search/state.h"

struct relax;

/* Keeps s, which must be moved through relax_move() from here on. */
struct relax *relax_new(struct state *s);
void relax_free(struct relax *x);

/* Each bound of each host has a factor of its own. Whenever prices are set it rises by one
 * share where the bound is exceeded, else falls by the other, and stays between 1 and `most`. */
struct relax_drift {
    float rise, fall, most;
};

struct relax_prices {
    double capacity; /* a unit above it, as a multiple of one above the safety level */
    double way;      /* VMs' ways cost so many times what they do */
    double toll;     /* and each VM that is away this besides */
    struct relax_drift of_load, of_capacity;
};

void relax_set_prices(struct relax *x, const struct relax_prices *prices);

/* As at first: all costs what it does, and capacity nothing. */
void relax_reset_prices(struct relax *x);

/* The change of energy were vm on host: hard rules apart. */
double relax_shift_delta(const struct relax *x, int vm, int host);

struct relax_offer {
    int vm;
    double delta;
};

/* Were vm (-1: none) to go from one host to the other, and one of the n others that are there to
 * come the other way: those with which energy changes by no more than `most`. Returns how many. */
int relax_offers(const struct relax *x, int vm, int from, int to, const int *others, int n,
                 double most, struct relax_offer *ret);

/* What the host's bounds cost at their prices. */
double relax_host_energy(const struct relax *x, int host);

/* The hosts for which that is not 0; how many. */
int relax_beyond(const struct relax *x, const int **ret_hosts);

/* The hosts that are above their capacity, and have more than at the start; how many. */
int relax_overfull(const struct relax *x, const int **ret_hosts);

/* May VMs come to the host? Not where it was above its capacity when the search began. */
bool relax_is_closed(const struct relax *x, int host);

void relax_move(struct relax *x, int vm, int host);

#endif
