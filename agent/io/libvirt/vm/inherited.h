/* inherited.h - what a VM takes from its host without naming it: the settings of qemu.conf
 * (config/qemu_settings.h), QEMU's account, and writable mounts. */
#ifndef SKEIN_AGENT_IO_LIBVIRT_VM_INHERITED_H
#define SKEIN_AGENT_IO_LIBVIRT_VM_INHERITED_H

#include "agent/io/config/qemu_settings.h"
#include "agent/io/host/storage/file_attributes.h"
#include "agent/io/libvirt/host/host.h"

/* Adds this host's facts to cap, which must have the offers that libvirt reports already. */
void inherited_offer(const struct host_pools *pools, Skein__HostCapability *cap);

/* What a host guarantees, by its offers. The set is empty if the host does not report that. */
guarantee_set inherited_read_guarantees(const Skein__HostCapability *host);
/* The account of QEMU on a host. It is root if libvirt reports none. */
struct account inherited_read_qemu_account(const Skein__HostCapability *host);

/* Adds the needs for a migration to d->vm. text is the definition from which d was read. */
void inherited_describe(virDomainPtr dom, const char *text, const Skein__HostCapability *home,
                        const struct host_pools *pools, struct domain_xml *d);
/* The same for a restart after a host failure. Only the host's settings count, because the VM
 * would get those at its next start. */
void inherited_describe_cold_start(const char *text, const Skein__HostCapability *home,
                                   const struct host_pools *pools, struct domain_xml *d);

#endif
