/* arrival.h - prepares this host's libvirt for a VM, however the VM arrives.
 *
 * libvirt lists a volume that another host has created only after a pool refresh. Until then, a VM
 * that names the volume by its pool cannot start, and Terraform takes the volume for deleted.
 *
 * A volume is named "/PATH", "pool:POOL/VOLUME" or "PROTOCOL:SOURCE/VOLUME" (rbd:vms/db1). */
#ifndef SKEIN_AGENT_IO_LIBVIRT_STORAGE_ARRIVAL_H
#define SKEIN_AGENT_IO_LIBVIRT_STORAGE_ARRIVAL_H

#include "agent/io/libvirt/storage/disks.h"

/* What is known about the VM. Each member may be NULL. */
struct arrival {
    const Skein__VmDetail *vm;  /* from the source of a live or offline migration */
    const struct site_map *map; /* for the paths in vm */
    const char *definition;     /* for a start or a restart */
};

/* Refreshes the pools in which libvirt lacks a volume of the VM. Waits a few seconds at most, and
 * then continues in the background. A failure is only logged, because libvirt itself refuses a VM
 * that cannot run without the volume. */
void arrival_prepare(struct libvirt *lv, const struct arrival *arrival);

/* On the VM's host: adds the volumes of a definition that vm->disks lacks to vm->other_volumes. */
void arrival_describe(const struct host_pools *pools, const char *definition, Skein__VmDetail *vm);

#endif
