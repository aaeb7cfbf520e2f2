/* obsolete.h - removes what a host failure has left of protected VMs on this host. Pure.
 *
 * | The record says                     | This host has           | Action                 |
 * | restarted on another host           | a shut-off definition   | undefine               |
 * | restarted and running on another    | an active copy          | destroy and undefine   |
 * | interrupted, and no other holder    | one half of a migration | destroy                |
 *
 * Disks, NVRAM and TPM state are never removed. Nothing is removed because a host or the quorum is
 * unreachable: each row needs a record that the voters have committed. */
#ifndef SKEIN_AGENT_CORE_EXECUTION_OBSOLETE_H
#define SKEIN_AGENT_CORE_EXECUTION_OBSOLETE_H

#include "agent/core/inventory/reporter.h"

/* Initialise it with zeros. */
struct obsolete {
    struct obsolete_copy *copies; /* owned */
    size_t n, cap;
};

void obsolete_tick(struct obsolete *o, struct step *s, const struct view *view,
                   const struct reporter *reporter);
void obsolete_hv(struct obsolete *o, struct step *s, const struct hv_result *result);

#endif
