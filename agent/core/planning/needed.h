/* needed.h - tracks the hosts that open plans, a rolling update or placements need to be up. This
 * is the leader's part of power management (planner/core/wake.h). Pure.
 *
 * The leader marks these hosts in the snapshots. The drain policy then wakes a host for a rolling
 * update. For a placement, wake_duty.h or a consolidation policy wakes one. */
#ifndef SKEIN_AGENT_CORE_PLANNING_NEEDED_H
#define SKEIN_AGENT_CORE_PLANNING_NEEDED_H

#include "agent/core/planning/planning.h"
#include "planner/core/model/fleet_model.h"

/* Sets "woken_at", "wakes_24h" and "needed_for" of the fleet's hosts. Clears "can_wake" of a
 * host in standby that could take no VMs, or whose last wake-up has just failed. */
void planning_add_host_power_info(const struct planning *planning, const struct step *s,
                                  const struct state *state, struct fleet_model *fleet);

/* A host whose wake-up has just failed may only be slow to boot. If a drain's fallback could stop a
 * VM, this marks such hosts as offline, which the planner treats as a temporary obstacle.
 * A second failure in a row is final, or a dead BMC would delay the fallback forever. */
void planning_mark_late_hosts(const struct step *s, const struct state *state,
                              struct fleet_model *fleet);

/* Keeps a policy from repeating a standby that has just failed. A user may still try it. */
void planning_forbid_failed_standbys(const struct step *s, const struct state *state,
                                     struct fleet_model *fleet);
/* Lets policies put a host into standby once more after a failed wake-up. The leader wakes it at
 * once, which repeats the wake test. As for any standby, its BMC must pass the check. */
void planning_allow_wake_retests(const struct state *state, struct fleet_model *fleet);

/* Returns ERR_CONFLICT if a plan other than p, or a rolling update, needs the host to stay up. */
int planning_check_standby_conflict(const struct step *s, const struct state *state,
                                    const struct plan *p, const char *host, struct err *err);

/* Returns ERR_UNAVAILABLE while another plan is waking the host or putting it into standby. */
int planning_check_wake_conflict(const struct state *state, const struct plan *p, const char *host,
                                 struct err *err);

bool planning_host_is_in_standby(const struct step *s, const struct view *view,
                                 const struct state *state, const char *host);

/* Returns true if a rolling update is waiting for a host that is in standby. */
bool planning_rolling_update_awaits_wakeup(const struct step *s, const struct view *view,
                                           const struct state *state);

/* Requests a wake-up of the hosts listed in `wake`, which is part of a placement response. Adds
 * "automatic" to `wake`, and also "plan" and "plan_state" once a plan wakes the hosts. */
void planning_wake_hosts_for_placement(const struct planning *planning, const struct step *s,
                                       const struct view *view, const struct state *state,
                                       json_t *wake);

/* Returns why the leader wakes no host now, or NULL if it may. */
const char *planning_find_wake_obstacle(const struct step *s, const struct state *state);

#endif
