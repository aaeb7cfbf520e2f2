/* air_probe.h - ends the alarm of a host that entered standby in hot air. Pure.
 *
 * If no running host shares its air, only the host itself can measure that the cooling is back. A
 * thermal policy usually wakes it for that. The leader does so later, so that the alarm also ends
 * without such a policy. */
#ifndef SKEIN_AGENT_CORE_PLANNING_AIR_PROBE_H
#define SKEIN_AGENT_CORE_PLANNING_AIR_PROBE_H

#include "agent/core/fleet/view.h"
#include "agent/core/state/state.h"

/* Returns true if the leader should wake this host in standby to measure its air. */
bool air_probe_is_due(const struct step *s, const struct view *view, const struct state *state,
                      const Skein__HostPower *power);

#endif
