/* defined_twice.h - VMs that are defined on more than one host. Pure.
 *
 * `virsh migrate --persistent` without --undefinesource leaves the old definition behind, and after
 * a disk copy also the old disks. A start from that definition would bring back old data. */
#ifndef SKEIN_AGENT_CORE_FLEET_DEFINED_TWICE_H
#define SKEIN_AGENT_CORE_FLEET_DEFINED_TWICE_H

#include "agent/core/fleet/view.h"
#include "agent/core/ha/ha.h"

/* Everything is borrowed from the view. */
struct defined_twice {
    const Skein__VmDetail *vm; /* the authoritative copy, as view_vm() selects it */
    const char *host;          /* of that copy */
    const char *other;         /* a host with another definition, which is shut off */
    bool is_certain;           /* the VM is active on host, or is known to have last run there */
};

/* Returns up to max VMs with several definitions, sorted by UUID; *ret_total is the full count. The
 * caller frees the array. Unreachable hosts and the VMs of other managers are ignored. */
size_t duplicate_vms_find(const struct view *view, const struct ha *ha, size_t max,
                          struct defined_twice **ret, size_t *ret_total);

/* Sets *ret to the only host that may start the shut-off VM, or to NULL if any host may. Returns
 * ERR_CONFLICT if no host may, or if `to` is another host. `to` may be NULL. */
int duplicate_vm_check_start(const struct view *view, const struct ha *ha, const char *uuid,
                             const char *to, const char **ret, struct err *err);

/* Returns ERR_CONFLICT if an offline migration would leave the VM's other definition in place. The
 * outdated host would then be the only host that both defines the VM and has run it. */
int duplicate_vm_check_offline(const struct view *view, const struct ha *ha, const char *uuid,
                               const char *to, struct err *err);

#endif
