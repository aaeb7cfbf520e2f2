/* ha.h - what the files of skein ha share. */
#ifndef SKEIN_AGENT_CTL_ORDERS_HA_H
#define SKEIN_AGENT_CTL_ORDERS_HA_H

#include "agent/ctl/common/cli.h"

int cmd_ha(int argc, char **argv);
int cmd_ha_status(int argc, char **argv);

/* GET /v1/ha, for one host or for all (NULL). The text is not escaped for a terminal. */
int ha_fetch(const struct cli *cli, const char *host, json_t **ret, struct err *err);

/* Since when a lost host in the result of ha_fetch() has been unreachable. To be freed. */
char *ha_lost_since_text(const json_t *host);

#endif
