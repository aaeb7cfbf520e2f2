/* restart_needs.h - what a host must have to boot a VM from its persistent definition.
 *
 * The running VM can need other things. For example, `virt-install --cloud-init` gives a medium
 * only to the running VM, and `virsh attach-interface --config` gives a network only to the
 * definition. */
#ifndef SKEIN_AGENT_IO_LIBVIRT_VM_RESTART_NEEDS_H
#define SKEIN_AGENT_IO_LIBVIRT_VM_RESTART_NEEDS_H

#include "agent/io/definition/needs.h"
#include "agent/io/libvirt/host/host.h"
#include "agent/io/libvirt/libvirt.h"

/* Describes the VM that the XML `stored` defines. `live` is the domain's current XML. The caller
 * frees *ret. */
int restart_needs_describe(virDomainPtr dom, const char *stored, const char *live,
                           Skein__VmDetail **ret, struct err *err);

/* The steps that this shares with libvirt_describe() in describe.c. d was parsed from `text`. */
void libvirt_describe_cold_start(virDomainPtr dom, const char *text, const struct vm_needs *needs,
                                 const Skein__HostCapability *home, const struct host_pools *pools,
                                 struct domain_xml *d);

#endif
