/* vm_power.h - the plan for an objective with `stop` or `start`.
 *
 * The plan has one step and no migrations. A start never relies on the capacity that a shutdown of
 * the same plan frees, because a guest can ignore the shutdown request. */
#ifndef SKEIN_PLANNER_WORKER_EVALUATE_VM_POWER_H
#define SKEIN_PLANNER_WORKER_EVALUATE_VM_POWER_H

#include "planner/worker/evaluate/evaluate_priv.h"

/* Sets e->result. A VM that is already in the requested state is skipped without a refusal. */
int evaluation_plan_vm_power(struct evaluation *e, struct err *err);

#endif
