/* claims.h - which plan may act on a VM or on a host's power state.
 *
 *   Action of a running plan         It claims its subject against
 *   ------------------------------   ------------------------------------------------
 *   ended                            nothing
 *   preparation of a copy            other preparations for its VM
 *   permitted or running             all work
 *   unstarted, in a halted plan      nothing
 *   unstarted standby or wake-up     new plans, except necessary work that can follow it
 *   any other unstarted action       less urgent work, and later work of its priority
 *
 * A plan is halted by a pause, a closed time window, the circuit breaker or unreachable hosts.
 * An action that gives way stays in its plan, and so keeps its approval. It is skipped if the other
 * plan moves the VM, and runs otherwise. Until all voters support claims, a running plan locks all
 * of its subjects instead (state/exclusion.h). */
#ifndef SKEIN_AGENT_CORE_ARBITER_CLAIMS_H
#define SKEIN_AGENT_CORE_ARBITER_CLAIMS_H

#include "agent/core/arbiter/arbiter.h"
#include "agent/core/state/exclusion.h"
#include "planner/core/model/fleet_model.h"

/* Returns true if every open migration of the plan's current step needs an unreachable host. */
bool claims_plan_awaits_hosts(const struct arbiter *a, const struct plan *p);
/* Returns true if the migration has just succeeded, and its source still lists the VM. */
bool claims_awaits_source_report(const struct arbiter *a, const struct plan_item *item);
/* Finds a claim that keeps a plan from being stored or started. A less urgent migration that is
 * already running delays only the action for its VM, so it does not count here. */
struct claim claims_find_against_plan(const struct arbiter *a, const struct plan_body *body);
/* Returns true if the plan may start although `other` changes the power state of the same host. Its
 * own action then waits, and is skipped if the host has reached that state. */
bool claims_may_follow_power_action(const struct arbiter *a, const struct plan_body *body,
                                    const struct plan_move *move, const struct plan *other);
/* Finds a claim that delays one action of the running plan p. */
struct claim claims_find_against_action(const struct arbiter *a, const struct plan *p,
                                        const struct plan_move *move);

/* Returns true if new work of this priority must leave the capacity that p reserves. */
bool claims_bind_capacity(const struct arbiter *a, const struct plan *p, unsigned priority);
/* Returns a new list of the VMs that p claims against this priority. NULL is an empty list. */
json_t *claims_list_vms(const struct arbiter *a, const struct plan *p, unsigned priority);
/* Makes the claimed VMs immovable, so that new work of this priority is planned around them. */
void claims_mark_fleet(const struct arbiter *a, unsigned priority, struct fleet_model *fleet);
/* Makes these VMs immovable on behalf of plan p. Takes ownership of the list. */
void claims_keep_vms(struct fleet_model *fleet, const struct plan *p, json_t *uuids);

#endif
