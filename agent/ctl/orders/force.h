/* force.h - marks a command with which the user overrides the leader's safety checks. */
#ifndef SKEIN_AGENT_CTL_ORDERS_FORCE_H
#define SKEIN_AGENT_CTL_ORDERS_FORCE_H

#include "agent/ctl/common/cli.h"

/* If `force` is set, adds that member to the unsigned command. Returns the path to which the
 * command must be sent; the caller frees it. */
char *force_prepare(const struct cli *cli, const char *route, json_t *command, bool force);
/* The same for a step of batch.h. */
void force_prepare_step(const struct cli *cli, json_t *step, bool force);

#endif
