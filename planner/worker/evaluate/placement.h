/* placement.h - a placement that consults the active policies. Inside the worker only.
 *
 * As in a plan, only the filter of a guard is binding. The limits, exclusions and filters of all
 * other policies mark hosts from which a policy would move VMs away, so these hosts rank last. */
#ifndef SKEIN_PLANNER_WORKER_EVALUATE_PLACEMENT_H
#define SKEIN_PLANNER_WORKER_EVALUATE_PLACEMENT_H

#include <jansson.h>

#include "planner/worker/evaluate/task.h"
#include "proto/base/err.h"

/* req->moves is {"request", "reserved", "policies": [{"name", "source"}]}; see
 * planner/core/place.h. Returns {"notes": {"answer", "terms", "reusable"}}. If "reusable" is true,
 * the terms alone suffice to place further VMs with the same tags on this snapshot.
 * A policy without "source" is the shipped policy of that name. Only a worker process passes a
 * clock; the sandboxes are then not freed.
 *
 * With "partial": true, the snapshot has only some of the cluster's hosts, and no VM is placed. The
 * notes are then {"terms", "guarded", "needs_cluster", "needs_racks"}. "guarded" means that a
 * guard's filter applies. "needs_cluster" means that the terms are void, because they depend on
 * other hosts. "needs_racks" means that the hosts' rack neighbours may suffice. The request then
 * lists the complete racks in "whole_racks": {name: true}. */
int placement_run(const struct worker_request *req, struct sandbox_clock *clock, json_t **ret,
                  struct err *err);

#endif
