/* cgroup.h - a node's pods, as the kernel has them: cgroup v2 or v1, laid out by the kubelet's
 * systemd or cgroupfs driver. What cannot be read is QUANTITY_UNKNOWN. */
#ifndef SKEIN_AGENT_IO_HYPERVISOR_PODS_CGROUP_H
#define SKEIN_AGENT_IO_HYPERVISOR_PODS_CGROUP_H

#include <stddef.h>

#include "proto/base/hash.h"
#include "proto/base/units.h"

/* ---- pure ---- */

/* The UID in a pod's folder's name: "podUID", "kubepods-burstable-podU_I_D.slice". */
bool cgroup_pod_uid(const char *folder, char ret[UUID_SIZE]);
/* The number behind key in lines of "key number"; key "": the number that the text is. */
int64_t cgroup_number(const char *text, const char *key);
int64_t cgroup_count_cpus(const char *list); /* "0-3,8" */

/* ---- reading ---- */

struct cgroup_use {
    int64_t cpu_us;
    int64_t memory_mib; /* the working set, as the kubelet counts it: without idle cache */
};

struct cgroup_pod {
    char uid[UUID_SIZE];
    struct cgroup_use use;
};

struct cgroup_node {
    int64_t cores;
    int64_t memory_mib; /* that pods may use together */
    milli pressure_cpu, pressure_memory, pressure_io;
    struct cgroup_use use;   /* of all pods */
    struct cgroup_pod *pods; /* those in which KubeVirt's launcher and a QEMU run; owned */
    size_t n_pods, cap_pods;
};

/* root: "/sys/fs/cgroup"; proc: "/proc". ERR_UNAVAILABLE: the pods cannot be seen from here. */
int cgroup_read(const char *root, const char *proc, struct cgroup_node *ret, struct err *err);
void cgroup_node_done(struct cgroup_node *node);

#endif
