/* fallback_verdicts.h - whether a drain still has to stop the VMs that it could not migrate. Inside
 * the worker only. */
#ifndef SKEIN_PLANNER_WORKER_EVALUATE_FALLBACK_VERDICTS_H
#define SKEIN_PLANNER_WORKER_EVALUATE_FALLBACK_VERDICTS_H

#include <jansson.h>

#include "planner/worker/evaluate/task.h"
#include "proto/base/err.h"

/* Plans the drains again. `fallbacks` is [{"vm": UUID, "action": ID}]. *ret is {"pairs":
 * [{"action", "message"}]}, with each action whose VM the new plan would migrate, or for which it
 * would first wake a host or wait. A search that is cut short justifies no stop. */
int fallback_verdicts_run(const struct worker_request *req, struct sandbox_clock *clock,
                          const json_t *fallbacks, json_t **ret, struct err *err);

#endif
