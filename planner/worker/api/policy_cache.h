/* policy_cache.h - loads a policy into a sandbox of its own. Inside the worker only.
 *
 * A simulation evaluates the same few policies hundreds of times, and loading one takes longer than
 * most evaluations. With the cache, each sandbox is saved directly after the load, and a later
 * evaluation gets that memory back byte for byte. It thus sees nothing of an earlier one. */
#ifndef SKEIN_PLANNER_WORKER_API_POLICY_CACHE_H
#define SKEIN_PLANNER_WORKER_API_POLICY_CACHE_H

#include "planner/worker/api/policy.h"

/* From now on, the process keeps loaded policies until it ends. */
void policy_cache_enable(void);

/* Like sandbox_new() followed by policy_load(). The caller frees *ret_sandbox, also after a
 * failure. */
int policy_open(struct policy *p, const struct sandbox_conf *conf, const char *text, size_t len,
                const char *file, json_t *settings, struct sandbox **ret_sandbox, struct err *err);

#endif
