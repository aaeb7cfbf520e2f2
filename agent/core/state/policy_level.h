/* policy_level.h - changes a policy's version, switch and standing orders with one signature. Pure.
 *
 *   level    command                         effect besides the version
 *   auto     "order" with "activate"         replaces the standing order, and switches the policy
 * on manual   "policy-switch" to "manual"     ends the standing orders, and switches the policy on
 *   others   "policy-switch"                 sets the switch
 *
 * Each command is applied whole or not at all. The version's source is not part of the signature,
 * which names its digest, because a standing order is copied into every plan that it approves. */
#ifndef SKEIN_AGENT_CORE_STATE_POLICY_LEVEL_H
#define SKEIN_AGENT_CORE_STATE_POLICY_LEVEL_H

#include "agent/core/state/state.h"

/* Refuses a command that changes several things at once until all voters can apply it. */
int policy_level_check_version(const struct state *st, const json_t *command, struct err *err);

int policy_level_apply_switch(struct state *st, struct library_command *c,
                              const Skein__EnvelopePut *put, struct err *err);
int policy_level_apply_auto(struct state *st, const struct gate_vote *v, const json_t *command,
                            const Skein__EnvelopePut *put, struct err *err);

/* Returns true and sets *ret if the standing order is in force, and names a version of the policy.
 */
bool policy_level_is_order_of(const Skein__Vote *order, const char *policy, msec wall,
                              struct order *ret);
/* Returns the standing order that lasts until it is revoked, or else the newest that approves
 * plans, or else the newest, or NULL. */
const Skein__Vote *policy_level_find_order(const struct state *st, const char *policy, msec wall);
/* Returns a new object with the limits of that order, or of the one that the level manual ended. */
json_t *policy_level_get_limits(const struct state *st, const char *policy, msec wall);
/* Returns a new object with the members of an order's command that limit it. */
json_t *policy_level_pick_limits(const json_t *command);

#endif
