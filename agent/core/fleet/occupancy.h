/* occupancy.h - whether a host is empty, for every command that requires an empty host. Pure.
 *
 * The list of a host's VMs is not enough: a new leader has none from a host that is unreachable, or
 * whose hypervisor does not respond. Draining the leader's own host causes a leader change.
 *
 * | The host                        | Its active VMs                                       |
 * |---------------------------------|------------------------------------------------------|
 * | reports its VMs                 | Those in its list or its summary, whichever has more |
 * | is unreachable                  | Those in the inventory, if that has a record of it   |
 * | reports without a hypervisor    | An estimate                                          |
 * | has not reported, and may be on | An estimate                                          |
 * | has no report since its drain   | An estimate                                          |
 *
 * An estimate is the last known number, but at least one unless the host is in maintenance. */
#ifndef SKEIN_AGENT_CORE_FLEET_OCCUPANCY_H
#define SKEIN_AGENT_CORE_FLEET_OCCUPANCY_H

#include "agent/core/fleet/view.h"
#include "agent/core/state/state.h"

/* Returns the number of VMs that may be active on the host. Only the leader has all reports. */
size_t occupancy_count_vms(const struct view *view, const struct state *state, const struct step *s,
                           const char *name);

/* The same for work that began at `wall`, such as a site drain. With 0, any report counts. */
size_t occupancy_count_vms_since(const struct view *view, const struct state *state,
                                 const struct step *s, const char *name, msec wall);

/* Returns true if the host has counted its VMs after that time. `host` may be NULL. */
bool occupancy_has_report_since(const struct view_host *host, const struct step *s, msec wall);

/* Returns true if VMs may be active on a host that is not away, although it has listed none. */
bool occupancy_is_unlisted(const struct view *view, const struct state *state, const struct step *s,
                           const char *name);

#endif
