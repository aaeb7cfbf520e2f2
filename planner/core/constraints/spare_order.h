/* spare_order.h - which of several hosts should be the one that sleeps. Pure.
 *
 * This is the only place that decides it. The first difference between two hosts counts:
 *
 * 1. A policy has named the host in c:standby(). A c:wake() excludes a host altogether.
 * 2. The host has the tag standby=prefer.
 * 3. No VM runs on it at night.
 * 4. Emptying it writes less than half as much disk data. The other hosts keep copies of the last
 *    sleeper's disks, so the choice stays the same from night to night.
 * 5. It draws more idle power for each GiB of memory.
 * 6. Its VMs have less memory. */
#ifndef SKEIN_PLANNER_CORE_CONSTRAINTS_SPARE_ORDER_H
#define SKEIN_PLANNER_CORE_CONSTRAINTS_SPARE_ORDER_H

#include "planner/core/model/model.h"

#define SPARE_TAG_VALUE "prefer" /* of the host tag "standby" */

/* Returns true if a user or a policy has chosen the host. */
bool spare_order_host_is_chosen(const struct model_host *h);
/* Returns true if the VM has opening hours, and so need not leave a host that sleeps at night. */
bool spare_order_vm_stops_at_night(const struct model_vm *vm);

/* Returns true if the host could be emptied and enter standby, were it not for its vote. */
bool spare_order_host_could_sleep(const struct model *m, int host);

/* Lists the best n_wanted of the candidates ([n_hosts]) that could sleep, and returns how many
 * there are. */
int spare_order_choose(const struct model *m, const bool *candidates, int n_wanted, int *ret);

#endif
