/* woken_host.h - compares a host that has woken with the report that it stored before its standby.
 * Pure.
 *
 * A reboot loses whatever was set up by hand, and a clock can be wrong until NTP responds.
 *
 *   Item            It differs if
 *   storage pool    it has a new fault (planner/core/model/pool_fault.h), or does not respond
 *   mount           it is missing
 *   network         it is missing, or has lost its uplink
 *   clock           it is further from the leader's than permits allow
 *
 * The comparison ends when the host first matches, so that a later, deliberate change does not
 * count. Only the leader has the reports that it needs. */
#ifndef SKEIN_AGENT_CORE_FLEET_WOKEN_HOST_H
#define SKEIN_AGENT_CORE_FLEET_WOKEN_HOST_H

#include "agent/core/fleet/view.h"

struct state;

/* Returns ERR_CONFLICT with the differences, or ERR_STALE if the host has not reported since then.
 * `since` is as in reports.h, and `host` may be NULL. */
int woken_host_compare(const struct view_host *host, const struct state *state,
                       const struct step *s, msec since, struct err *err);

/* Returns ERR_CONFLICT while a running host has not matched since its last standby, and differs.
 * `host` may be NULL. */
int woken_host_check(const struct view_host *host, const struct state *state, const struct step *s,
                     struct err *err);

/* Returns what a user can do about the result of woken_host_check(). The caller frees the text. */
char *woken_host_suggest_remedy(const struct view_host *host, const struct state *state,
                                const struct step *s);

/* Returns the value that HostStatus.awaits_comparison should have in the host's record. */
bool woken_host_awaits_comparison(const struct view_host *host, const struct state *state,
                                  const struct step *s);

#endif
