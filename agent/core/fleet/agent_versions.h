/* agent_versions.h - the version of Skein that each host runs. Agents name their version whenever
 * they connect, and the leader is connected to all hosts. The handshake refuses an agent that is
 * too old. Features depend only on the cluster version (state/version.h). */
#ifndef SKEIN_AGENT_CORE_FLEET_AGENT_VERSIONS_H
#define SKEIN_AGENT_CORE_FLEET_AGENT_VERSIONS_H

#include "agent/core/fleet/view.h"

/* Ignores a host that the view lacks. */
void agent_versions_set(struct view *view, const char *host, const char *version);

/* Returns the version, the last known one for an unreachable host, or NULL. */
const char *agent_versions_get(const struct view_host *host);

/* Returns a new [{"version", "hosts", "first_host"}], in which "hosts" is a count. */
json_t *agent_versions_count(const struct view *view);

/* Decides whether an agent of this version may connect. The error says how to upgrade, and fits
 * into the goodbye message that the peer logs. */
int agent_versions_check_peer(const char *host, const char *version, enum cluster_version cluster,
                              struct err *err);

/* A refused agent is silent, but its handshakes prove that its host is running. */
void agent_versions_note_refusal(struct view *view, const char *host, const char *message,
                                 msec mono);
bool agent_versions_is_refused(const struct view *view, const char *host, msec mono);
/* Returns a new {HOST: message} with the agents that are still trying to connect. */
json_t *agent_versions_list_refusals(const struct view *view, msec mono);

#endif
