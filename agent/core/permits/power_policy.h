/* power_policy.h - a host lets a policy shut down or start a VM only if the VM's tag
 * TAG_POWER_POLICY names that policy. The voters do not know a VM's metadata, so this check on the
 * VM's host is the one that limits a faulty leader. Pure. */
#ifndef SKEIN_AGENT_CORE_PERMITS_POWER_POLICY_H
#define SKEIN_AGENT_CORE_PERMITS_POWER_POLICY_H

#include "agent/core/orders/settings.h"
#include "agent/core/plan/plan.h"

/* Returns 0 for any other kind of action. settings and vm may be NULL. */
int power_policy_check(const struct settings *settings, const struct plan_body *body,
                       const struct plan_move *move, const Skein__VmDetail *vm, struct err *err);

#endif
