/* inventory.h - converts the engine's hosts, VMs and affinity groups to manager facts. Pure. */
#ifndef SKEIN_AGENT_IO_MANAGERS_OVIRT_INVENTORY_H
#define SKEIN_AGENT_IO_MANAGERS_OVIRT_INVENTORY_H

#include "agent/io/managers/ovirt/object.h"
#include "proto/skein.pb-c.h"

#define OVIRT_REASON_PREFIX "Skein: " /* marks the maintenance reasons that Skein sets */

struct ovirt_inventory {
    json_t *hosts;  /* array */
    json_t *vms;    /* by ID; filled by ovirt_inventory_add_vms() */
    json_t *groups; /* array of the affinity groups of all clusters */
    json_t *labels; /* array of affinity labels, each with "vms" and "hosts" like a group */
};

/* Adds the VMs of one page that are on a host, and keeps only the fields that the facts need. */
void ovirt_inventory_add_vms(json_t *vms, const json_t *page);

Skein__ManagerFacts *ovirt_inventory_facts(const struct ovirt_inventory *inventory);

/* Whether the host is in maintenance mode, or entering it, at Skein's request. */
bool ovirt_host_is_ours(const json_t *host);

/* Why the engine does not migrate the VM on request; NULL if it does. */
const char *ovirt_vm_refusal(const json_t *vm);

/* The VM's status if an operation is in progress or the status is unknown; else NULL. */
const char *ovirt_vm_busy(const json_t *vm);

#endif
