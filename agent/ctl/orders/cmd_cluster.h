/* cmd_cluster.h - skein cluster: the commands that concern the whole cluster. */
#ifndef SKEIN_AGENT_CTL_ORDERS_CMD_CLUSTER_H
#define SKEIN_AGENT_CTL_ORDERS_CMD_CLUSTER_H

#include "agent/ctl/common/cli.h"

#define CLUSTER_ROUTE "/v1/cluster"

int cmd_cluster(int argc, char **argv);
int cmd_cluster_backup(int argc, char **argv);
int cmd_cluster_restore(int argc, char **argv);

/* Prints the document with -o json, and otherwise the text. Returns the exit status 0. */
int cluster_report(const struct cli *cli, const json_t *doc, const char *text);

#endif
