/* round.h - the preference that a rolling update adds to its drains. Pure.
 *
 * A round takes few moves because VMs go to hosts that have had their turn wherever those have
 * room: then only the VMs of the first hosts move twice, and these are the hosts with the fewest.
 */
#ifndef SKEIN_PLANNER_CORE_ROUND_H
#define SKEIN_PLANNER_CORE_ROUND_H

#include <jansson.h>

#include "planner/core/model/model.h"
#include "planner/core/plan_request.h"

/* Adds a should rule that keeps the draining hosts' VMs off the hosts that still await the update,
 * and sets the limit n_plus. Fails unless the snapshot's hosts and VMs are lists of objects. */
int round_prefer(json_t *snapshot, const json_t *waiting, unsigned n_plus, struct err *err);

/* The same for a model, with the request's waiting hosts and n_plus. */
void round_add_preference(struct model *m, const struct plan_request *request);

int round_count_running_vms(const struct model *m, int host);

#endif
