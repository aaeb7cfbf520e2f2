/* duplicate_vm.h - VMs that run on two hosts at once, which nothing may ever lead to: where no lock
 * guards their disks, both copies write to them. Seen by who has the hosts' details, the planner.
 * Pure. */
#ifndef SKEIN_AGENT_CORE_FINDINGS_DUPLICATE_VM_H
#define SKEIN_AGENT_CORE_FINDINGS_DUPLICATE_VM_H

#include "agent/core/fleet/view.h"

/* What a host says is some seconds old, and a VM may have left it since: both were seen to run it
 * for so long. */
#define DUPLICATE_VM_MS 10000

struct duplicate_vm {
    const Skein__VmDetail *vm; /* borrowed from the view, like the hosts */
    const char *hosts[2];
};

/* Sorted by UUID, each VM once; the caller frees the array. */
size_t duplicate_vm_find(const struct view *view, struct duplicate_vm **ret);

#endif
