/* admin_priv.h - what the files of admin share: the lists, and finding one's way in them. */
#ifndef SKEIN_AGENT_CORE_ORDERS_ADMIN_PRIV_H
#define SKEIN_AGENT_CORE_ORDERS_ADMIN_PRIV_H

#include "agent/core/base/messages.h"
#include "agent/core/orders/admin.h"

#define UP SKEIN__HOST_STATE__HOST_UP
#define CORDONED SKEIN__HOST_STATE__HOST_CORDONED
#define DRAINING SKEIN__HOST_STATE__HOST_DRAINING
#define MAINTENANCE SKEIN__HOST_STATE__HOST_MAINTENANCE

/* Sorted by UUID. */
struct holds {
    Skein__Hold **items;
    size_t n, cap;
};

struct admin {
    const char *only; /* borrowed: records of other hosts are not to be had; NULL: all are */
    Skein__HostAdmin **hosts; /* sorted by name */
    size_t n_hosts, cap_hosts;
    Skein__Freeze **freezes; /* oldest first */
    size_t n_freezes, cap_freezes;
    struct holds holds, exceptions, releases;
    uint64_t trust_version; /* with which admin_learn() verified the lists; 0: it did not */
};

void admin_clear(struct admin *a);
size_t admin_host_place(const struct admin *a, const char *host);
Skein__HostAdmin *admin_find_host(const struct admin *a, const char *host); /* NULL: it is up */
Skein__HostAdmin *admin_add_host(struct admin *a, const char *host);        /* with nothing in it */
void admin_drop_host(struct admin *a, const char *host);
void admin_take_for_shutdown(struct admin *a, const char *host, msec at);
size_t admin_hold_place(const struct holds *l, const char *uuid);
Skein__Hold *admin_find_hold(const struct holds *l, const char *uuid); /* or NULL */
void admin_add_hold(struct holds *l, Skein__Hold *h);                  /* takes h */
Skein__HostState admin_state_after(enum admin_verb verb);              /* of a host */
void admin_set_drain(Skein__HostAdmin *r, const struct admin_command *c);

#endif
