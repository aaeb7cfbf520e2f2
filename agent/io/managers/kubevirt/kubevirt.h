/* kubevirt.h - VMs that KubeVirt or Harvester runs (docs/how-to/kubevirt.md). Each lives in a pod
 * with a libvirt of its own, so there are two halves: the driver asks the cluster's API (driver.c),
 * and each node finds the VMs that it is told of in its own cgroups (hypervisor/pods). */
#ifndef SKEIN_AGENT_IO_MANAGERS_KUBEVIRT_KUBEVIRT_H
#define SKEIN_AGENT_IO_MANAGERS_KUBEVIRT_KUBEVIRT_H

#include "agent/io/hypervisor/pods/local.h"
#include "agent/io/managers/driver.h"

extern const struct manager_ops manager_kubevirt_ops;

#endif
