/* regular_wake.h - when a host in standby wakes for its certificates, updates and wake test. Pure.
 *
 * A boot is loud, and a woken host stays up until the next night. The best time is therefore just
 * before the night. Only a host that has missed that time wakes during the night. */
#ifndef SKEIN_AGENT_CORE_PLANNING_REGULAR_WAKE_H
#define SKEIN_AGENT_CORE_PLANNING_REGULAR_WAKE_H

#include "agent/core/planning/planning.h"

/* The next change of a power saving policy's schedule, in the world's time. The other member is 0,
 * and both are if no such policy has a schedule. */
struct power_night {
    msec begins_at, ends_at;
};

struct power_night regular_wake_find_night(const struct planning *planning);

bool regular_wake_is_due(const struct step *s, const Skein__HostPower *power,
                         const struct power_night *night);

#endif
