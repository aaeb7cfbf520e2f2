/* defined_twice.h - VMs that are defined on more than one host. Pure.
 *
 * `virsh migrate --persistent` without --undefinesource leaves the old definition behind, and after
 * a disk copy also the old disks. A start from that definition would bring back old data.
 * Without --persistent, the VM becomes transient, and the old definition is its only one. */
#ifndef SKEIN_AGENT_CORE_FINDINGS_DEFINED_TWICE_H
#define SKEIN_AGENT_CORE_FINDINGS_DEFINED_TWICE_H

#include "agent/core/fleet/view.h"
#include "agent/core/ha/ha.h"

/* A VM with two definitions. All pointers are borrowed from the view. */
struct defined_twice {
    const Skein__VmDetail *vm;   /* the authoritative copy, as view_vm() selects it */
    const char *host;            /* the host of the authoritative copy */
    const char *other;           /* another host that defines the VM, where the VM is shut off */
    const Skein__VmDetail *copy; /* the VM as `other` defines it */
    bool is_certain; /* the VM is active on `host`, or is known to have last run on `host` */
};

/* Returns up to max VMs with several definitions, sorted by UUID; *ret_total is the full count. The
 * caller frees the array. Unreachable hosts and the VMs of other managers are ignored. */
size_t duplicate_vm_list_defined_twice(const struct view *view, const struct ha *ha, size_t max,
                                       struct defined_twice **ret, size_t *ret_total);

/* Returns true if the VM runs without a definition, so that `other` may have its only one. */
bool duplicate_vm_is_transient(const struct defined_twice *d);

/* Returns the remedy, which never removes a VM's last definition. The caller frees it. */
char *duplicate_vm_describe_remedy(const struct defined_twice *d);

/* Sets *ret to the only host that may start the shut-off VM, or to NULL if any host may. Returns
 * ERR_CONFLICT if no host may start the VM, or if `to` (optional) is not the allowed host. */
int duplicate_vm_find_allowed_start_host(const struct view *view, const struct ha *ha,
                                         const char *uuid, const char *to, const char **ret,
                                         struct err *err);

/* Returns ERR_CONFLICT if an offline migration would leave a stale definition on a third host.
 * After the migration, that stale definition would be mistaken for the current one. */
int duplicate_vm_check_offline_move(const struct view *view, const struct ha *ha, const char *uuid,
                                    const char *to, struct err *err);

#endif
