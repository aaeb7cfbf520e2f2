/* site_refusals.h - the disk copies that the hosts would refuse during a site drain. Pure.
 *
 * A snapshot lacks the paths of disks and the files of hosts, so the planner cannot find these
 * refusals itself. */
#ifndef SKEIN_AGENT_CORE_SITES_SITE_REFUSALS_H
#define SKEIN_AGENT_CORE_SITES_SITE_REFUSALS_H

#include <jansson.h>

#include "agent/core/fleet/view.h"
#include "agent/core/orders/settings.h"

/* {VM's UUID: {host of to_site: "CODE: reason; remedy"}}, for the VMs of the site; a new reference.
 * The work is bounded, so the result can be incomplete in a large fleet. */
json_t *site_refusals(const struct settings *settings, const struct view *view, const char *site,
                      const char *to_site);

#endif
