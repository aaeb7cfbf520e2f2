/* worker_exchange.h - translates an evaluation into a worker's request, and the worker's result
 * into the core's event. It performs no I/O, so the cluster simulation uses it too. */
#ifndef SKEIN_AGENT_IO_EFFECTS_WORKER_EXCHANGE_H
#define SKEIN_AGENT_IO_EFFECTS_WORKER_EXCHANGE_H

#include "agent/core/base/step.h"
#include "planner/worker/worker.h"

/* The request borrows from the evaluation and from the two texts, which are owned. */
struct worker_exchange {
    struct worker_request request;
    char *file, *planning_request;
};

/* Leaves the fork server and the limits to the caller. Fails if the evaluation lacks its snapshot
 * or its policy. End *ret with worker_exchange_done(), also after a failure. */
int worker_exchange_prepare(const struct evaluation *e, struct worker_exchange *ret,
                            struct err *err);
void worker_exchange_done(struct worker_exchange *exchange);

/* Returns true if the evaluation asks for a policy's own plan. */
bool worker_exchange_runs_policy(const struct evaluation *e);

/* *ret must be zeroed. End it with evaluated_done(), also after a failure. */
int worker_exchange_read_result(const struct evaluation *e, const struct worker_result *result,
                                struct evaluated *ret, struct err *err);
void evaluated_done(struct evaluated *evaluated);

#endif
