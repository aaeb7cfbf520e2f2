/* rank.h - the cost of putting a new VM on a host, from sizes and CPU use alone. Pure.
 *
 * Start with a zeroed struct rank, and count the cluster's VMs. Call rank_survey() whenever the
 * hosts' use has changed, and then rank_cost() for each host that can take the VM. */
#ifndef SKEIN_PLANNER_CORE_RANK_H
#define SKEIN_PLANNER_CORE_RANK_H

#include <stdbool.h>
#include <stdint.h>

#define RANK_CLASSES 64 /* of VM size, four for each power of two */

enum rank_resource { RANK_MIB, RANK_VCPUS, RANK_RESOURCES };

struct rank_vm {
    int64_t size[RANK_RESOURCES];
    double cores; /* expected use */
};

struct rank_host {
    bool closed;                                           /* the host takes no VMs */
    double capacity[RANK_RESOURCES], left[RANK_RESOURCES]; /* capacity is positive */
    double cores, used_cores;                              /* cores is positive */
};

/* The VMs that have a similar amount of one resource. */
struct rank_class {
    double vms, largest, sum, squares;
    double other_sum; /* of the other resource */
};

/* The capacity for one more VM of a class. */
struct rank_slot {
    double per_scarce, per_other; /* slots for each unit of the resource */
    double worth, partial_worth;  /* of a whole slot, and of an almost complete one */
};

/* The fields are private to rank.c. */
struct rank {
    struct rank_class classes[RANK_RESOURCES][RANK_CLASSES];
    enum rank_resource scarce, other; /* the cluster's fuller resource, and the other one */
    double packing;                   /* from 0, spread the load, to 1, pack the hosts */
    double spare_worth;               /* of each free unit of the scarce resource */
    struct rank_slot slots[RANK_CLASSES + 1];
    int n_slots;
};

void rank_count_vm(struct rank *r, const struct rank_vm *vm);
void rank_survey(struct rank *r, int n_hosts, struct rank_host (*host_at)(const void *ctx, int i),
                 const void *ctx);
/* Lower is better. The unit is the cost of a fully used CPU while the load is spread. */
double rank_cost(const struct rank *r, const struct rank_vm *vm, const struct rank_host *h);

#endif
