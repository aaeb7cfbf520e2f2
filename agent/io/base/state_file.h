/* state_file.h - small documents that an agent keeps from one life to the next, each in a file of
 * its state directory. Only a convenience: what cannot be read or written is logged, and learned
 * again.
 */
#ifndef SKEIN_AGENT_IO_BASE_STATE_FILE_H
#define SKEIN_AGENT_IO_BASE_STATE_FILE_H

#include <jansson.h>

#define STATE_FILE_WEEK "week.json"   /* the fleet's week: planner/core/model/profile.h */
#define STATE_FILE_HOSTS "hosts.json" /* who there is: view_hosts() */
#define STATE_FILE_POWER "power.json" /* what this host draws: agent/core/sensors/curve.h */

#define STATE_AGENT_DIRECTORY "agent"

/* Returns the directory of the agent's own files, which the caller frees: the subdirectory that
 * `skein-hostd --prepare` creates for the agent's user if it exists, or else host_dir. */
char *state_file_get_agent_dir(const char *host_dir);
char *state_file_get_backup_dir(const char *host_dir); /* HOST_DIR-backups; the caller frees it */

json_t *state_file_read(const char *directory, const char *name); /* a new reference, or NULL */
/* Replaces the file; not synced: at worst the file before it, or none, is there after a power cut.
 */
void state_file_write(const char *directory, const char *name, const json_t *doc);

#endif
