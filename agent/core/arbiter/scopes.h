/* scopes.h - which plans of one policy run side by side.
 *
 * A policy measures the effect of its plan before it plans for the same hosts again, and must not
 * work around a plan that a user has paused. An approved plan therefore occupies its scope (enum
 * work_scope) until it ends. Other scopes and more urgent work do not wait for it. The plan of a
 * drain or an emergency occupies only the VMs for which it has an open action. */
#ifndef SKEIN_AGENT_CORE_ARBITER_SCOPES_H
#define SKEIN_AGENT_CORE_ARBITER_SCOPES_H

#include "agent/core/arbiter/arbiter.h"
#include "planner/core/model/fleet_model.h"

/* Returns the newest plan of the policy that is approved and has not ended, or NULL. */
const struct plan *scopes_find_approved_plan(const struct state *state, const char *policy);

/* Returns the policy's newest plan that is not approved yet, or NULL. */
const struct plan *scopes_find_waiting_plan(const struct state *state, const char *policy);
/* Returns true if the plan has yet to shut VMs down for its policy. Such a plan may wait for long,
 * so its policy is still evaluated, and can withdraw the shutdowns. */
bool scopes_plan_awaits_shutdown(const struct arbiter *a, const struct plan *p);
/* Returns an approved plan that leaves the policy nothing else to propose, or NULL. */
const struct plan *scopes_find_plan_occupying_policy(const struct arbiter *a, const char *policy);
/* Returns an approved plan that occupies the scope of this proposal, or NULL. */
const struct plan *scopes_find_occupant(const struct arbiter *a, const struct plan_body *body);
/* Excludes the occupied scopes from the policy's next plan of this priority. */
void scopes_mark_fleet(const struct arbiter *a, const char *policy, unsigned priority,
                       struct fleet_model *fleet);

#endif
