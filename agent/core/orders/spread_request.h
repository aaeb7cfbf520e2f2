/* spread_request.h - a user's request to spread the VMs evenly, once. Pure.
 *
 * The user signs the migrations of a preview, and the plan may contain any of them. The plan has
 * the class "user", so the same approval rules apply as to skein migrate. Unlike that command, a
 * spread leaves held VMs alone, and does not hold the VMs that it has moved.
 *
 * With "start", the VMs are shut off, and one plan starts all of them on their destinations. */
#ifndef SKEIN_AGENT_CORE_ORDERS_SPREAD_REQUEST_H
#define SKEIN_AGENT_CORE_ORDERS_SPREAD_REQUEST_H

#include <jansson.h>

#include "agent/core/plan/plan.h"

bool spread_request_is(const Skein__Vote *vote);
bool spread_request_caused(const struct plan *p);
/* Returns true if the vote of a stored request asks for starts instead of migrations. */
bool spread_request_starts_vms(const Skein__Vote *vote);

/* Returns a new planning request (planner/core/plan_request.h) for the vote of a stored request. */
json_t *spread_request_to_planning_request(const Skein__Vote *vote);

#endif
