/* needed.h - tracks the hosts that must be awake for open plans, a rolling update or placements.
 * This is the leader's part of power management (planner/core/wake.h). Pure.
 *
 * The leader only marks these hosts in its snapshots. The drain policy wakes a host for a rolling
 * update, and a consolidating policy wakes a host for a placement, so each wake-up is approved like
 * that policy's other plans. */
#ifndef SKEIN_AGENT_CORE_LEADER_NEEDED_H
#define SKEIN_AGENT_CORE_LEADER_NEEDED_H

#include "agent/core/leader/leader.h"

/* Sets "woken_at", "wakes_24h" and "needed_for" of the snapshot's hosts. Clears "can_wake" of a
 * host in standby that could take no VMs, or whose last wake-up has just failed. */
void leader_add_power_state(const struct leader *d, const struct step *s, const struct state *state,
                            json_t *snapshot);

/* ERR_CONFLICT if a plan other than p, or a rolling update, needs the host. */
int leader_check_standby(const struct step *s, const struct state *state, const struct plan *p,
                         const char *host, struct err *err);

/* ERR_UNAVAILABLE while another plan is waking the host, or is putting it into standby. */
int leader_check_wake(const struct state *state, const struct plan *p, const char *host,
                      struct err *err);

bool leader_host_in_standby(const struct step *s, const struct view *view,
                            const struct state *state, const char *host);

/* Does a rolling update wait for a host in standby? */
bool leader_roll_needs_wake(const struct step *s, const struct view *view,
                            const struct state *state);

/* Requests a wake-up of the hosts in `wake`, a member of a placement response. Adds "automatic" to
 * `wake`, and also "plan" and "plan_state" once a plan wakes the hosts. */
void leader_wake_for_placement(const struct leader *d, const struct step *s,
                               const struct view *view, const struct state *state, json_t *wake);

#endif
