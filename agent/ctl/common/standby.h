/* standby.h - why no policy can put a host into standby, however empty the host is. */
#ifndef SKEIN_AGENT_CTL_COMMON_STANDBY_H
#define SKEIN_AGENT_CTL_COMMON_STANDBY_H

#include "agent/ctl/common/cli.h"

/* host is an item of GET /v1/hosts. Returns the reason, or NULL if there is none. */
const char *standby_obstacle(const json_t *host);

/* Prints a warning if every host has such a reason. */
void standby_warn(const struct cli *cli, const char *policy);

#endif
