/* residents.h - which VMs are on this node: those whose QEMU runs here, under the names that the
 * API gave their pods. Pure. The API cannot put a VM here, nor take one away, by saying so. */
#ifndef SKEIN_AGENT_IO_HYPERVISOR_PODS_RESIDENTS_H
#define SKEIN_AGENT_IO_HYPERVISOR_PODS_RESIDENTS_H

#include "agent/core/base/hv.h"
#include "agent/io/host/load/cpu_rate.h"
#include "agent/io/hypervisor/pods/cgroup.h"

struct resident {
    struct cgroup_pod pod;
    Skein__VmDetail *vm; /* as last told, with its state here; owned. NULL: never told */
    bool busy;           /* KubeVirt is doing something with it */
    struct cpu_rate rate;
};

/* Init with {0}. */
struct residents {
    struct resident *items;
    size_t n;
};

void residents_done(struct residents *r);

/* facts: the part of host, which is this one. */
void residents_update(struct residents *r, const struct cgroup_node *node,
                      const Skein__ManagerFacts *facts, const char *host, msec now);

/* Adds those that are named to detail, sorted by UUID, and counts all in its summary: a node
 * with a VM that has no name yet is not empty. */
void residents_tell(const struct residents *r, Skein__HostDetail *detail);

/* ERR_UNAVAILABLE: it is not found, but may be one that the API has not named yet. */
int residents_look(const struct residents *r, const char *uuid, struct hv_seen *ret,
                   struct err *err);

#endif
