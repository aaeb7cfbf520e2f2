/* drain_parts.h - plans the first part of a drain that is too large for one plan. */
#ifndef SKEIN_PLANNER_WORKER_PLAN_DRAIN_PARTS_H
#define SKEIN_PLANNER_WORKER_PLAN_DRAIN_PARTS_H

#include "planner/worker/evaluate/evaluate.h"

/* Does nothing if *body, the result of the evaluation, is within the snapshot's size limits.
 * Otherwise repeats the evaluation with fewer migrations, and replaces *body. The new body's member
 * "operation" describes the whole drain: {"hosts", "makespan_ms", "migrations", "mib"}.
 * `parsed` is the model that the evaluation was started with, or NULL. */
int drain_reduce_to_first_part(struct evaluation *e, const struct model *parsed, json_t **body,
                               struct err *err);

#endif
