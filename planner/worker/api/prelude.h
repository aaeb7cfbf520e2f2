/* prelude.h - runs policies/prelude.lua, with the C functions that it needs. Inside the worker
 * only. */
#ifndef SKEIN_PLANNER_WORKER_API_PRELUDE_H
#define SKEIN_PLANNER_WORKER_API_PRELUDE_H

#include "planner/worker/api/policy.h"

/* Defines the API's globals in p's sandbox, and stores the prelude's references in p. */
int prelude_run(struct policy *p, struct err *err);

#endif
