/* decision.h - derives a policy's decision code from what happened in its evaluation, so that the
 * policy needs no code for that. Inside the worker only. */
#ifndef SKEIN_PLANNER_WORKER_EVALUATE_DECISION_H
#define SKEIN_PLANNER_WORKER_EVALUATE_DECISION_H

#include "planner/worker/evaluate/evaluate.h"

/* Returns the new object "decision" of the policy's health (docs/reference/decision-codes.md).
 * Call it after evaluation_body(). */
json_t *evaluation_describe_decision(struct evaluation *e, const json_t *manifest);

#endif
