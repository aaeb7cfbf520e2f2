/* drawbacks.h - reasons to prefer another destination. Pure.
 *
 * The VM may well run there, so only balancing and consolidation refuse the host. Other searches
 * avoid it, and a plan that still uses it says so. What would cut a migrating guest off is refused
 * (fit_network.h), and is ranked here only for the cases that remain.
 *
 *   drawback                                     counts for
 *   another VM has one of its dedicated CPUs     all moves and restarts
 *   libvirt is set to reject the other hosts     all migrations
 *   spanning tree blocks a new port for long     all migrations of running VMs
 *   a newer QEMU or microcode version            all live migrations with host-passthrough
 *   a hook is missing or differs                 VMs that must leave their host
 *   shared CPUs, if they are already shared      VMs that must leave their host
 *   thin disks could outgrow the pool            VMs that must leave their host
 *   the last migrations to the host have failed  VMs that must migrate */
#ifndef SKEIN_PLANNER_CORE_CONSTRAINTS_DRAWBACKS_H
#define SKEIN_PLANNER_CORE_CONSTRAINTS_DRAWBACKS_H

#include "planner/core/constraints/fit.h"

/* Returns 0 if the host has no drawback for the VM, and a higher number for a worse host. */
int drawbacks_rank(const struct model *m, int vm, int host, bool must_leave);

/* Returns only the part of the rank that concerns the growth of thin disks. */
int drawbacks_rank_growth(const struct model *m, int vm, int host);

/* Refuses a host that has a rank for a VM that could also stay. */
enum fit_code drawbacks_check_optional_move(const struct model *m, int vm, int host,
                                            struct fit_refusal *ret);

/* Returns false if only VMs with dedicated CPUs or local files can have a rank, which saves the
 * search a call. */
bool drawbacks_are_possible(const struct model *m);

typedef void (*drawback_found)(void *arg, enum fit_code code, const char *text);

/* Calls found() for each drawback. The text does not name the VM, so that VMs can share it. */
void drawbacks_list(const struct model *m, int vm, int host, drawback_found found, void *arg);

#endif
