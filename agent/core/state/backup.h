/* backup.h - the backup file of the replicated state. Pure.
 *
 * The file is JSON: {"schema", "backup": HEADER, "signature", "state"}. "state" is the state's
 * image, compressed with zstd and written in base64. The header describes the content and has the
 * digest of "state", and the host that made the backup signs the header. */
#ifndef SKEIN_AGENT_CORE_STATE_BACKUP_H
#define SKEIN_AGENT_CORE_STATE_BACKUP_H

#include "agent/core/state/state.h"

#define BACKUP_SCHEMA "skein.backup/1"

/* Creates a signed backup of the state. `hosts` is a JSON list of the names of all hosts. */
int backup_create_from_cluster_state(const struct state *st, const json_t *hosts, msec wall,
                                     json_t **ret, struct err *err);

/* Checks that the file is intact and belongs to this cluster. Verifies the signature unless trust
 * is NULL. The caller frees *ret with skein__state_image__free_unpacked(). */
int backup_verify_and_unpack(const json_t *file, const char *cluster_uuid,
                             const struct trust *trust, Skein__StateImage **ret, struct err *err);

struct cluster_command;

/* Refuses the last part of a backup whose cluster version is newer than this cluster's. Only the
 * leader can do so, because older voters would accept the backup and lose parts of it. */
int backup_check_cluster_version(const struct state *st, const struct cluster_command *c,
                                 struct err *err);

#endif
