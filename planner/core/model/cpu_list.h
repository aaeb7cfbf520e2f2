/* cpu_list.h - lists of host CPUs as ascending ranges, such as "2-3,8". Pure.
 *
 * A VM's CPUs are dedicated if it is pinned to no more CPUs than it has vCPUs. libvirt applies the
 * same pinning after a migration, regardless of the other VMs on the destination. */
#ifndef SKEIN_PLANNER_CORE_MODEL_CPU_LIST_H
#define SKEIN_PLANNER_CORE_MODEL_CPU_LIST_H

/* Returns the lowest CPU that is in both lists, or -1. Either list may be NULL. */
long cpu_list_find_common(const char *a, const char *b);

#endif
