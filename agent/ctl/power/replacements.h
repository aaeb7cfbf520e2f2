/* replacements.h - lets a host with the tag standby=prefer take the place of one that sleeps.
 * A host stays in standby until it is needed, so without a wake-up the tag would have no effect. */
#ifndef SKEIN_AGENT_CTL_POWER_REPLACEMENTS_H
#define SKEIN_AGENT_CTL_POWER_REPLACEMENTS_H

#include "agent/ctl/power/steps.h"
#include "planner/core/model/model.h"

/* `sleepers` lists the hosts that should sleep, and may be NULL. Returns a new object
 * {HOST in standby: the preferred host that should sleep in its place}. */
json_t *power_replacements_list(const struct model *m, const json_t *sleepers);

#endif
