/* policy_hooks.h - records the hooks of each policy version that runs, so that a decision consults
 * only the policies that take part in it (planner/core/model/policy_traits.h). Pure. */
#ifndef SKEIN_AGENT_CORE_PLANNING_POLICY_HOOKS_H
#define SKEIN_AGENT_CORE_PLANNING_POLICY_HOOKS_H

#include "agent/core/planning/planning.h"

/* Has the worker load each newly activated version, and proposes a record of its hooks. */
void policy_hooks_record(struct planning *planning, struct step *s, const struct state *state);

/* Returns the stored version that the evaluator runs, or NULL. */
const Skein__PolicyVersion *policy_hooks_find_version(const struct planning *planning,
                                                      const struct evaluator *e,
                                                      const struct state *state);

#endif
