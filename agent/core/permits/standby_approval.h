/* standby_approval.h - the evidence for waking a voter without a quorum. Pure.
 *
 * The approval of a standby also covers the wake-up that ends it. The agent and skein-hostd both
 * verify it (docs/development/decisions/2027-01-sleeping-voter.md). */
#ifndef SKEIN_AGENT_CORE_PERMITS_STANDBY_APPROVAL_H
#define SKEIN_AGENT_CORE_PERMITS_STANDBY_APPROVAL_H

#include "agent/core/base/step.h"

/* Fails if an approval rule asks for a separate approval of wake-ups. */
int standby_approval_check_rules(const struct step *s, struct err *err);

/* Succeeds if `action` is a standby of `host` that was approved when it received its permit, and if
 * the rules let that approval cover the wake-up. action may be NULL. */
int standby_approval_verify(const struct step *s, const Skein__StartAction *action,
                            const char *host, struct err *err);

#endif
