/* fleet_writes.h - the write budget (write_budget.h) and each host's charge, from the ended actions
 * of the stored plans. Pure. */
#ifndef SKEIN_AGENT_CORE_MODEL_FLEET_WRITES_H
#define SKEIN_AGENT_CORE_MODEL_FLEET_WRITES_H

#include "agent/core/state/state.h"
#include "planner/core/model/fleet_model.h"

/* Sets `written_mib` of the hosts, and the limit if it is not the default. */
void fleet_add_writes(struct fleet_model *fleet, const struct state *state,
                      const struct moment *now);

#endif
