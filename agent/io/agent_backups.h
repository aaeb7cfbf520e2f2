/* agent_backups.h - what survives the loss of this host's state directory: the automatic backups of
 * a voter, and the mark that the host has been a member of the cluster. */
#ifndef SKEIN_AGENT_IO_AGENT_BACKUPS_H
#define SKEIN_AGENT_IO_AGENT_BACKUPS_H

#include <stdbool.h>
#include <stddef.h>

struct agent;

/* Reads the mark into the node's configuration. */
void agent_open_backups(struct agent *a);
/* Writes the mark once the cluster has a state. */
void agent_mark_member(struct agent *a);
/* Writes a backup if one is due, and deletes old backups. Call it about once a minute. */
void agent_keep_backup(struct agent *a);

/* Is the backup with this index kept? The names are sorted, and have the form of the files. */
bool backup_is_kept(const char *const *names, size_t n, size_t index);

#endif
