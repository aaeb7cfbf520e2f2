/* stopped_vms.h - the shut-off VMs that keep their host from powering off. Pure. */
#ifndef SKEIN_AGENT_CORE_PERMITS_STOPPED_VMS_H
#define SKEIN_AGENT_CORE_PERMITS_STOPPED_VMS_H

#include "agent/core/base/step.h"
#include "agent/core/orders/admin.h"
#include "agent/core/state/state.h"

/* Fails if a shut-off VM is on hold, as during a cold backup. admin may be NULL. */
int stopped_vms_check_holds(const struct admin *admin, Skein__VmDetail *const *vms, size_t n,
                            const struct moment *now, struct err *err);
/* Fails if libvirt would start a shut-off VM when the host wakes.
 * A VM that a policy has stopped does not count. The leader passes its state. The host itself may
 * lack the records, so it passes NULL, and the VM's tag power_policy decides. */
int stopped_vms_check_autostart(const struct state *state, const struct settings *settings,
                                Skein__VmDetail *const *vms, size_t n, struct err *err);

#endif
