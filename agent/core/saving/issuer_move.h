/* issuer_move.h - decides whether the certificate issuer leaves a host that should sleep. Pure. */
#ifndef SKEIN_AGENT_CORE_SAVING_ISSUER_MOVE_H
#define SKEIN_AGENT_CORE_SAVING_ISSUER_MOVE_H

#include "agent/core/saving/installation.h"

/* The names are borrowed from the model, and are NULL if the issuer stays where it is. */
struct power_issuer_move {
    const char *from, *to;
};

/* Plans a move if no host could sleep without it, or if the issuer has the tag standby=prefer. It
 * then changes the model as the move will. The keys of `reachable` are the hosts that have SSH. */
struct power_issuer_move power_issuer_plan(struct model *m, const struct installation *how,
                                           const json_t *reachable);

#endif
