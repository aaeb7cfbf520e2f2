/* archive_db.c - the archive's connection, its blocks, and the list of its changes. */
#include <fcntl.h>
#include <stdio.h>
#include <sys/stat.h>

#include "agent/io/store/archive_sql.h"
#include "proto/base/clock.h"
#include "proto/base/fd.h"
#include "proto/base/texts.h"
#include "proto/codec.h"

#define CHANGES_BYTES (128u << 10) /* of one response; Raft's heartbeats share the connection */
#define ITEM_OVERHEAD 64           /* bytes of a change's other fields */

/* A rollback journal writes a new block once, whereas a write-ahead log would write it twice.
 * Debian's default of secure_delete would write it again when it is deleted. The cache is small,
 * but holds up to 1,000 changed pages until the commit. */
static const char schema[] =
    "PRAGMA journal_mode = TRUNCATE; PRAGMA secure_delete = OFF; PRAGMA temp_store = MEMORY;"
    "PRAGMA cache_size = 24; PRAGMA cache_spill = 1000; PRAGMA cell_size_check = ON; BEGIN;"
    "CREATE TABLE IF NOT EXISTS numbers (name TEXT PRIMARY KEY, value INT) WITHOUT ROWID;"
    "CREATE TABLE IF NOT EXISTS blocks (sequence INTEGER PRIMARY KEY, tier INT, shard INT,"
    "  slot INT, data BLOB, UNIQUE (tier, slot, shard));"
    "CREATE TABLE IF NOT EXISTS outdated (tier INT, shard INT, slot INT,"
    "  PRIMARY KEY (tier, slot, shard)) WITHOUT ROWID;"
    "CREATE TABLE IF NOT EXISTS events (sequence INTEGER PRIMARY KEY, id INT UNIQUE, version INT,"
    "  kind INT, at INT, world INT, host TEXT, destination TEXT, vm TEXT, uuid TEXT, users TEXT,"
    "  cause TEXT, policy TEXT, data BLOB);"
    "CREATE INDEX IF NOT EXISTS by_time ON events (at, kind);"
    "CREATE INDEX IF NOT EXISTS actions ON events (at, kind, host, uuid, cause, policy)"
    "  WHERE cause NOT NULL;"
    "CREATE INDEX IF NOT EXISTS by_kind ON events (kind, world);"
    "CREATE INDEX IF NOT EXISTS by_host ON events (host) WHERE host NOT NULL;"
    "CREATE INDEX IF NOT EXISTS by_destination ON events (destination) WHERE destination NOT NULL;"
    "CREATE INDEX IF NOT EXISTS by_vm ON events (vm) WHERE vm NOT NULL;"
    "CREATE INDEX IF NOT EXISTS by_uuid ON events (uuid) WHERE uuid NOT NULL;";

struct archive_db {
    char *path;
    sqlite3 *sql;     /* NULL: closed */
    int64_t sequence; /* the highest that was used; 0: not read yet */
    struct err failure;
    bool is_corrupt;
};

/* ---- the connection ---- */

static void record_failure(struct archive_db *db)
{
    int code = sqlite3_errcode(db->sql);
    db->is_corrupt = code == SQLITE_CORRUPT || code == SQLITE_NOTADB;
    err_set(&db->failure, ERR_IO, "%s: %s", db->path, sqlite3_errmsg(db->sql));
}

static void execute(struct archive_db *db, const char *sql)
{
    if (db->failure.code == ERR_OK && sqlite3_exec(db->sql, sql, NULL, NULL, NULL) != SQLITE_OK)
        record_failure(db);
}

/* Readahead makes Linux cache the file in large folios, and a change to one page then dirties a
 * whole folio, which tripled the dirty bytes. SQLite has no interface to its file descriptor. */
static void disable_readahead(const char *path)
{
    struct stat wanted, found;
    if (stat(path, &wanted) < 0)
        return;
    FOR_EACH_DIR_ENTRY (entry, dir, "/proc/self/fd") {
        int fd = (int)strtol(entry->d_name, NULL, 10);
        if (fstat(fd, &found) == 0 && found.st_dev == wanted.st_dev &&
            found.st_ino == wanted.st_ino)
            posix_fadvise(fd, 0, 0, POSIX_FADV_RANDOM);
    }
}

static bool ensure_open(struct archive_db *db)
{
    if (db->sql == NULL && db->failure.code == ERR_OK) {
        int flags = SQLITE_OPEN_READWRITE | SQLITE_OPEN_CREATE | SQLITE_OPEN_NOMUTEX;
        if (sqlite3_open_v2(db->path, &db->sql, flags, NULL) != SQLITE_OK)
            record_failure(db);
        else /* saves memory */
            sqlite3_db_config(db->sql, SQLITE_DBCONFIG_LOOKASIDE, NULL, 0, 0);
        disable_readahead(db->path);
        execute(db, schema);
    }
    return db->failure.code == ERR_OK;
}

static void finalize_statements(struct archive_db *db)
{
    while (db->sql != NULL && sqlite3_next_stmt(db->sql, NULL) != NULL)
        sqlite3_finalize(sqlite3_next_stmt(db->sql, NULL));
}

struct archive_db *archive_db_new(const char *path)
{
    struct archive_db *db = xcalloc(1, sizeof *db);
    db->path = xstrdup(path);
    return db;
}

void archive_db_free(struct archive_db *db)
{
    finalize_statements(db);
    sqlite3_close(db->sql);
    free(db->path);
    free(db);
}

int archive_db_check(const struct archive_db *db, struct err *err)
{
    if (db->failure.code != ERR_OK)
        *err = db->failure;
    return -(int)db->failure.code;
}

int archive_db_commit(struct archive_db *db, struct err *err)
{
    finalize_statements(db);
    if (db->sql != NULL && db->failure.code == ERR_OK) {
        int code = sqlite3_exec(db->sql, "COMMIT; BEGIN", NULL, NULL, NULL);
        /* While a backup program reads the file, the changes wait for the next commit. */
        if (code == SQLITE_BUSY)
            return err_set(err, ERR_UNAVAILABLE, "%s is locked by another program", db->path);
        if (code != SQLITE_OK)
            record_failure(db);
        sqlite3_db_release_memory(db->sql);
    }
    int rc = archive_db_check(db, err);
    if (rc == 0)
        return 0;
    sqlite3_close(TAKE_PTR(db->sql));
    db->failure.code = ERR_OK;
    _cleanup_(freep) char *damaged = xasprintf("%s.damaged", db->path);
    if (db->is_corrupt && rename(db->path, damaged) == 0)
        return err_wrap(err, "renamed the archive to %s", damaged);
    return rc;
}

sqlite3_stmt *archive_sql_prepare(struct archive_db *db, const char *sql, const int64_t *numbers,
                                  size_t n)
{
    if (!ensure_open(db))
        return NULL;
    sqlite3_stmt *statement = sqlite3_next_stmt(db->sql, NULL);
    while (statement != NULL && !text_is(sqlite3_sql(statement), sql))
        statement = sqlite3_next_stmt(db->sql, statement);
    if (statement == NULL && sqlite3_prepare_v2(db->sql, sql, -1, &statement, NULL) != SQLITE_OK) {
        record_failure(db);
        return NULL;
    }
    sqlite3_reset(statement);
    for (size_t i = 0; i < n; i++)
        sqlite3_bind_int64(statement, (int)i + 1, numbers[i]);
    return statement;
}

bool archive_sql_step(struct archive_db *db, sqlite3_stmt *statement)
{
    if (statement == NULL || db->failure.code != ERR_OK)
        return false;
    int code = sqlite3_step(statement);
    if (code != SQLITE_ROW && code != SQLITE_DONE)
        record_failure(db);
    return code == SQLITE_ROW;
}

int64_t archive_sql_number(struct archive_db *db, sqlite3_stmt *statement)
{
    int64_t number = archive_sql_step(db, statement) ? sqlite3_column_int64(statement, 0) : 0;
    sqlite3_reset(statement);
    return number;
}

/* Other hosts may have seen changes that a crash has undone. Each start of the agent therefore
 * continues at the time in microseconds, which is beyond all earlier numbers. */
int64_t archive_sql_next_sequence(struct archive_db *db)
{
    if (db->sequence == 0)
        db->sequence = archive_sql_number(
            db, ARCHIVE_SQL(db,
                            "SELECT max(?, ifnull((SELECT max(sequence) FROM blocks), 0),"
                            " ifnull((SELECT max(sequence) FROM events), 0))",
                            clock_wall() * 1000));
    return db->sequence != 0 ? ++db->sequence : 0;
}

int64_t archive_db_get_number(struct archive_db *db, const char *name)
{
    sqlite3_stmt *s = archive_sql_prepare(db, "SELECT value FROM numbers WHERE name = ?", NULL, 0);
    sqlite3_bind_text(s, 1, name, -1, SQLITE_STATIC);
    return archive_sql_number(db, s);
}

void archive_db_set_number(struct archive_db *db, const char *name, int64_t value)
{
    sqlite3_stmt *s = ARCHIVE_SQL(db, "REPLACE INTO numbers (value, name) VALUES (?, ?)", value);
    sqlite3_bind_text(s, 2, name, -1, SQLITE_STATIC);
    archive_sql_step(db, s);
}

/* ---- blocks ---- */

#define AT_ADDRESS " WHERE tier = ? AND shard = ? AND slot = ?"

void archive_db_get_block(struct archive_db *db, struct archive_address at, struct buf *rows)
{
    sqlite3_stmt *s =
        ARCHIVE_SQL(db, "SELECT data FROM blocks" AT_ADDRESS, at.tier, at.shard, at.slot);
    if (archive_sql_step(db, s))
        buf_add(rows, sqlite3_column_blob(s, 0), (size_t)sqlite3_column_bytes(s, 0));
    sqlite3_reset(s);
}

void archive_db_put_block(struct archive_db *db, struct archive_address at, const struct buf *rows)
{
    int64_t sequence = archive_sql_next_sequence(db);
    sqlite3_stmt *s = ARCHIVE_SQL(db, "REPLACE INTO blocks VALUES (?, ?, ?, ?, ?)", sequence,
                                  at.tier, at.shard, at.slot);
    sqlite3_bind_blob64(s, 5, rows->data, rows->len, SQLITE_STATIC);
    archive_sql_step(db, s);
}

void archive_db_set_outdated(struct archive_db *db, struct archive_address at, bool outdated)
{
    const char *sql = outdated ? "INSERT OR IGNORE INTO outdated VALUES (?, ?, ?)"
                               : "DELETE FROM outdated" AT_ADDRESS;
    archive_sql_step(db, ARCHIVE_SQL(db, sql, at.tier, at.shard, at.slot));
}

bool archive_db_is_outdated(struct archive_db *db, struct archive_address at)
{
    sqlite3_stmt *s =
        ARCHIVE_SQL(db, "SELECT 1 FROM outdated" AT_ADDRESS, at.tier, at.shard, at.slot);
    return archive_sql_number(db, s) != 0;
}

bool archive_db_find_outdated(struct archive_db *db, unsigned tier, int64_t before_slot,
                              struct archive_address *ret)
{
    sqlite3_stmt *s = ARCHIVE_SQL(
        db, "SELECT shard, slot FROM outdated WHERE tier = ? AND slot < ?", tier, before_slot);
    if (!archive_sql_step(db, s))
        return false;
    *ret = (struct archive_address){tier, (unsigned)sqlite3_column_int(s, 0),
                                    sqlite3_column_int64(s, 1)};
    sqlite3_reset(s);
    return true;
}

void archive_db_prune_blocks(struct archive_db *db)
{
    static const char sql[] = "DELETE FROM blocks WHERE tier = ?1 AND shard >= ?2 AND slot < ("
                              "SELECT DISTINCT slot FROM blocks WHERE tier = ?1"
                              " ORDER BY slot DESC LIMIT 1 OFFSET ?3)";
    /* The shards from SHARD_EXTERNAL on have the shorter retention. */
    static const unsigned first_shards[] = {SHARD_ZONES, SHARD_EXTERNAL};
    for (unsigned tier = 0; tier < ARCHIVE_TIERS; tier++) {
        for (size_t i = 0; i < ARRAY_SIZE(first_shards); i++) {
            int64_t kept = archive_slots_kept(tier, first_shards[i]);
            archive_sql_step(db, ARCHIVE_SQL(db, sql, tier, first_shards[i], kept));
        }
    }
}

/* ---- replication ---- */

enum change_column { SEQUENCE, DATA, ID, VERSION, KIND, AT, WORLD, TIER, SHARD, SLOT };

static void add_change(Skein__ArchiveSync *changes, sqlite3_stmt *row)
{
    ProtobufCBinaryData data = {.len = (size_t)sqlite3_column_bytes(row, DATA)};
    data.data = xmemdup(sqlite3_column_blob(row, DATA), data.len);
    if (sqlite3_column_type(row, ID) == SQLITE_NULL) {
        Skein__ArchiveBlock *block = codec_new_message(&skein__archive_block__descriptor);
        CODEC_SET(block, tier, (uint32_t)sqlite3_column_int(row, TIER));
        CODEC_SET(block, shard, (uint32_t)sqlite3_column_int(row, SHARD));
        CODEC_SET(block, slot, sqlite3_column_int64(row, SLOT));
        CODEC_SET(block, rows, data);
        ARRAY_PUSH(changes->blocks, changes->n_blocks, block);
        return;
    }
    Skein__ArchiveEvent *event = codec_new_message(&skein__archive_event__descriptor);
    CODEC_SET(event, id, sqlite3_column_int64(row, ID));
    CODEC_SET(event, version, sqlite3_column_int64(row, VERSION));
    CODEC_SET(event, kind, (uint32_t)sqlite3_column_int(row, KIND));
    CODEC_SET(event, at_ms, sqlite3_column_int64(row, AT));
    CODEC_SET(event, world_ms, sqlite3_column_int64(row, WORLD));
    CODEC_SET(event, document, data);
    ARRAY_PUSH(changes->events, changes->n_events, event);
}

Skein__ArchiveSync *archive_db_read_changes(struct archive_db *db, int64_t after)
{
    static const char sql[] =
        "SELECT sequence, data, id, version, kind, at, world, 0, 0, 0 FROM events"
        " WHERE sequence > ?1 UNION ALL "
        "SELECT sequence, data, NULL, 0, 0, 0, 0, tier, shard, slot FROM blocks"
        " WHERE sequence > ?1 ORDER BY sequence";
    Skein__ArchiveSync *changes = codec_new_message(&skein__archive_sync__descriptor);
    int64_t next = archive_sql_next_sequence(db);
    size_t bytes = 0;
    CODEC_SET(changes, after, after);
    /* A number that was never issued means that the file is new and the clock was set back. */
    CODEC_SET(changes, last, next != 0 && after > next ? 0 : after);
    sqlite3_stmt *row = ARCHIVE_SQL(db, sql, changes->last);
    while (archive_sql_step(db, row)) {
        size_t size = (size_t)sqlite3_column_bytes(row, DATA) + ITEM_OVERHEAD;
        if (bytes > 0 && bytes + size > CHANGES_BYTES) {
            CODEC_SET(changes, more, 1);
            break;
        }
        if (size > ITEM_OVERHEAD && size + ITEM_OVERHEAD < CODEC_FRAME_MAX)
            add_change(changes, row);
        bytes += size;
        changes->last = sqlite3_column_int64(row, SEQUENCE);
    }
    sqlite3_reset(row);
    return changes;
}
