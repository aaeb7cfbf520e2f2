/* evaluate/need.h - the fitness of the destinations of single moves. */
#ifndef SKEIN_PLANNER_WORKER_EVALUATE_NEED_H
#define SKEIN_PLANNER_WORKER_EVALUATE_NEED_H

#include "planner/core/constraints/destinations.h"
#include "planner/worker/evaluate/evaluate.h"

/* Returns how much a policy without a trigger needs the VM to leave its host. */
enum planner_need evaluation_need_of_move(struct evaluation *e, const struct destinations *d,
                                          int vm);

/* Counts the move in the later answers of evaluation_host_is_unfit(). */
void evaluation_count_move(struct evaluation *e, int vm, int host);

#endif
