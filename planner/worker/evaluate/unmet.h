/* unmet.h - what a policy wants, but its plan does not provide. Inside the worker only.
 *
 * The policy's health has these wishes as "unmet": {subject: text}. A subject is a VM's UUID or a
 * host's name, so that a replay can follow a wish whose text changes. */
#ifndef SKEIN_PLANNER_WORKER_EVALUATE_UNMET_H
#define SKEIN_PLANNER_WORKER_EVALUATE_UNMET_H

#include "planner/worker/evaluate/evaluate.h"

/* Records a wish that is known to fail before the search. A subject keeps its first text. */
void unmet_add(struct evaluation *e, const char *subject, const char *fmt, ...)
    __attribute__((format(printf, 3, 4)));

/* Adds the wishes that the search has not fulfilled. Call this after the evaluation. */
void unmet_complete(struct evaluation *e);

#endif
