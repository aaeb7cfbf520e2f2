/* later_plans.h - adds the approval of a drain or a return to its later plans.
 *
 * Vote.command holds the approval's scope (orders/later_plans.h). The leader proposes an OrderUse
 * whose `order` is the digest of an earlier plan, and the voters copy one approval from that plan.
 */
#ifndef SKEIN_AGENT_CORE_STATE_LATER_PLANS_H
#define SKEIN_AGENT_CORE_STATE_LATER_PLANS_H

#include "agent/core/state/state.h"

/* Returns a plan with an approval that also covers the waiting plan p, or NULL. */
const struct plan *state_find_plan_with_approval_for(const struct state *st, const struct plan *p,
                                                     msec wall);

/* Applies such an OrderUse. */
int state_extend_approval(struct state *st, const struct plan *earlier, const char *plan,
                          struct err *err);

/* Describes the whole return that p is a part of, as a new reference: the "hosts" that the same
 * command has restored, their "migrations", and how many "plans" of p's size these fill. Returns
 * NULL if p is not a return, or is all of it. */
json_t *state_describe_return(const struct state *st, const struct plan *p);

#endif
