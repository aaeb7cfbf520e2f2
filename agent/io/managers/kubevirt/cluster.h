/* cluster.h - the facts of a cluster, made from its objects one at a time, so that no list of all
 * instances is ever in memory. Pure. Nodes and migrations come before instances. */
#ifndef SKEIN_AGENT_IO_MANAGERS_KUBEVIRT_CLUSTER_H
#define SKEIN_AGENT_IO_MANAGERS_KUBEVIRT_CLUSTER_H

#include "agent/io/managers/kubevirt/object.h"
#include "proto/skein.pb-c.h"

struct kube_cluster; /* opaque */

struct kube_cluster *kube_cluster_new(void);
void kube_cluster_free(struct kube_cluster *c);
DEFINE_CLEANUP(struct kube_cluster, kube_cluster_free)

/* What cannot be used is left out. Of a migration the metadata are enough. These are
 * callbacks for kube_list(), and `cluster` is a struct kube_cluster. */
void kube_cluster_add_node(void *cluster, const json_t *node);
void kube_cluster_add_migration(void *cluster, const json_t *migration);
void kube_cluster_add_instance(void *cluster, const json_t *vmi);

/* Once, at the end; the caller frees them. */
Skein__ManagerFacts *kube_cluster_take_facts(struct kube_cluster *c);

#endif
