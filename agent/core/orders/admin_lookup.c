/* admin_lookup.c - finds a host's maintenance record, and the user who ordered the maintenance. */
#include "agent/core/orders/admin_priv.h"
#include "proto/base/sorted.h"

/* Where the record of this host is, or would be. */
size_t admin_host_place(const struct admin *a, const char *host)
{
    return LOWER_BOUND(i, a->n_hosts, strcmp(a->hosts[i]->host, host) < 0);
}

Skein__HostAdmin *admin_find_host(const struct admin *a, const char *host)
{
    size_t i = admin_host_place(a, host);
    return i < a->n_hosts && strcmp(a->hosts[i]->host, host) == 0 ? a->hosts[i] : NULL;
}

const Skein__Vote *admin_orderer(const struct admin *a, const struct plan_body *body,
                                 const struct plan_move *m)
{
    const char *host = strcmp(body->policy, ADMIN_DRAIN_POLICY) == 0 ? m->from
                       : strcmp(body->class, "restore") == 0         ? m->to
                                                                     : NULL;
    const Skein__HostAdmin *r = host != NULL ? admin_find_host(a, host) : NULL;
    return r != NULL ? r->vote : NULL;
}
