/* schedules.h - when the policies will stop or start VMs, according to their last answers. Pure. */
#ifndef SKEIN_AGENT_CORE_PLANNING_SCHEDULES_H
#define SKEIN_AGENT_CORE_PLANNING_SCHEDULES_H

#include "agent/core/planning/planning.h"

/* Returns a new object {UUID: {"policy", "at"}} with the earliest stop or start of each VM. "at" is
 * in milliseconds of the world's clock, and is 0 if a policy already asks for it. */
json_t *schedules_list(const struct planning *planning, bool starts);

/* Keeps an optimising policy from copying the disks of a VM that is about to stop. */
void schedules_keep_vms(const struct planning *planning, const struct step *s, const char *policy,
                        struct fleet_model *fleet);

#endif
