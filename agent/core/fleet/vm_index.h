/* vm_index.h - finds the copies of a VM in the hosts' reports by UUID. Pure. */
#ifndef SKEIN_AGENT_CORE_FLEET_VM_INDEX_H
#define SKEIN_AGENT_CORE_FLEET_VM_INDEX_H

#include "agent/core/fleet/view.h"

/* A domain on one host. A VM has several during a migration, or if it is defined twice. */
struct vm_copy {
    const struct view_host *host;
    const Skein__VmDetail *vm;
    size_t position;      /* in host->vms */
    struct vm_copy *next; /* of the same UUID, ordered by host name and position */
};

struct vm_index {
    struct vm_index_entry *entries; /* a hash table by UUID; NULL while empty */
};

/* Adds the VMs of a host, and returns their entries. host->vms must not change until the entries
 * are passed to vm_index_remove_host(), which frees them. */
struct vm_copy *vm_index_add_host(struct vm_index *index, const struct view_host *host);
void vm_index_remove_host(struct vm_index *index, struct vm_copy *copies, size_t n);

/* Returns the first copy of the VM, or NULL. */
const struct vm_copy *vm_index_find(const struct vm_index *index, const char *uuid);

#endif
