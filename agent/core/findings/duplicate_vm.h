/* duplicate_vm.h - VMs that run on two hosts at once, which nothing may ever lead to: where no lock
 * guards their disks, both copies write to them. Seen by who has the hosts' details, the planner.
 * Pure. */
#ifndef SKEIN_AGENT_CORE_FINDINGS_DUPLICATE_VM_H
#define SKEIN_AGENT_CORE_FINDINGS_DUPLICATE_VM_H

#include "agent/core/fleet/view.h"

struct duplicate_vm {
    const Skein__VmDetail *vm; /* borrowed from the view, like the hosts */
    const char *hosts[2];
};

/* The VMs with a second copy (second_copy.h), sorted by UUID, each VM once; the caller frees the
 * array. */
size_t duplicate_vm_find(const struct view *view, struct duplicate_vm **ret);

/* Two running VMs with different UUIDs that write to one disk. All is borrowed from the view. */
struct duplicate_writer {
    const Skein__VmDetail *vms[2]; /* the one that started later comes first */
    const char *hosts[2];
    const Skein__DiskImage *disk; /* of vms[0] */
};

/* Fills ret with up to max pairs, and returns their number. sites is from sites_read(). */
size_t duplicate_vm_find_writers(const struct view *view, const json_t *sites,
                                 struct duplicate_writer *ret, size_t max);

/* Returns ERR_CONFLICT if another active VM writes to a disk of the shut-off VM. Unlike the start
 * gate, this needs no high availability, but it knows only what reachable hosts have reported. */
int duplicate_vm_check_start(const struct view *view, const json_t *sites, const char *uuid,
                             struct err *err);

/* Two VMs with one name and a common disk, but different UUIDs: a tool has not found a moved VM,
 * and has defined it again. All is borrowed from the view. */
struct duplicate_definition {
    const Skein__VmDetail *vms[2]; /* the first is shut off */
    const char *hosts[2];
};

/* Fills ret with up to max pairs, one for each name, and returns their number. */
size_t duplicate_vm_find_recreated(const struct view *view, const json_t *sites,
                                   struct duplicate_definition *ret, size_t max);

#endif
