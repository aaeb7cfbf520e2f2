/* second_copy.h - whether a VM is active on two hosts outside a migration. Pure.
 *
 * A copy counts while it runs, or is paused by a user or an I/O error, because it can then be
 * resumed at any time. The paused end of a migration does not count. */
#ifndef SKEIN_AGENT_CORE_FLEET_SECOND_COPY_H
#define SKEIN_AGENT_CORE_FLEET_SECOND_COPY_H

#include "agent/core/fleet/view.h"

/* A report is some seconds old, and the VM may have left since. Both hosts must therefore have
 * reported the VM for this long. */
#define SECOND_COPY_MS 10000

/* Returns the first other host on which the VM is active, too, or NULL. `host` may be NULL. A host
 * that the mesh has declared dead is neither of the two. */
const struct view_host *second_copy_find_host(const struct view_host *host, const char *uuid);

#endif
