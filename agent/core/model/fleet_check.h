/* fleet_check.h - runs the plan checker on a fleet, without writing all VMs as JSON. Pure. */
#ifndef SKEIN_AGENT_CORE_MODEL_FLEET_CHECK_H
#define SKEIN_AGENT_CORE_MODEL_FLEET_CHECK_H

#include "planner/check/recheck.h"
#include "planner/core/model/fleet_model.h"

/* Like plan_recheck() on the fleet's snapshot. */
void fleet_recheck(const struct fleet_model *fleet, struct recheck_options options,
                   struct recheck_action *actions, size_t n);

/* Sets the veto of the actions whose destination is in hot air now. */
void fleet_veto_hot_destinations(const struct fleet_model *fleet, struct recheck_action *actions,
                                 size_t n);

/* Like rule_states_compute() on the fleet's snapshot. */
json_t *fleet_rule_states(const struct fleet_model *fleet);

#endif
