/* agent_backups.h - the files that survive the loss of this host's state directory: a voter's
 * automatic backups, and a marker file which shows that the host has been a cluster member. */
#ifndef SKEIN_AGENT_IO_DAEMON_CLUSTER_AGENT_BACKUPS_H
#define SKEIN_AGENT_IO_DAEMON_CLUSTER_AGENT_BACKUPS_H

#include <stdbool.h>
#include <stddef.h>

struct agent;

/* Reads the membership marker into the node's configuration. */
void agent_read_cluster_membership_file(struct agent *a);
/* Writes the membership marker file once this host has received the cluster's state. */
void agent_write_cluster_membership_file(struct agent *a);
/* Writes a backup if one is due, and deletes old backups. Call it about once a minute. */
void agent_write_and_prune_state_backups(struct agent *a);

/* Returns true if names[index] is to be retained. names is the sorted list of backup file names. */
bool backup_should_be_kept(const char *const *names, size_t n, size_t index);

#endif
