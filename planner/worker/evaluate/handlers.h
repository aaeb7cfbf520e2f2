/* handlers.h - the worker's tasks that are not planning requests. Inside the worker only. */
#ifndef SKEIN_PLANNER_WORKER_EVALUATE_HANDLERS_H
#define SKEIN_PLANNER_WORKER_EVALUATE_HANDLERS_H

#include <jansson.h>

#include "planner/worker/evaluate/task.h"
#include "proto/base/err.h"

typedef int task_handler(const struct worker_request *req, struct sandbox_clock *clock,
                         json_t **ret, struct err *err);

/* *ret: {manifest, warnings}, a new reference. Fails where the policy cannot be loaded, or a hook's
 * mistake would show on any fleet. What may be this fleet's fault, such as a tag that it does not
 * have, is a warning. */
task_handler policy_trial;

/* Run req->test over req->policy. *ret is {"tests": {...}}, a new reference. Fails only when the
 * tests could not be run at all. */
task_handler testing_run;

/* req->moves is [{"vm": UUID, "to": HOST, "action": ID, "later": BOOL}], in the order of their
 * starts. A move without "action" is under way and is not judged. "later": it is not in the first
 * open step. Each move is judged as if the allowed moves before it had arrived. A move with "alone"
 * is only a candidate, and does not count for later ones. *ret is {"pairs":
 * [{"action", "code", "message"}]}, of the refused. restart_tag_rules.h describes further items,
 * and fallback_verdicts.h the validation of a drain's fallbacks. */
task_handler policy_validate;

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
task_handler placement_run;
struct sandbox_coverage;
/* The same for a policy's tests. */
int placement_run_with_coverage(const struct worker_request *req, struct sandbox_clock *clock,
                                struct sandbox_coverage *coverage, json_t **ret, struct err *err);

struct model_base;
/* One placement within another task. `task` is as req->moves above. *ret is the answer of
 * place_run(), with the VM as "placed", in the form that a reservation needs. */
int placement_choose_host(const struct worker_request *req, struct model_base *base,
                          const json_t *task, json_t **ret, struct err *err);

/* req->moves is a list of Lua expressions or statements, which run in order with the global c.
 * *ret is {manifest, log}, with the output of the last one. */
task_handler expression_run;

#endif
