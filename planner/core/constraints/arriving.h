/* arriving.h - checks the must rules of a VM against the destinations of running migrations. Pure.
 *
 * The search counts a migrating VM on its source. A VM that starts meanwhile has to keep the rules
 * whether or not that migration succeeds. */
#ifndef SKEIN_PLANNER_CORE_CONSTRAINTS_ARRIVING_H
#define SKEIN_PLANNER_CORE_CONSTRAINTS_ARRIVING_H

#include "planner/core/constraints/fit.h"

struct arriving {
    const struct model *model;
    int *vms; /* the VMs that are migrating */
    size_t n_vms, cap_vms;
};

/* Borrows the model. ret->n_vms is 0 if there is nothing to check. */
void arriving_init(const struct model *m, struct arriving *ret);
void arriving_done(struct arriving *a);

/* Refuses the host if the VM would violate a must rule there once a migration has ended. */
enum fit_code arriving_check_rules(const struct arriving *a, int vm, int host,
                                   struct fit_refusal *ret);

#endif
