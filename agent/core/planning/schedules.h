/* schedules.h - when the policies will stop or start VMs, according to their last answers. Pure. */
#ifndef SKEIN_AGENT_CORE_PLANNING_SCHEDULES_H
#define SKEIN_AGENT_CORE_PLANNING_SCHEDULES_H

#include "agent/core/planning/planning.h"

/* Returns a new object {UUID: {"policy", "at"}} with the earliest stop or start of each VM. "at" is
 * in milliseconds of the world's clock, and is 0 if a policy already asks for it. */
json_t *schedules_list(const struct planning *planning, bool starts);

/* Adds the VMs with local disks that are about to stop as decision_state.stopping: {UUID: policy}.
 * An optimising policy does not copy their disks. */
void schedules_add_stopping_vms(const struct planning *planning, const struct step *s,
                                struct fleet_model *fleet);

#endif
