/* round.h - the placement preference that a rolling update adds to its drains. Pure.
 *
 * VMs go to hosts that are already updated if those have capacity. Then only the VMs of the first
 * hosts migrate twice, and the update starts with the hosts that have the fewest VMs. */
#ifndef SKEIN_PLANNER_CORE_ROUND_H
#define SKEIN_PLANNER_CORE_ROUND_H

#include <jansson.h>

#include "planner/core/model/fleet_model.h"
#include "planner/core/plan_request.h"

/* Adds a should rule that keeps the draining hosts' VMs off the hosts that still await the update,
 * and sets the limit n_plus. */
void round_prefer(struct fleet_model *fleet, const json_t *waiting, unsigned n_plus);

/* Like round_prefer(), but for a model, with the request's waiting hosts and n_plus. */
void round_prefer_updated_hosts(struct model *m, const struct plan_request *request);

int round_count_running_vms(const struct model *m, int host);

#endif
