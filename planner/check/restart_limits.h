/* restart_limits.h - the checker's own reading of the must rules that restrict where the VMs of
 * lost hosts restart. A rule does not count if the fleet has too few hosts to keep it after the
 * loss. */
#ifndef SKEIN_PLANNER_CHECK_RESTART_LIMITS_H
#define SKEIN_PLANNER_CHECK_RESTART_LIMITS_H

#include "planner/check/world.h"

struct restart_limits;

/* For the loss of k hosts. Without `between_vms`, only run-on and not-on count. Borrows w. */
struct restart_limits *restart_limits_new(const struct world *w, int64_t k, bool between_vms);

/* The functions below accept NULL, which means that no rule counts. */
void restart_limits_free(struct restart_limits *x);
bool restart_limits_link_vms(const struct restart_limits *x);
bool restart_limits_allow_host(const struct restart_limits *x, int vm, int host);

/* at: [vm] its host, or -1 while it is down. n_on: [host] the number of VMs there. */
bool restart_limits_allow(const struct restart_limits *x, const int *at, const int *n_on, int vm,
                          int host);

#endif
