/* archive.h - one host's copy of the cluster's measurements and events.
 *
 * Samples are summed up for a minute, and each tier is computed from the next finer one. The
 * functions block, so the agent calls them through queue.h. Times are seconds since 1970. */
#ifndef SKEIN_AGENT_IO_ARCHIVE_ARCHIVE_H
#define SKEIN_AGENT_IO_ARCHIVE_ARCHIVE_H

#include "agent/core/archive/sample.h"
#include "agent/io/store/archive_db.h"

struct archive {
    struct archive_db *db;
    int64_t minute; /* the slot of `running` */
    struct buf running[ARCHIVE_SHARDS];
    int64_t pruned_at;
};

struct archive *archive_new(const char *state_dir);
/* Stores the running minute, and commits. */
void archive_free(struct archive *archive);

/* Records that the sample's values held during the period. Sorts the sample's blocks. */
void archive_record(struct archive *archive, struct archive_sample *sample, int64_t from,
                    int64_t until);
/* Merges a valid block into the stored one. */
void archive_store_block(struct archive *archive, struct archive_address at,
                         const struct buf *rows);
/* Computes the coarser tiers for the slots that have ended, deletes expired data, and commits. */
int archive_maintain(struct archive *archive, int64_t now, msec wall, struct err *err);

/* index counts the slots of the range from 0. The row is borrowed. */
typedef void archive_row_visitor(void *arg, int64_t index, const struct archive_row *row);

/* Visits the rows with this key, or all rows if it is NULL, oldest first. A gap has no row. The
 * result includes the latest sample in every tier. */
void archive_scan(struct archive *archive, const struct archive_range *range, unsigned shard,
                  const char *key, archive_row_visitor *visit, void *arg);

/* ---- replication: each copy pulls the changes of all others ---- */

/* Returns the sequence number up to which this copy has the peer's changes. */
int64_t archive_get_peer_position(struct archive *archive, const char *peer);
/* Merges a result of archive_db_read_changes(). Returns false for a repeated or late response. */
bool archive_apply_changes(struct archive *archive, const char *peer,
                           const Skein__ArchiveSync *changes);

#endif
