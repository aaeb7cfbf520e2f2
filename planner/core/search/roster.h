/* roster.h - the VMs of each host, kept in step with a state. Pure. */
#ifndef SKEIN_PLANNER_CORE_SEARCH_ROSTER_H
#define SKEIN_PLANNER_CORE_SEARCH_ROSTER_H

#include <string.h>

#include "planner/core/search/state.h"
#include "proto/base/util.h"

struct roster {
    struct state *s;
    int *first; /* [host] a VM, or -1 */
    int *next;  /* [vm] another VM of its host, or -1 */
};

static inline void roster_init(struct roster *r, struct state *s)
{
    size_t hosts = (size_t)s->in->n_hosts + 1;
    *r = (struct roster){s, xmalloc(hosts * sizeof(int)),
                         xmalloc(((size_t)s->in->n_vms + 1) * sizeof(int))};
    memset(r->first, 0xff, hosts * sizeof(int));
    for (int v = s->in->n_vms - 1; v >= 0; v--)
        if (s->at[v] >= 0) {
            r->next[v] = r->first[s->at[v]];
            r->first[s->at[v]] = v;
        }
}

static inline void roster_done(struct roster *r)
{
    free(r->first);
    free(r->next);
}

/* Moves the VM between the per-host lists only. The caller updates the search state. */
static inline void roster_relink(struct roster *r, int vm, int from, int host)
{
    int *at = &r->first[from];
    while (*at != vm)
        at = &r->next[*at];
    *at = r->next[vm];
    r->next[vm] = r->first[host];
    r->first[host] = vm;
}

/* state_move(), and the same in the lists. */
static inline void roster_move(struct roster *r, int vm, int host)
{
    roster_relink(r, vm, r->s->at[vm], host);
    state_move(r->s, vm, host);
}

#endif
