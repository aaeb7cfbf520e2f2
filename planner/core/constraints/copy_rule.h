/* copy_rule.h - applies the setting storage.local (model/storage_rule.h) to a planning problem.
 * Pure. */
#ifndef SKEIN_PLANNER_CORE_CONSTRAINTS_COPY_RULE_H
#define SKEIN_PLANNER_CORE_CONSTRAINTS_COPY_RULE_H

#include "planner/core/constraints/problem.h"

/* Does the VM have a local disk that this problem may copy? */
bool copy_rule_allows(const struct planner_problem *p, int vm);

/* fit_compatible() with storage.local applied. A refusal names the command that allows the copy. */
enum fit_code copy_rule_check_host(const struct planner_problem *p, int vm, int host,
                                   struct fit_refusal *ret);

#endif
