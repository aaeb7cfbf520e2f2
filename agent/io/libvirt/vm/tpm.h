/* tpm.h - the state of a VM's emulated TPM, which may hold the keys of its encrypted disks.
 *
 * When libvirt drops a domain that has no persistent definition, it deletes the TPM state
 * (qemuDomainRemoveInactive). An arriving VM is such a domain, and on shared storage its state is
 * that of the VM on the source. libvirt 9.0 deletes it after any failed migration. 11.3 and 12.9 do
 * so only if they cannot take over the arriving VM after a restart of the daemon.
 *
 * No version deletes the state of a persistent domain. Skein therefore defines the VM on the
 * destination before it migrates shared state. The migration replaces this definition, the guard.
 */
#ifndef SKEIN_AGENT_IO_LIBVIRT_VM_TPM_H
#define SKEIN_AGENT_IO_LIBVIRT_VM_TPM_H

#include "agent/io/libvirt/host/host.h"

/* Adds a blocker to d->vm if libvirt of this version would refuse or lose the state. */
void tpm_describe(const struct host_pools *pools, unsigned long libvirt, struct domain_xml *d);

/* Adds this host's swtpm, and the features that it lacks, to cap. */
void tpm_offer(const struct host_pools *pools, Skein__HostCapability *cap);
/* Adds the features that the destination's swtpm needs for a running VM. */
void tpm_require_features(const char *text, const struct host_pools *pools, struct domain_xml *d);

/* Returns true only if it is certain that there is no state at path (domain_xml.tpm). */
bool tpm_state_is_gone(const char *mounts, const char *path);

/* Sets *ret to the path of the VM's state if that exists on shared storage. The caller frees it. */
int tpm_find_shared_state(virDomainPtr dom, const struct host_pools *pools, char **ret,
                          struct err *err);

/* Defines dom on the host of `conn`. */
int tpm_define_guard(virDomainPtr dom, virConnectPtr conn, struct err *err);
/* Removes a definition, and none of its files. */
int tpm_undefine_guard(virDomainPtr guard, struct err *err);
/* The same, if the host has it. Returns ERR_CONFLICT while a copy of the VM is active there. */
int tpm_remove_unused_guard(virConnectPtr conn, const char *uuid, struct err *err);

/* Makes a transient domain with shared state persistent, so that it can be destroyed safely. */
int tpm_guard_if_transient(virDomainPtr dom, struct err *err);

#endif
