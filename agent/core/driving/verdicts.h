/* verdicts.h - the part of an action's validation that reads the whole fleet: the placement rules,
 * N+1 and the filter of the plan's policy.
 *
 * A task checks the rules and N+1, and the worker runs the filter. Without both answers, nothing
 * starts. A verdict is used until a fact that it depends on changes, and at most for a few times
 * the duration of its validation. */
#ifndef SKEIN_AGENT_CORE_DRIVING_VERDICTS_H
#define SKEIN_AGENT_CORE_DRIVING_VERDICTS_H

#include "agent/core/driving/driver.h"
#include "planner/check/recheck.h"

/* Returns true with the action's verdict and, unless it is allowed, the reason. If there is no
 * current verdict, requests one and returns false. */
bool verdicts_get(const struct drive *v, enum recheck_verdict *ret, struct err *ret_why);

/* Returns true if the action stops a VM that a drain could not migrate. */
bool verdicts_is_fallback(const struct plan_body *body, const struct plan_move *move);

/* Returns true with the policy's answer to whether the fallback is still needed: *ret has the code
 * ERR_OK, or says why the VM must keep running. If there is no current answer, requests one and
 * returns false. */
bool verdicts_check_fallback(const struct drive *v, struct err *ret);

/* Returns true while the plan waits for a task or a worker, so that other checks can wait too. */
bool verdicts_are_awaited(const struct drive *v);

/* Returns true if the plan must not migrate VMs into hot air while a cool host is running. */
bool verdicts_avoid_hot_air(const struct plan_body *body);

/* Judges the plan's actions at once, with the policy's last answer. The caller frees the array. */
struct recheck_action *verdicts_compute(const struct driver *driver, const struct step *s,
                                        const struct view *view, const struct state *state,
                                        const struct plan *p);

#endif
