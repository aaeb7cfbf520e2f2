/* ground.h - what all walks of a search read of an instance. Pure; internal to the search. */
#ifndef SKEIN_TESTS_BENCH_THOROUGH_GROUND_H
#define SKEIN_TESTS_BENCH_THOROUGH_GROUND_H

#include "planner/core/search/instance.h"

struct ground {
    const struct instance *in;
    int *vms, n_vms;         /* that may move */
    int *hosts, n_hosts;     /* that may receive */
    int *rank;               /* [vm] by size, the smallest first */
    int **near, *near_first; /* [scope] hosts by domain, CSR over domains */
};

void ground_init(struct ground *g, const struct instance *in);
void ground_done(struct ground *g);

/* The hosts of this one's domain, itself among them; how many. Not for scope 0. */
int ground_near(const struct ground *g, int scope, int host, const int **ret_hosts);

#endif
