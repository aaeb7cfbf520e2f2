/* unwanted_copies.h - finds the kept copies that no later move can use. Pure.
 *
 * Only the leader knows all VMs. It judges each host's report again and again, so a host that was
 * asleep learns of a deletion when it is back. */
#ifndef SKEIN_AGENT_CORE_STORAGE_UNWANTED_COPIES_H
#define SKEIN_AGENT_CORE_STORAGE_UNWANTED_COPIES_H

#include "agent/core/fleet/view.h"
#include "agent/core/ha/ha.h"
#include "agent/core/orders/settings.h"

struct copy_judge {
    const struct view *view;
    const struct ha *ha;
    const struct settings *settings;
    msec wall;
};

/* Returns the paths that the host should delete, which the caller frees, or NULL if there are none.
 */
Skein__UnwantedCopies *unwanted_copies_find(const struct copy_judge *judge,
                                            const struct view_host *host);

#endif
