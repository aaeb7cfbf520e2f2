/* copy_rule.h - applies storage.local (model/storage_rule.h) to a planning problem. Pure. */
#ifndef SKEIN_PLANNER_CORE_CONSTRAINTS_COPY_RULE_H
#define SKEIN_PLANNER_CORE_CONSTRAINTS_COPY_RULE_H

#include "planner/core/constraints/problem.h"

/* Returns true if the VM has a local disk or file, and storage.local lets this plan copy it. */
bool copy_rule_allows_disk_copy(const struct planner_problem *p, int vm);

/* Returns true if the VM has a local disk, and storage.local lets a plan copy it to empty the host.
 */
bool copy_rule_allows_copy_to_save_power(const struct model *m, int vm);

/* The same for a shut-off VM that cannot start on its own host. */
bool copy_rule_allows_copy_to_start(const struct model *m, int vm, bool asks_to_copy);

/* Like fit_compatible(), with storage.local applied. A refusal suggests how to allow the copy. */
enum fit_code copy_rule_check_host_compatibility(const struct planner_problem *p, int vm, int host,
                                                 struct fit_refusal *ret);

#endif
