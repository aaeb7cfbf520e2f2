/* evaluate/thermal.h - applies the thermal state of hosts to an evaluation. */
#ifndef SKEIN_PLANNER_WORKER_EVALUATE_THERMAL_H
#define SKEIN_PLANNER_WORKER_EVALUATE_THERMAL_H

#include "planner/worker/evaluate/evaluate.h"

/* Removes the hosts from the objective's `wake` that have measured hot air too recently. */
void evaluation_delay_probes(struct evaluation *e);

/* Completes the search's result for an emergency with the objective's `standby`. Its `stop` and
 * `start` apply only if the plan would otherwise be empty. */
int evaluation_finish_emergency(struct evaluation *e, struct err *err);

#endif
