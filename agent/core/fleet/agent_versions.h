/* agent_versions.h - the version of Skein that each host runs. Agents name their version whenever
 * they connect, and the leader is connected to all hosts. The versions are only displayed: features
 * depend on the protocol version (view.h). */
#ifndef SKEIN_AGENT_CORE_FLEET_AGENT_VERSIONS_H
#define SKEIN_AGENT_CORE_FLEET_AGENT_VERSIONS_H

#include "agent/core/fleet/view.h"

/* Ignores a host that the view lacks. */
void agent_versions_set(struct view *view, const char *host, const char *version);

/* Returns the version, the last known one for an unreachable host, or NULL. */
const char *agent_versions_get(const struct view_host *host);

/* Returns a new [{"version", "hosts", "first_host"}], in which "hosts" is a count. */
json_t *agent_versions_count(const struct view *view);

#endif
