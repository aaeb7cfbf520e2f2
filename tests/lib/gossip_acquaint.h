/* gossip_acquaint.h - the initial membership of a simulated agent. */
#ifndef SKEIN_TESTS_LIB_GOSSIP_ACQUAINT_H
#define SKEIN_TESTS_LIB_GOSSIP_ACQUAINT_H

#include "agent/core/gossip/gossip_priv.h"

/* Adds members without sending any message. */
static inline void gossip_acquaint(struct gossip *g, struct gossip_item *const *members, size_t n)
{
    for (size_t i = 0; i < n; i++)
        if (members_find(g, members[i]->host) == NO_PLACE)
            members_add(g, members[i], HEARD);
}

#endif
