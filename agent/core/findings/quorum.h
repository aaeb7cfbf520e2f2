/* quorum.h - the loss of the leader as one host sees it, and which host reports the loss. Pure. */
#ifndef SKEIN_AGENT_CORE_FINDINGS_QUORUM_H
#define SKEIN_AGENT_CORE_FINDINGS_QUORUM_H

#include "agent/core/fleet/view.h"

/* The mesh may never suspect a host whose watchers failed together with it, so a host without a
 * link also counts as unreachable once its reports have stopped. */
bool quorum_reaches(const struct view *view, const struct node_conf *conf, const char *host,
                    struct moment now);
/* Returns the number of voters that this host can reach. */
size_t quorum_count_reachable_voters(const struct view *view, const struct node_conf *conf,
                                     struct moment now);

/* leader: the last one that this host knows, or "". True if the leader and at least half of the
 * voters are unreachable. */
bool quorum_is_lost(const struct view *view, const struct node_conf *conf, const char *leader,
                    struct moment now);

/* Must this host report that there is no leader? In each network partition one host does: the
 * first voter by name, or the first host if the partition has no voter. */
bool quorum_reports_loss(const struct view *view, const struct node_conf *conf, const char *leader,
                         struct moment now);

#endif
