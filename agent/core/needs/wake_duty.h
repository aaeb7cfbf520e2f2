/* wake_duty.h - the wake-ups that the leader makes itself, without a policy. Pure.
 *
 * A host wakes for saturated hosts, to replace a voter, for a placement, after a failed wake-up,
 * and at regular intervals. These plans have the class "wake". They move no VM and need no approval
 * of their own, because they only end a standby that was approved. */
#ifndef SKEIN_AGENT_CORE_NEEDS_WAKE_DUTY_H
#define SKEIN_AGENT_CORE_NEEDS_WAKE_DUTY_H

#include "agent/core/needs/needs.h"

void wake_duty_tick(struct needs *needs, struct step *s, const struct view *view,
                    const struct state *state);
/* Handles a worker's result. Returns true if the token belongs to a wake-up. */
bool wake_duty_take_result(struct needs *needs, struct step *s, const struct view *view,
                           const struct state *state, uint64_t token, const struct err *err,
                           const struct evaluated *answer);
void wake_duty_free(struct needs *needs);

/* Says what the hosts in standby can do for the saturated hosts. NULL: none is in standby. */
const char *wake_duty_describe(const struct needs *needs);

#endif
