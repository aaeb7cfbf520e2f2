/* local.h - the hypervisor of a KubeVirt node, which only observes the VMs in the node's pods. */
#ifndef SKEIN_AGENT_IO_HYPERVISOR_PODS_LOCAL_H
#define SKEIN_AGENT_IO_HYPERVISOR_PODS_LOCAL_H

#include "agent/io/hypervisor/hypervisor.h"

extern const struct hypervisor_ops hypervisor_kubevirt_ops; /* "kubevirt:/sys/fs/cgroup" */

#endif
