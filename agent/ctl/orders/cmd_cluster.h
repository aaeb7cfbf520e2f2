/* cmd_cluster.h - skein cluster: the commands that concern the whole cluster. */
#ifndef SKEIN_AGENT_CTL_ORDERS_CMD_CLUSTER_H
#define SKEIN_AGENT_CTL_ORDERS_CMD_CLUSTER_H

#define CLUSTER_ROUTE "/v1/cluster"

int cmd_cluster(int argc, char **argv);
int cmd_cluster_backup(int argc, char **argv);
int cmd_cluster_restore(int argc, char **argv);

#endif
