/* version.h - the committed cluster version, which decides which rules apply. Pure.
 *
 * The version only rises. The leader raises it with a log entry when every member supports the next
 * one (leader/upgrade.h), so all voters change their rules at the same place in the log. */
#ifndef SKEIN_AGENT_CORE_STATE_VERSION_H
#define SKEIN_AGENT_CORE_STATE_VERSION_H

#include "proto/base/err.h"
#include "proto/cluster_version.h"

struct state;

/* On an agent that does not vote, this is the version that a leader last announced to it. */
enum cluster_version state_cluster_version(const struct state *st);

/* Returns ERR_UNAVAILABLE with the standard message if the cluster is below `version`. `feature` is
 * the subject of that message, such as "moving a disk by its difference". */
int state_require_cluster_version(const struct state *st, enum cluster_version version,
                                  const char *feature, struct err *err);

#endif
