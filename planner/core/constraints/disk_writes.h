/* disk_writes.h - the disk data that a move writes, and the budget for it (model/write_budget.h).
 * Pure. */
#ifndef SKEIN_PLANNER_CORE_CONSTRAINTS_DISK_WRITES_H
#define SKEIN_PLANNER_CORE_CONSTRAINTS_DISK_WRITES_H

#include "planner/core/constraints/problem.h"

/* Returns the data that a move writes to this host, which is 0 for a VM on shared storage. */
int64_t disk_writes_get_mib(const struct model *m, int vm, int host);
/* The same for the host with the best copies of the VM's disks. */
int64_t disk_writes_get_least_mib(const struct model *m, int vm);

/* Only packing is limited. A relief is charged too, but is never refused. */
static inline bool disk_writes_are_limited(const struct planner_problem *p)
{
    return p->model->saves_power && p->mode == PLANNER_CONSOLIDATE;
}

/* Checks that the host may receive this much data. ret may be NULL. */
enum fit_code disk_writes_check(const struct model *m, int host, int64_t mib,
                                struct fit_refusal *ret);
/* Checks that the other hosts together may receive the host's disks, and that the host may take
 * some of them back when it wakes. ret may be NULL. */
enum fit_code disk_writes_check_emptying(const struct model *m, int host, struct fit_refusal *ret);

#endif
