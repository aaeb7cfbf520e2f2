/* parts.h - keeps a policy's plan within the size that the replicated log accepts. */
#ifndef SKEIN_PLANNER_WORKER_PLAN_PARTS_H
#define SKEIN_PLANNER_WORKER_PLAN_PARTS_H

#include "planner/worker/evaluate/evaluate.h"

/* Does nothing if *body, the result of the evaluation, is within the snapshot's size limits.
 * Otherwise shortens its list of refusals. If that is not enough, repeats the evaluation with fewer
 * migrations, and replaces *body. The new body of a drain has the member "operation", which
 * describes the whole drain: {"hosts", "makespan_ms", "migrations", "mib"}.
 * `parsed` is the model that the evaluation was started with, or NULL. */
int planning_reduce_to_first_part(struct evaluation *e, const struct model *parsed, json_t **body,
                                  struct err *err);

#endif
