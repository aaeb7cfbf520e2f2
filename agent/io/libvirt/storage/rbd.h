/* rbd.h - blocklists another host's Ceph clients, using the tools from ceph-common. */
#ifndef SKEIN_AGENT_IO_LIBVIRT_STORAGE_RBD_H
#define SKEIN_AGENT_IO_LIBVIRT_STORAGE_RBD_H

#include <jansson.h>
#include <libvirt/libvirt.h>

#include "agent/core/base/hv.h"

/* Blocklists the clients that hold the exclusive locks of the VM's images, and removes those locks.
 * librbd does the same by itself, but only after 30 s. Call this only with proof that the VM's old
 * copy has stopped. A failure is logged, because the VM can start anyway. */
void rbd_evict_old_clients(virConnectPtr conn, const char *vm, const char *definition);

/* Returns the Ceph clients that have the VM's images open, as a new {IMAGE: {ADDRESS: true}}. An
 * image is left out if Ceph does not respond. */
json_t *rbd_list_clients(virDomainPtr dom);

/* Blocklists the clients on other hosts that have opened these images between the two listings.
 * An image that is missing from `after`, which may be NULL, is listed now.
 * Call this only while the VM is running on this host. A failure is logged. */
void rbd_blocklist_new_clients(virDomainPtr dom, json_t *before, json_t *after);

/* Adds a finding if the Ceph user of a running VM cannot blocklist a client. */
void rbd_examine(virConnectPtr conn, struct hv_findings *ret);

#endif
