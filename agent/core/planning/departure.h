/* departure.h - the check before a host goes away. Pure.
 *
 *   Condition                       Standby            Wake test or update
 *   the host is a voter             sleeping_voter.h   an update needs a quorum without it
 *   it issues certificates          refused            allowed
 *   it is a named fencer            refused            another named fencer must be up, if any
 *   it serves Ceph or Gluster       refused            all other such servers must be up
 *   it serves other storage         refused            refused
 *   it runs a guest outside libvirt refused            a wake test is refused
 *   it has changed since a standby  refused            a wake test is refused
 *   a guest from it is silent       refused            refused
 *   only it can wake a sleeper      refused            refused
 *   no remaining host can wake it   refused            a wake test is refused
 *
 * Maintenance is checked like an update, but host_order_check.h judges its quorum, and the user
 * judges the host's own work.
 *
 * The host itself then runs the operator's script (agent/io/host/departure_hook.h).
 * ERR_UNAVAILABLE marks an obstacle that can end by itself, ERR_STALE a check that is still
 * running (of a BMC, or of the other voters), and ERR_CONFLICT any other. */
#ifndef SKEIN_AGENT_CORE_PLANNING_DEPARTURE_H
#define SKEIN_AGENT_CORE_PLANNING_DEPARTURE_H

#include "agent/core/fleet/view.h"
#include "agent/core/state/state.h"
#include "planner/core/model/fleet_model.h"

/* With the value "ignore", this host tag states that nothing depends on the host's storage. */
#define DEPARTURE_STORAGE_TAG "storage.served"

enum departure_kind {
    DEPARTURE_STANDBY,
    DEPARTURE_WAKE_TEST,
    DEPARTURE_UPDATE,
    DEPARTURE_MAINTENANCE,
};

struct probe_round;

struct departures {
    const struct step *step;
    const struct view *view;
    const struct state *state;
    json_t *leaving; /* owned; the set of hosts that are up, but are about to go away */
    /* Set this for the last check before a host goes down, so that only fresh answers count. */
    const struct probe_round *answers;
};

/* Starts with the hosts that running plans and the rolling update take away. */
struct departures departures_open(const struct step *s, const struct view *view,
                                  const struct state *state);
void departures_add(struct departures *d, const char *host);
void departures_done(struct departures *d);
/* Returns true if the host is up, and is not about to go away. */
bool departure_host_remains(const struct departures *d, const char *host);

int departure_check(const struct departures *d, const char *host, enum departure_kind kind,
                    struct err *err);
/* Fails while KubeVirt or oVirt may start VMs on the host, which may be NULL. Maintenance and an
 * update need this once the host is empty. */
int departure_check_manager(const struct view_host *host, struct err *err);
/* Checks that the remaining hosts can carry the present CPU load of all VMs. */
int departure_check_load(const struct departures *d, const char *host, enum departure_kind kind,
                         struct err *err);

/* Returns false if `capability` is NULL. */
bool departure_host_has_tag(const struct state *state, const char *host,
                            const Skein__HostCapability *capability, const char *key,
                            const char *value);
/* Returns true if the host never enters standby, even if it is not a voter. */
bool departure_host_stays_awake(const struct state *state, const struct view_host *host);

/* Returns a new object that maps each host that must stay awake to the reason, apart from voting or
 * a missing power driver. All other hosts can be in standby at the same time. */
json_t *departure_list_standby_obstacles(const struct departures *d);
/* Forbids the standby of these hosts in the fleet, so that no policy empties them in vain. */
void departure_mark_fleet(const struct step *s, const struct view *view, const struct state *state,
                          struct fleet_model *fleet);

/* Fails if no running host can wake this host in standby, or if only one can because a voter lacks
 * its BMC. */
int departure_check_wakers(const struct departures *d, const char *host, struct err *err);

/* Returns true if the waker has the means to wake the host. Either capability may be NULL. */
bool departure_can_wake(const Skein__HostCapability *waker, const char *host,
                        const Skein__HostCapability *sleeper);
/* The host's last known capability, also while it is in standby, or NULL. */
const Skein__HostCapability *departure_find_capability(const struct view *view,
                                                       const struct state *state, const char *host);

#endif
