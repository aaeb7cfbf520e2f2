/* cluster_version.h - the versions of the rules that a cluster applies.
 *
 * Each agent reports the newest version that it supports (HostCapability.speaks). The cluster's
 * version is part of the replicated state, and only rises (agent/core/state/version.h). */
#ifndef SKEIN_PROTO_CLUSTER_VERSION_H
#define SKEIN_PROTO_CLUSTER_VERSION_H

/* The numbers are stored, and sent to other agents. */
enum cluster_version {
    CLUSTER_VERSION_0_7 = 17, /* also a state that has not recorded a version */
    CLUSTER_VERSION_0_8 = 18,
    CLUSTER_VERSION_NEWEST = CLUSTER_VERSION_0_8,
};

/* Returns the release that introduced the version, such as "0.8.0". */
const char *cluster_version_name(enum cluster_version version);

#endif
