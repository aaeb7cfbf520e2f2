/* shutdowns.h - keeps a guest that does not shut down from delaying other work. Pure.
 *
 *   Time since the request   Consequence
 *   30 s                     The shutdown lingers. Its policy plans for other VMs again, and more
 *                            urgent work may plan for this VM.
 *   2 min                    The health reports the guest.
 *   10 min                   The action fails, and the policy asks again after a pause.
 *
 * A lingering shutdown is cancelled as soon as another action waits for it. The VM's desired state
 * outlasts the action, so a guest that finishes later still counts as stopped by Skein. */
#ifndef SKEIN_AGENT_CORE_ARBITER_SHUTDOWNS_H
#define SKEIN_AGENT_CORE_ARBITER_SHUTDOWNS_H

#include "agent/core/arbiter/arbiter.h"
#include "planner/core/model/fleet_model.h"

bool shutdown_lingers(const struct plan_item *item, msec wall);
/* Returns true if the plan has open actions, and all of them are lingering shutdowns. */
bool shutdown_plan_lingers(const struct plan *p, msec wall);
/* Returns true if the action lingers, and a later step or a more urgent plan waits for it. */
bool shutdown_must_give_way(const struct arbiter *a, const struct plan *p,
                            const struct plan_item *item);
/* Returns true if the guest has ignored this action's request for long enough to be reported. */
bool shutdown_is_ignored(const struct plan_item *item, msec wall);

/* Keeps the policy from asking the guests again that have recently ignored it. */
void shutdown_mark_fleet(const struct arbiter *a, const char *policy, struct fleet_model *fleet);

#endif
