/* exported.h - the snapshot that users get, on which the tools answer as the leader does. Pure. */
#ifndef SKEIN_AGENT_CORE_PLANNING_EXPORTED_H
#define SKEIN_AGENT_CORE_PLANNING_EXPORTED_H

#include "agent/core/planning/planning.h"

/* Returns the fleet on which the leader would now evaluate the policy, together with the stored
 * policies. With policy == NULL, the fleet is that of a new policy, and has all alerts. */
struct fleet_model *planning_export_fleet(const struct planning *planning, struct step *s,
                                          const struct view *view, const struct state *state,
                                          const char *policy);

#endif
