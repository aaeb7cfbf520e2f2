/* donors.h - which hosts consolidation should empty. Pure; internal to the core.
 * Sets are judged by sums alone: the hosts that stay must have, for each resource, as much free as
 * the VMs of the emptied hosts need. Whether the VMs then fit is consolidate.c's question. */
#ifndef SKEIN_PLANNER_CORE_DONORS_H
#define SKEIN_PLANNER_CORE_DONORS_H

#include "planner/core/solve.h"

struct donor {
    int host, n_vms;
    int64_t cost; /* of moving all its VMs */
    double size;  /* its capacity of the scarcest resource */
    double moves; /* number of VMs to move, minus a credit for the host's idle power */
};

struct donors {
    struct solve *x;
    struct donor *by_moves, *by_size; /* all hosts that may be emptied, in two orders */
    int n;
    int most;                                /* that can be emptied together */
    int64_t spare[INSTANCE_RESOURCES_MAX];   /* free on the hosts in use that take VMs */
    double scarcity[INSTANCE_RESOURCES_MAX]; /* share of their capacity that is in use */
    int scarcest;
};

enum donors_order {
    DONORS_FEWEST_MOVES, /* as far as the sums allow */
    DONORS_SMALLEST      /* which leaves the most slack for packing */
};

/* Returns true if the host may receive VMs: it is in use, or it must stay up anyway. */
bool donors_host_may_receive_vms(const struct solve *x, int host);

void donors_init(struct donors *d, struct solve *x);
void donors_done(struct donors *d);

/* Mark up to n hosts in chosen ([n_hosts], all false). */
void donors_choose(const struct donors *d, int n, enum donors_order order, bool *chosen);

#endif
