/* kubevirt.h - VMs that KubeVirt or Harvester runs (docs/how-to/kubevirt.md). Each lives in a pod
 * with a libvirt of its own, so there are two halves: the driver asks the cluster's API (driver.c),
 * and each node finds the VMs that it is told of in its own cgroups (local.c). */
#ifndef SKEIN_AGENT_IO_MANAGERS_KUBEVIRT_KUBEVIRT_H
#define SKEIN_AGENT_IO_MANAGERS_KUBEVIRT_KUBEVIRT_H

#include "agent/io/hypervisor/hypervisor.h"
#include "agent/io/managers/driver.h"

extern const struct manager_ops manager_kubevirt_ops;
extern const struct hypervisor_ops hypervisor_kubevirt_ops; /* "kubevirt:/sys/fs/cgroup" */

#endif
