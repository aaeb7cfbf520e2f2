/* restart_record.h - builds the stored definition of a VM, from which the VM is restarted. Pure.
 *
 * If the leader's own host fails, the next leader knows nothing about that host. The definition
 * therefore includes the facts of the host that a restart depends on, in VmDetail.home. */
#ifndef SKEIN_AGENT_CORE_INVENTORY_RESTART_RECORD_H
#define SKEIN_AGENT_CORE_INVENTORY_RESTART_RECORD_H

#include "proto/skein.pb-c.h"

/* Stored fingerprints include this number. Raise it to make all hosts resend their definitions. */
#define RESTART_RECORD_FORMAT 15

/* Returns a new message. `read` is the result of HV_DEFINITION. If read->vm is set, it has the
 * needs of the persistent XML, which replace those of the `observed` VM. host may be NULL. */
Skein__VmDefinition *restart_record_new(const Skein__VmDefinition *read,
                                        const Skein__VmDetail *observed,
                                        const Skein__HostCapability *host);

/* Returns a number that changes if the VM's storage is mounted from elsewhere. host may be NULL. */
uint64_t restart_record_hash_mounts(const Skein__VmDetail *vm, const Skein__HostCapability *host);

#endif
