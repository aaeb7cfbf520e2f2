/* overruled.h - the sentence that explains why a VM does not get the host that it prefers, such as
 * "vm7 prefers hv1 (policy prefer_nvme), but hv1 would be at 88 % CPU, and ...". Inside the worker
 * only. */
#ifndef SKEIN_PLANNER_WORKER_EVALUATE_OVERRULED_H
#define SKEIN_PLANNER_WORKER_EVALUATE_OVERRULED_H

#include "planner/worker/evaluate/evaluate.h"

/* Appends the sentence to the reason of each migration that it applies to. */
void overruled_explain_actions(struct evaluation *e);

/* Returns true, and sets ret, if a bound would overrule the VM's preference for this host. */
bool overruled_explain_host(struct evaluation *e, int vm, int host, char ret[FIT_TEXT_MAX]);

#endif
