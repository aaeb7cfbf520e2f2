/* approval_groups.h - gives the VMs with different approval rules different plans.
 *
 * An approval rule applies to a whole plan, so the window or canary of one VM would delay all the
 * others. A drain or an emergency therefore proposes only one group of VMs with the same rules, and
 * leaves the other groups to later plans. The search has chosen hosts for all VMs, so the first
 * group leaves capacity for the others, and no VM gets a fallback because of the grouping.
 *
 * Groups stay together if their migrations depend on each other, or if a part would be too small
 * for a rule with min_actions. */
#ifndef SKEIN_PLANNER_WORKER_EVALUATE_APPROVAL_GROUPS_H
#define SKEIN_PLANNER_WORKER_EVALUATE_APPROVAL_GROUPS_H

#include "planner/worker/evaluate/evaluate.h"

/* Call this before the search. Sets e->approval_rules if the evaluation's plan is to be grouped. */
void approval_groups_prepare(struct evaluation *e);
/* Reduces e->result to the least restricted group. Sets e->operation if a drain has others. */
int approval_groups_keep_first(struct evaluation *e, struct err *err);
/* Returns true if rules delay more migrations of the first plan than of the second. */
bool approval_groups_delay_more(const struct evaluation *e, const struct planner_result *first,
                                const struct planner_result *second);
/* Adds a caution to a preview for each closed window, with the VMs that have to wait for it. */
void approval_groups_put_cautions(json_t *preview, const struct evaluation *e);

#endif
