/* start_hosts.h - which hosts a cluster start waits for (state/cluster.h). */
#ifndef SKEIN_AGENT_CORE_LEADER_START_HOSTS_H
#define SKEIN_AGENT_CORE_LEADER_START_HOSTS_H

#include "agent/core/fleet/view.h"
#include "agent/core/state/state.h"

enum start_host {
    START_HOST_READY,       /* its agent and its hypervisor respond */
    START_HOST_AWAITED,     /* without a time limit, because the duration of a boot is unknown */
    START_HOST_WRITTEN_OFF, /* it is away, and a user has removed it or put it into maintenance */
    START_HOST_UNLISTED,    /* only the inventory knows it, so no finding could name it */
};

enum start_host start_hosts_judge(const struct view *view, const struct state *state,
                                  const struct step *s, const char *host);
/* Returns the host that the VM's start depends on. That is its own host, unless only another host
 * holds the VM, such as the silent source of its last migration. */
const char *start_hosts_find_needed(const Skein__VmRecord *vm);

#endif
