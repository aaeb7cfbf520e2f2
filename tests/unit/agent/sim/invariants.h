/* The invariants of a simulated world. */
#ifndef SKEIN_TESTS_UNIT_AGENT_SIM_INVARIANTS_H
#define SKEIN_TESTS_UNIT_AGENT_SIM_INVARIANTS_H

#include <math.h>

#include "agent/sim/world_priv.h"

static inline const char *broken_host(const struct host *h)
{
    if (!isfinite(h->cpu) || !isfinite(h->inlet) || !isfinite(h->watts) || !isfinite(h->used))
        return "a host's load, temperature or power is not a finite number";
    if (h->used > h->cores + 1e-6)
        return "a host uses more cores than it has";
    for (size_t i = 0; i < h->n_domains; i++) {
        const struct domain *d = h->domains[i];
        if (!host_runs(h) && domain_active(d))
            return "a VM is running on a host that is off";
        if (d->state == SKEIN__VM_STATE__VM_INCOMING && d->job == NULL)
            return "a VM is incoming without a migration job";
    }
    return NULL;
}

static inline const char *broken_guest(const struct api_client *g)
{
    unsigned running = 0;
    for (const struct domain *d = g->domains; d != NULL; d = d->next)
        running += d->state == SKEIN__VM_STATE__VM_RUNNING;
    if (running > 1)
        return "a VM is running on two hosts";
    return g->domains == NULL && !g->given_up ? "a VM is not defined on any host" : NULL;
}

/* What must always hold, whatever is injected: no guest runs twice, none is forgotten, temperatures
 * and shares are finite. NULL when it does, else what does not. */
static inline const char *world_broken(const struct world *w)
{
    const char *why;
    for (size_t i = 0; i < w->n_hosts; i++)
        if ((why = broken_host(w->hosts[i])) != NULL)
            return why;
    for (size_t i = 0; i < w->n_guests; i++)
        if ((why = broken_guest(w->guests[i])) != NULL)
            return why;
    return NULL;
}

#endif
