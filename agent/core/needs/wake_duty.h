/* wake_duty.h - the wake-ups that the leader makes itself, without a policy. Pure.
 *
 * A host wakes for saturated hosts, because it is a voter that must be up, to replace a voter, for
 * a placement, after a failed wake-up, and at regular intervals. These plans have the class "wake".
 * They move no VM and need no approval of their own, because they only end a standby that was
 * approved. */
#ifndef SKEIN_AGENT_CORE_NEEDS_WAKE_DUTY_H
#define SKEIN_AGENT_CORE_NEEDS_WAKE_DUTY_H

#include "agent/core/needs/needs.h"

void wake_duty_state_needs(struct needs_pass *pass);
void wake_duty_free(struct needs *needs);

/* Says what the hosts in standby can do for the saturated hosts. NULL: none is in standby. */
const char *wake_duty_describe(const struct needs *needs);

#endif
