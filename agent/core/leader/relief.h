/* relief.h - gives the relief of an overloaded host priority over plans that only optimise. Pure.
 *
 * A relief has the class of its policy, which is often "optimise" too. It is therefore recognised
 * by what it does. */
#ifndef SKEIN_AGENT_CORE_LEADER_RELIEF_H
#define SKEIN_AGENT_CORE_LEADER_RELIEF_H

#include "agent/core/leader/leader_priv.h"

/* Returns true if the plan is urgent, wakes a host, or moves a VM off a saturated host. */
bool relief_is_in_plan(const struct leader *d, const struct plan_body *body);

/* Returns true if p's policy is evaluated while p is open, as it may have a relief to propose. */
bool relief_may_interrupt(const struct leader *d, const struct step *s, const struct plan *p);

/* If `body` is a relief, stops the optimising plans that are in its way. Their running migrations
 * finish, and their other actions are cancelled. */
void relief_interrupt_plans(struct leader *d, struct step *s, const struct state *state,
                            const struct plan_body *body);

/* Returns true if `body` is an automatic relief of a saturated host, and cannot start because the
 * running plan `busy` is waking one of its hosts. A boot takes minutes, so the policy should use
 * the running hosts in the meantime. */
bool relief_waits_for_boot(const struct leader *d, const struct step *s, const struct state *state,
                           const struct plan_body *body, const struct plan *busy);

/* Returns true if `body` is an automatic relief that would wait for a boot before it uses a running
 * host that is empty, such as one that the leader has just woken. */
bool relief_leaves_host_idle(const struct leader *d, const struct step *s, const struct view *view,
                             const struct state *state, const struct plan_body *body);

/* Returns a new automatic relief of another policy that has a destination of the relief `body`, or
 * NULL. Both plans count on the same idle cores, so together they would saturate that host. */
const struct plan *relief_find_rival(const struct leader *d, const struct step *s,
                                     const struct state *state, const struct plan_body *body);

/* Returns an error if a pending action must be cancelled because of the present load. */
int relief_check_pending_action(const struct drive *v, struct err *err);

#endif
