/* definition.h - a VM's definition, as the cluster's inventory stores it. */
#ifndef SKEIN_AGENT_IO_LIBVIRT_VM_DEFINITION_H
#define SKEIN_AGENT_IO_LIBVIRT_VM_DEFINITION_H

#include "agent/io/libvirt/libvirt.h"

/* The operation for HV_DEFINITION. */
int libvirt_definition(struct hypervisor *hv, const char *uuid, Skein__VmDefinition **ret,
                       const char **ret_obstacle, struct err *err);
/* Sets vm->definition_digest, which changes whenever libvirt_definition() would return something
 * else. live is the domain's current XML. */
void libvirt_digest_definition(virDomainPtr dom, const char *live, Skein__VmDetail *vm);

#endif
