/* sites.h - sites, their links and their drains, as the replicated state defines them. Pure.
 *
 * The cluster settings:
 *   sites.NAME.hosts     host names, or patterns with *, ? and ranges such as [1:8]
 *   sites.NAME.domains   failure domains, including those below them
 *   sites.NAME.failover  the site in which high availability may also restart the site's VMs
 *   links.A.B.mbps       the bandwidth budget for migrations between two sites
 *   links.A.B.windows    the time windows in which such migrations may start
 *   links.A.B.policies   the policies that may migrate VMs between the two sites
 *   links.A.B.networks, .pools and .replicated   see planner/core/model/site_map.h */
#ifndef SKEIN_AGENT_CORE_SITES_SITES_H
#define SKEIN_AGENT_CORE_SITES_SITES_H

#include <jansson.h>

#include "agent/core/fleet/view.h"
#include "agent/core/orders/settings.h"

struct state;

bool sites_is_setting(const char *key);
/* Checks the key, and the value unless it is NULL. */
int sites_check_setting(const char *key, const char *value, struct err *err);

/* {NAME: {"hosts", "domains", "failover"}} with the valid settings; a new reference. */
json_t *sites_read(const struct settings *settings);
/* The site of a host, borrowed from sites, or NULL. domain may be NULL. */
const char *sites_find(const json_t *sites, const char *host, const char *domain);
const char *sites_of_host(const json_t *sites, const struct view *view, const char *host);

/* [{"a", "b", "mbps", "windows", "networks", "pools", "replicated"}], as in a snapshot; a new
 * reference. */
json_t *sites_links(const struct settings *settings);
/* The item of that list for two sites, or NULL. Either site may be NULL. */
json_t *sites_find_link(const json_t *links, const char *a, const char *b);

/* Adds "round_trip_ms" to the links: the shortest time that a reachable host reports. Two sites
 * without settings for their link get an item too. */
void sites_add_round_trips(const json_t *sites, const struct view *view, const char *own_host,
                           json_t *links);

/* The newest order of each drained site, by site: the signed command with "digest", "person",
 * "since_ms" and "expires_at_ms". An order that expired before `wall` is left out. A new reference.
 */
json_t *sites_drains(const struct state *state, msec wall);
/* The item of drains that lists the host as a source, or NULL. */
const json_t *sites_drain_of(const json_t *drains, const char *host);
/* The active VMs that are still on the drain's source hosts, including the unreachable hosts. */
size_t sites_vms_left(const json_t *drain, const struct view *view, const struct state *state,
                      const struct step *s);

/* Checks the result of the drain's waves. ERR_UNAVAILABLE: a wave is under way, or has just ended.
 * ERR_CONFLICT: the verification has failed, and no further wave starts. */
int sites_verify_waves(const json_t *drain, const struct state *state, const struct view *view,
                       msec wall, struct err *err);

#endif
