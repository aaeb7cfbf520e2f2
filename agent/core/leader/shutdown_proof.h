/* shutdown_proof.h - which hosts a cluster shutdown still waits for. Pure. */
#ifndef SKEIN_AGENT_CORE_LEADER_SHUTDOWN_PROOF_H
#define SKEIN_AGENT_CORE_LEADER_SHUTDOWN_PROOF_H

#include "agent/core/leader/leader.h"

/* Returns true if the host reports the VM as a crashed domain, which libvirt preserves after a
 * kernel panic. Its guest neither writes nor answers a request to shut down, so nothing waits for
 * it. */
bool shutdown_proof_has_crashed(const Skein__VmRecord *vm, const char *host);

/* Returns a new {HOST: REASON} with each host on which a VM may still be running. */
json_t *shutdown_proof_list_unconfirmed_hosts(const struct leader *d, const struct step *s,
                                              const struct view *view, const struct state *state);

#endif
