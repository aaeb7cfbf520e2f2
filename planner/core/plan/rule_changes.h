/* rule_changes.h - the effect of a plan on placement rules, for the plan's document. Pure. */
#ifndef SKEIN_PLANNER_CORE_PLAN_RULE_CHANGES_H
#define SKEIN_PLANNER_CORE_PLAN_RULE_CHANGES_H

#include <jansson.h>

#include "planner/core/constraints/problem.h"

/* The rules that the plan changes, as a new reference: [{rule, enforcement, effect, vms}]. The
 * effect is "breaks", "worsens", "improves" or "repairs". vms names the VMs whose moves cause it.
 */
json_t *rule_changes_json(const struct model *m, const struct planner_result *r);

/* Returns r->n_plus_kept, or less if must rules prevent a restart for which there is capacity. Sets
 * *ret_skips_tied if that reserve excludes tied VMs (survive.h). */
int64_t rule_changes_n_plus(const struct model *m, const struct planner_result *r,
                            bool *ret_skips_tied);

#endif
