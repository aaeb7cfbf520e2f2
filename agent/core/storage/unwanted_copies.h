/* unwanted_copies.h - finds the kept copies that no later move can use. Pure.
 *
 * Only the leader knows all VMs. It judges each host's report again and again, so a host that was
 * asleep learns of a deletion when it is back. */
#ifndef SKEIN_AGENT_CORE_STORAGE_UNWANTED_COPIES_H
#define SKEIN_AGENT_CORE_STORAGE_UNWANTED_COPIES_H

#include "agent/core/fleet/view.h"
#include "agent/core/ha/ha.h"
#include "agent/core/orders/admin.h"
#include "agent/core/orders/settings.h"

/* A host offers this until it has searched its pools for the first time. */
#define OFFER_COPIES_UNLISTED "unlisted:copies"

struct copy_judge {
    const struct view *view;
    const struct ha *ha;
    const struct admin *admin;
    const struct settings *settings;
    msec wall;
};

/* Returns true if the host's order, which may be NULL, is a drain with "delete_copies". */
bool unwanted_copies_drain_deletes_all(const Skein__HostAdmin *order);

/* Returns the name of a local pool that could hide copies, which the caller frees, or NULL.
 * `host` may be NULL. */
char *unwanted_copies_find_unreadable_pool(const Skein__HostCapability *host);
/* Returns true if the host, which may be NULL, has searched all of its pools and found no copy. */
bool unwanted_copies_host_has_none(const Skein__HostCapability *host);

/* Returns the paths that the host should delete, which the caller frees, or NULL if there are none.
 */
Skein__UnwantedCopies *unwanted_copies_find(const struct copy_judge *judge,
                                            const struct view_host *host);

#endif
