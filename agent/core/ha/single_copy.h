/* single_copy.h - keeps a VM from running twice even if it cannot be restarted. Pure.
 *
 * A VM that high availability selects can be unprotected, for example because `virsh migrate` has
 * made it transient. A second copy would still corrupt its disks. The leader and the start gate
 * apply this rule. It is not part of the replicated state, so it also works with older voters.
 *
 * A start that no user has asked for, such as an autostart, gets a stricter rule, which applies to
 * every VM, and also without high availability. */
#ifndef SKEIN_AGENT_CORE_HA_SINGLE_COPY_H
#define SKEIN_AGENT_CORE_HA_SINGLE_COPY_H

#include "agent/core/ha/ha.h"

/* Returns a holder other than `host` if the VM is selected but unprotected, and NULL otherwise.
 * vm may be NULL. The caller has checked that high availability is enabled. */
const char *single_copy_find_other_holder(const Skein__VmRecord *vm, const char *host);

/* Returns ERR_CONFLICT if the VM may be running on another host than `host`, or if another VM may
 * write to one of `disks`, which may be NULL. */
int single_copy_check_unattended_start(const struct ha *ha, const char *uuid, const char *host,
                                       const Skein__WrittenDisks *disks, struct err *err);

/* Returns ERR_CONFLICT if the statement claims a start that one of these rules forbids. The
 * statement must have passed ha_check_statement(). */
int single_copy_check_claims(const struct ha *ha, const char *host,
                             const Skein__HostStatement *statement, struct err *err);

#endif
