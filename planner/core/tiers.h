/* tiers.h - what takes precedence in a plan: higher tiers over lower ones, the goal over should
 * rules, and should rules over costs. Pure; internal to the core. */
#ifndef SKEIN_PLANNER_CORE_TIERS_H
#define SKEIN_PLANNER_CORE_TIERS_H

#include "planner/core/plan/sequence.h"

/* Does the placement `at` split the VMs of this should-affinity rule, which shared a host before?
 */
bool tiers_splits(const struct lower *l, const struct inst_rule *r, const int *at);

/* May `other` replace `plan`? Not if it serves the highest tier in which they differ worse, and not
 * if it is a relief that splits more affinity groups. */
bool tiers_allow(const struct lower *l, const struct sequence *plan, const struct sequence *other);

/* How the first search for p treats should rules. */
enum planner_should tiers_first_pass(const struct planner_problem *p);

/* How much of a goal that may break should rules is not reached; 0 for all other goals. */
int64_t tiers_unmet(const struct planner_problem *p, const struct planner_result *r);

/* Returns a copy of the model's rules in which low-weight anti-affinity between failure domains is
 * enforced, or NULL if there is no such rule. The caller frees the copy. */
struct model_rule *tiers_copy_rules_enforcing_anti_affinity(const struct model *m);

#endif
