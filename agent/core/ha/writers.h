/* writers.h - keeps two VMs from writing to one shared disk, whatever their names and UUIDs. Pure.
 *
 * A VM's record has the keys of its disks from its claim or its host's report, and the VM's holders
 * are the possible writers. The check is part of the replicated state, so of two simultaneous
 * starts, only one is granted. */
#ifndef SKEIN_AGENT_CORE_HA_WRITERS_H
#define SKEIN_AGENT_CORE_HA_WRITERS_H

#include "agent/core/ha/ha.h"

/* Returns ERR_EXISTS if a disk of a start may have another writer, or ERR_CONFLICT for a restart.
 */
int writers_check_claim(const struct ha *ha, const char *host, const Skein__VmClaim *claim,
                        struct err *err);
/* Returns ERR_CONFLICT if a VM on another host than `host` may write to one of these disks. It also
 * applies without high availability. */
int writers_check_unattended_start(const struct ha *ha, const char *uuid, const char *host,
                                   const Skein__WrittenDisks *disks, struct err *err);
/* Returns ERR_CONFLICT if another VM has taken over a disk of the interrupted VM. */
int writers_check_restart(const struct ha *ha, const Skein__VmRecord *vm, struct err *err);

/* Returns a running VM that writes to exactly these disks, or NULL. disks may be NULL. */
const Skein__VmRecord *writers_find_running(const struct ha *ha, const Skein__WrittenDisks *disks);

#endif
