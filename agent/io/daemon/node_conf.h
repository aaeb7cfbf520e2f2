/* node_conf.h - from the configuration file's words to what the cores want to know. */
#ifndef SKEIN_AGENT_IO_DAEMON_NODE_CONF_H
#define SKEIN_AGENT_IO_DAEMON_NODE_CONF_H

#include "agent/core/base/step.h"
#include "agent/io/certificates/trust_store.h"
#include "agent/io/config/config.h"
#include "agent/io/consensus/voter_groups.h"

/* Borrows config and trust for its life. incarnation: wall ms at the start. */
struct node_conf *node_conf_new(const struct config *config, const struct trust_store *trust,
                                uint64_t incarnation);
/* Where voters are replaced: who votes now, and this host's part in it. */
void node_conf_voters(struct node_conf *conf, const struct voter_groups *council);
/* Updates the values that cluster settings can change. */
void node_conf_shared(struct node_conf *conf, const struct config *config);
void node_conf_free(struct node_conf *conf);

#endif
