/* cmd_cluster.h - skein cluster: the commands that concern the whole cluster. */
#ifndef SKEIN_AGENT_CTL_ORDERS_CMD_CLUSTER_H
#define SKEIN_AGENT_CTL_ORDERS_CMD_CLUSTER_H

#define CLUSTER_ROUTE "/v1/cluster"

int cmd_cluster(int argc, char **argv);
int cmd_cluster_backup(int argc, char **argv);
int cmd_cluster_restore(int argc, char **argv);

#define START_ORDER_HELP                                                                           \
    "To start app1 after db1 and db2, run: skein vm tag app1 ha.after=db1,db2\n"                   \
    "The tag ha.after-timeout limits the wait (default: 5m). The priority (default: 50, highest\n" \
    "first) is not a tag, but VM metadata. To add <priority>70</priority> to its <vm>, run:\n"     \
    "    virsh metadata VM https://skein.dev/domain/1 --key skein --live --config --edit\n"

#endif
