/* validate.h - does a policy still allow the migrations that it planned earlier? Inside the worker
 * only. The policy's trigger may be false by now: that alone refuses nothing. */
#ifndef SKEIN_PLANNER_WORKER_EVALUATE_VALIDATE_H
#define SKEIN_PLANNER_WORKER_EVALUATE_VALIDATE_H

#include <jansson.h>

#include "planner/worker/evaluate/task.h"
#include "proto/base/err.h"

/* req->moves is [{"vm": UUID, "to": HOST, "action": ID, "later": BOOL}], in the order of their
 * starts. A move without "action" is under way and is not judged. "later": it is not in the first
 * open step. Each move is judged as if the allowed moves before it had arrived. A move with "alone"
 * is only a candidate, and does not count for later ones. *ret is {"pairs":
 * [{"action", "code", "message"}]}, of the refused. restart_tag_rules.h describes further items. */
int policy_validate(const struct worker_request *req, struct sandbox_clock *clock, json_t **ret,
                    struct err *err);

#endif
