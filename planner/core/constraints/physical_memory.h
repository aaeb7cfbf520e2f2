/* physical_memory.h - memory that a destination must have free at the moment, whatever its capacity
 * allows (docs/concepts/memory.md). Pure. */
#ifndef SKEIN_PLANNER_CORE_CONSTRAINTS_PHYSICAL_MEMORY_H
#define SKEIN_PLANNER_CORE_CONSTRAINTS_PHYSICAL_MEMORY_H

#include "planner/core/constraints/fit.h"

/* A VM that is bound to NUMA nodes needs "node-pages:KIB MASK COUNT": so many free huge pages of
 * that size on the nodes of that hexadecimal mask. A host offers "free-pages:KIB NODE COUNT". The
 * two kinds differ so that an older planner, which cannot add them up, finds no such offer and
 * leaves the check to the destination. */
#define NEED_NODE_PAGES "node-pages"
#define OFFER_FREE_PAGES "free-pages"

/* FIT_OK if the need is met or the host does not report its pages per node; else FIT_HUGEPAGES. */
enum fit_code physical_check_node_pages(const struct model_vm *vm, const struct model_host *h,
                                        const struct model_need *need, struct fit_refusal *ret);

/* On a host that overcommits memory, the memory that the VM uses must be available: FIT_OK or
 * FIT_MEMORY. Without overcommit, the host's capacity already guarantees that. */
enum fit_code physical_check_resident(const struct model_vm *vm, const struct model_host *h,
                                      struct fit_refusal *ret);

/* Returns the physical memory that the VM occupies outside huge pages, or 0 if it is unknown. */
int64_t physical_memory_get_vm_resident_mib(const struct model_vm *vm);
/* The same after a migration (model/arrival_memory.h). */
int64_t physical_memory_get_vm_arrival_mib(const struct model_vm *vm);

/* Returns the host's physical memory for VMs, given that its VMs now occupy resident_mib. Returns
 * INT64_MAX if the host does not overcommit memory, or if its memory use is unknown. */
int64_t physical_memory_get_host_capacity_mib(const struct model_host *h, int64_t resident_mib);

/* Refuses the VM, because the host has only `available` MiB of physical memory left. */
enum fit_code physical_memory_set_shortage_refusal(const struct model_vm *vm,
                                                   const struct model_host *h, int64_t available,
                                                   struct fit_refusal *ret);

/* A VM that uses at most this much passes physical_check_resident() on every host. */
int64_t physical_least_available_mib(const struct model *m);

#endif
