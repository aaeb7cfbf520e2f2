/* prefetch.h - load a model's VMs into the CPU's cache ahead of a loop over all VMs. The VMs of a
 * large cluster exceed the cache, and their lists are scattered, so such a loop would mostly wait
 * for memory. */
#ifndef SKEIN_PLANNER_CORE_MODEL_PREFETCH_H
#define SKEIN_PLANNER_CORE_MODEL_PREFETCH_H

#include "planner/core/model/model.h"

#define PREFETCH_VMS 16 /* ahead of the loop */
#define CACHE_LINE 64

/* Call in the iteration for VM v. */
#define PREFETCH_FIELD(m, v, field)                                                                \
    __builtin_prefetch(&(m)->vms[(v) + PREFETCH_VMS < (m)->n_vms ? (v) + PREFETCH_VMS : (v)].field)

/* For a loop that reads most of each VM, the VM's lists, and the main facts of its host. */
static inline __attribute__((always_inline)) void prefetch_vm(const struct model *m, int v)
{
    if (v + PREFETCH_VMS >= m->n_vms)
        return;
    for (size_t at = 0; at < sizeof *m->vms; at += CACHE_LINE)
        __builtin_prefetch((const char *)&m->vms[v + PREFETCH_VMS] + at);
    __builtin_prefetch(m->vms[v + PREFETCH_VMS / 2].storage.items);
    __builtin_prefetch(m->vms[v + PREFETCH_VMS / 2].networks.items);
    int soon = m->vms[v + PREFETCH_VMS / 2].host, next = m->vms[v + PREFETCH_VMS / 4].host;
    if (soon == MODEL_NONE || next == MODEL_NONE)
        return;
    __builtin_prefetch(&m->hosts[soon].site);
    __builtin_prefetch(&m->hosts[soon].cpu_class);
    __builtin_prefetch(&m->hosts[soon].storage);
    __builtin_prefetch(&m->hosts[soon].qemu);
    __builtin_prefetch(m->hosts[next].storage);
}

/* For a loop that reads each VM's tags. */
static inline __attribute__((always_inline)) void prefetch_tags(const struct model *m, int v)
{
    if (v + 2 * PREFETCH_VMS >= m->n_vms)
        return;
    __builtin_prefetch(&m->vms[v + 2 * PREFETCH_VMS].tags);
    __builtin_prefetch(m->vms[v + PREFETCH_VMS].tags.items);
    if (m->vms[v + PREFETCH_VMS / 2].tags.n > 0)
        __builtin_prefetch(m->vms[v + PREFETCH_VMS / 2].tags.items[0].value);
}

/* For a loop that compares each VM's ID and name. */
static inline __attribute__((always_inline)) void prefetch_names(const struct model *m, int v)
{
    if (v + 2 * PREFETCH_VMS >= m->n_vms)
        return;
    __builtin_prefetch(&m->vms[v + 2 * PREFETCH_VMS].id);
    __builtin_prefetch(m->vms[v + PREFETCH_VMS].id);
    __builtin_prefetch(m->vms[v + PREFETCH_VMS].name);
}

#endif
