/* revocation_check.h - refuses a revocation that would strand the VMs of an absent host. Pure.
 *
 * A stored definition counts only while its signer is not revoked. A host that runs signs its
 * definitions again with its next certificate, but an absent host cannot. */
#ifndef SKEIN_AGENT_CORE_LEADER_REVOCATION_CHECK_H
#define SKEIN_AGENT_CORE_LEADER_REVOCATION_CHECK_H

#include "agent/core/fleet/view.h"
#include "agent/core/state/state.h"

/* Other causes make a publication fail with ERR_CONFLICT, which clients take for a concurrent
 * change, so this check fails with ERR_DENIED. It passes documents that are invalid in themselves,
 * which the voters refuse. */
int revocation_check_definitions(const struct trust *own, const struct view *view,
                                 const struct ha *ha, const struct trust_roots *roots, msec wall,
                                 struct err *err);

#endif
