/* archive_db.h - the SQLite file of the archive: blocks of measurements, and events.
 *
 * Writes collect in one transaction until archive_db_commit(), which keeps the disk traffic low.
 * After a failure, writes do nothing and reads find nothing, until that function has reported it.
 * Use a database from one thread at a time. */
#ifndef SKEIN_AGENT_IO_STORE_ARCHIVE_DB_H
#define SKEIN_AGENT_IO_STORE_ARCHIVE_DB_H

#include "agent/core/archive/events.h"
#include "agent/core/archive/layout.h"

#define ARCHIVE_FILE "history.db"

struct archive_db; /* opaque */

/* The file is opened on first use. */
struct archive_db *archive_db_new(const char *path);
void archive_db_free(struct archive_db *db); /* discards uncommitted changes */
/* Returns the first failure since the last commit. */
int archive_db_check(const struct archive_db *db, struct err *err);
/* After a failure, the changes are lost, and the next use opens the file again. A corrupt file is
 * renamed to PATH.damaged, so that the other hosts can fill a new one. */
int archive_db_commit(struct archive_db *db, struct err *err);

/* Named numbers, which are 0 by default. */
int64_t archive_db_get_number(struct archive_db *db, const char *name);
void archive_db_set_number(struct archive_db *db, const char *name, int64_t value);

/* ---- blocks ---- */

/* Appends the block to `rows`, if it exists. */
void archive_db_get_block(struct archive_db *db, struct archive_address at, struct buf *rows);
void archive_db_put_block(struct archive_db *db, struct archive_address at, const struct buf *rows);

/* A block is outdated if a finer tier has measurements that the block does not contain. */
void archive_db_set_outdated(struct archive_db *db, struct archive_address at, bool outdated);
bool archive_db_is_outdated(struct archive_db *db, struct archive_address at);
bool archive_db_find_outdated(struct archive_db *db, unsigned tier, int64_t before_slot,
                              struct archive_address *ret);

/* Keeps a number of slots, whatever their age, so a wrong clock cannot erase the archive. */
void archive_db_prune_blocks(struct archive_db *db);

/* ---- events ---- */

/* Stores the event, unless the database has the same document or a newer version. */
void archive_db_put_event(struct archive_db *db, const struct archive_event *event);
/* Like archive_db_put_event(), but only for a higher version. An invalid event is ignored. */
void archive_db_put_received_event(struct archive_db *db, const Skein__ArchiveEvent *event);
void archive_db_prune_events(struct archive_db *db, msec wall);

/* A successful migration or standby. The strings are borrowed, and are "" if they do not apply. */
struct archive_action {
    enum archive_event_kind kind;
    msec at;
    const char *host, *uuid, *cause, *policy;
};

typedef bool archive_action_visitor(void *arg, const struct archive_action *action);

/* Like archive_db_visit_events(), but fast enough for a year, because it decodes no documents. */
void archive_db_visit_actions(struct archive_db *db, archive_action_visitor *visit, void *arg);

struct archive_event_filter {
    enum archive_event_kind first_kind, last_kind;
    bool by_world;                       /* the times and the order refer to archive_event.world */
    msec from, until;                    /* `until` is excluded */
    const char *host, *vm, *user, *rule; /* NULL matches every event */
};

/* The event is borrowed, and its document has no null members. Return false to stop. */
typedef bool archive_event_visitor(void *arg, const struct archive_event *event);

/* Visits the newest event first. The visitor must not change the database. */
void archive_db_visit_events(struct archive_db *db, const struct archive_event_filter *filter,
                             archive_event_visitor *visit, void *arg);
int64_t archive_db_count_events(struct archive_db *db, const struct archive_event_filter *filter);
/* Returns the name in the VM's latest event that has one, as a new JSON string, or NULL. */
json_t *archive_db_find_vm_name(struct archive_db *db, const char *uuid);

/* ---- replication ---- */

/* Returns a new message with the next changes after this sequence number, which fits a frame. */
Skein__ArchiveSync *archive_db_read_changes(struct archive_db *db, int64_t after);

#endif
