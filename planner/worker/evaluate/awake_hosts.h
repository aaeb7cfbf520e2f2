/* awake_hosts.h - why an evaluation of a power policy leaves each running host awake. */
#ifndef SKEIN_PLANNER_WORKER_EVALUATE_AWAKE_HOSTS_H
#define SKEIN_PLANNER_WORKER_EVALUATE_AWAKE_HOSTS_H

#include "planner/worker/evaluate/evaluate.h"

/* Returns a new list of reasons (planner/core/awake.h), each with the member "hosts". Call it after
 * evaluation_body(), which completes the refusals. */
json_t *evaluation_explain_awake_hosts(const struct evaluation *e);

#endif
